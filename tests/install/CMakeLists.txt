# What others build on. Sanitizers would have to be in the other program too.
if(SLUICE_SANITIZE OR NOT TARGET sluice)
  return()
endif()
add_test(NAME install.OthersBuildOnIt COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run ${PROJECT_BINARY_DIR})
set_tests_properties(install.OthersBuildOnIt PROPERTIES ENVIRONMENT "CXX=${CMAKE_CXX_COMPILER}" TIMEOUT 600)
add_dependencies(sluice_tests sluice_programs sluice_archive)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_dependencies(sluice_tests sluice_shared sluice_simulator)
set(environment PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/process PYTHONDONTWRITEBYTECODE=1 CXX=${CMAKE_CXX_COMPILER}
    SLUICE_TEST_DIR=${CMAKE_CURRENT_BINARY_DIR}/data SLUICE_BIN=$<TARGET_FILE:sluice> SLUICE_BUILD=${PROJECT_BINARY_DIR})
foreach(way installed fetched pip)
  add_test(NAME install.examples_${way} COMMAND Python3::Interpreter -m unittest examples.ExamplesTest.test_${way}
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(install.examples_${way} PROPERTIES ENVIRONMENT "${environment}" TIMEOUT 1800)
endforeach()
