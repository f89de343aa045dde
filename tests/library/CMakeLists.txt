# The C interface, the Python package and the examples. An interpreter cannot load a library with a sanitizer.
if(SLUICE_SANITIZE OR NOT TARGET sluice)
  return()
endif()
add_executable(example_work_queue ${PROJECT_SOURCE_DIR}/engine/examples/work_queue.cc)
target_link_libraries(example_work_queue PRIVATE sluice::shared)
add_dependencies(sluice_tests sluice example_work_queue)

set(environment PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/process:${PROJECT_SOURCE_DIR}/engine/python
    ${SLUICE_PYTHON_CACHE} SLUICE_TEST_DIR=${CMAKE_CURRENT_BINARY_DIR}/data SLUICE_BIN=${SLUICE_BIN}
    SLUICE_LIBRARY=${SLUICE_LIBRARY} SLUICE_WORK_QUEUE=$<TARGET_FILE:example_work_queue>)
foreach(name abi appends admin python hooks machines waits secure examples sqlite consumers consumer_command placed
             writer replay names)
  add_test(NAME library.${name} COMMAND ${SLUICE_PYTHON} -m unittest -v test_${name}
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(library.${name} PROPERTIES ENVIRONMENT "${environment}" LABELS process PROCESSORS 2 TIMEOUT 600)
endforeach()
