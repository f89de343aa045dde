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
  endif()
  set(properties TIMEOUT 300)
  if(arg_THREADS)
    list(APPEND properties LABELS threads)
  endif()
  gtest_discover_tests(${name} DISCOVERY_MODE PRE_TEST PROPERTIES ${properties})
endfunction()

# sluice_long(<share> [BUILD <target>] TESTS <test>...): tests of this folder that only `tests/run --long`
# runs. A target that nothing else needs is built when they are chosen.
function(sluice_long share)
  cmake_parse_arguments(arg "" "BUILD" "TESTS" ${ARGN})
  set_property(TEST ${arg_TESTS} APPEND PROPERTY LABELS long-${share})
  if(arg_BUILD)
    add_test(NAME build.${arg_BUILD} COMMAND ${CMAKE_COMMAND} --build ${PROJECT_BINARY_DIR} --target ${arg_BUILD})
    set_tests_properties(build.${arg_BUILD} PROPERTIES FIXTURES_SETUP ${arg_BUILD} LABELS long-${share} RUN_SERIAL ON)
    set_property(TEST ${arg_TESTS} APPEND PROPERTY FIXTURES_REQUIRED ${arg_BUILD})
  endif()
endfunction()

# sluice_searches([BUILD <target>...] TESTS <test>...): model checks and simulations of many seeds, with the targets
# that only they need. `tests/run --all` leaves them to `tests/run --searches`.
add_custom_target(sluice_searches)
function(sluice_searches)
  cmake_parse_arguments(arg "" "" "BUILD;TESTS" ${ARGN})
  set_property(TEST ${arg_TESTS} APPEND PROPERTY LABELS search)
  if(arg_BUILD AND SLUICE_QUICK_TOOLS)
    set_target_properties(${arg_BUILD} PROPERTIES EXCLUDE_FROM_ALL ON)
    add_dependencies(sluice_searches ${arg_BUILD})
  endif()
endfunction()

# For SKIP_REGULAR_EXPRESSION: Python's unittest ends with status 0 if it skips. It prints this only if
# nothing failed. (Python 3.12 says NO TESTS RAN if it skipped all.)
set(SLUICE_PYTHON_SKIPPED "\n(OK|NO TESTS RAN) [(]skipped=[0-9]+[)]\n")

include(python_tests.cmake)

add_compile_options(-O1 -g1)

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
