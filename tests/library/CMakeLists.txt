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
foreach(name abi appends failures admin python hooks machines waits secure examples sqlite consumers consumer_command placed
             writer ownership replay names follow prefix_rights read_bytes loops)
  add_test(NAME library.${name} COMMAND ${SLUICE_PYTHON} -m unittest -v test_${name}
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(library.${name} PROPERTIES ENVIRONMENT "${environment}" LABELS process PROCESSORS 2 TIMEOUT 600)
endforeach()

# The same scenarios in each language, and the Rust crate and the Go module as their users get them.
list(APPEND environment SLUICE_BUILD=${PROJECT_BINARY_DIR})
foreach(case test_conformance.C test_conformance.Python test_conformance.Rust test_conformance.Go
             test_bindings.Declarations test_bindings.Crate test_bindings.Module)
  string(REGEX REPLACE "^test_" library. name ${case})
  add_test(NAME ${name} COMMAND ${SLUICE_PYTHON} -m unittest -v ${case} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(${name} PROPERTIES ENVIRONMENT "${environment}" LABELS process PROCESSORS 2 TIMEOUT 900
                       SKIP_REGULAR_EXPRESSION "${SLUICE_PYTHON_SKIPPED}")
endforeach()

# Sluice as a write-ahead log: the page, the checker of the example with RocksDB, and the rows of perf/compare.
if(TARGET sluice_wal_load)
  add_custom_target(library_wal_programs ALL)
  add_dependencies(library_wal_programs sluice_wal_load)
  add_dependencies(sluice_tests library_wal_programs)
  list(APPEND environment SLUICE_WRITER_BENCH=$<TARGET_FILE:sluice_writer_bench>)
endif()
if(TARGET rocksdb_bank)
  list(APPEND environment SLUICE_BANK=$<TARGET_FILE:rocksdb_bank>)
endif()
foreach(module test_bank test_tenants test_wal_page test_wal_rows)
  sluice_python_methods(methods ${CMAKE_CURRENT_SOURCE_DIR}/${module}.py)
  foreach(method ${methods})
    add_test(NAME library.${method} COMMAND ${SLUICE_PYTHON} -m unittest -v ${module}.${method}
             WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
    set_tests_properties(library.${method} PROPERTIES ENVIRONMENT "${environment}" LABELS process PROCESSORS 2 TIMEOUT 600
                         SKIP_REGULAR_EXPRESSION "${SLUICE_PYTHON_SKIPPED}")
  endforeach()
endforeach()
