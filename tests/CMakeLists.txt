# sluice_test(<name> [OPTIMISED] [THREADS] LIBS <target>... SOURCES <file>...): one GoogleTest binary, its cases
# known to ctest. OPTIMISED is for tests that compute much. The others cost the compiler more than the processor.
# THREADS is for tests with real threads, sockets or clocks: `tests/run --stress` repeats them.
find_package(GTest REQUIRED)
include(GoogleTest)
add_custom_target(sluice_tests)

function(sluice_test name)
  cmake_parse_arguments(arg "OPTIMISED;THREADS" "" "LIBS;SOURCES" ${ARGN})
  add_executable(${name} ${arg_SOURCES})
  target_link_libraries(${name} PRIVATE sluice_options ${arg_LIBS} GTest::gtest GTest::gtest_main)
  add_dependencies(sluice_tests ${name})
  if(NOT arg_OPTIMISED)
    target_compile_options(${name} PRIVATE -O0)
    sluice_precompile(${name} sluice_test_headers)
  endif()
  set(properties TIMEOUT 300)
  if(arg_THREADS)
    list(APPEND properties LABELS threads)
  endif()
  gtest_discover_tests(${name} DISCOVERY_MODE PRE_TEST PROPERTIES ${properties})
endfunction()

# For SKIP_REGULAR_EXPRESSION: Python's unittest ends with status 0 if it skips. It prints this only if
# nothing failed. (Python 3.12 says NO TESTS RAN if it skipped all.)
set(SLUICE_PYTHON_SKIPPED "\n(OK|NO TESTS RAN) [(]skipped=[0-9]+[)]\n")

include(python_tests.cmake)

add_compile_options(-O1 -g1)
sluice_add_headers(sluice_test_headers <gtest/gtest.h>)
target_link_libraries(sluice_test_headers PRIVATE GTest::gtest)
target_compile_options(sluice_test_headers PRIVATE -O0)

set(SLUICE_TEST_FOLDERS layering wire segments raft model catalogue io codec storage access group net replication
    serving shard client admin engine tools postgres sim replica guards fuzz library install manual pages package process
    compatibility listener kafka etcd redis helm planted ci
    CACHE STRING "Folders of tests to build")
foreach(folder ${SLUICE_TEST_FOLDERS})
  add_subdirectory(${folder})
endforeach()
if(TARGET sluice AND (process IN_LIST SLUICE_TEST_FOLDERS OR compatibility IN_LIST SLUICE_TEST_FOLDERS))
  add_dependencies(sluice_tests sluice)
endif()

# Every target, also those that no test needs, so that none stops compiling unnoticed.
sluice_targets_below(targets ${PROJECT_SOURCE_DIR})
add_custom_target(sluice_everything)
add_dependencies(sluice_everything ${targets})
