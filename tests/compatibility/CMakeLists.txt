add_subdirectory(programs)

# One test for each release that left a store.
if(NOT TARGET sluice)
  return()
endif()
find_package(Python3 REQUIRED COMPONENTS Interpreter)
file(GLOB stores CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/stores/*.tar.xz)
foreach(store ${stores})
  get_filename_component(release ${store} NAME_WE)
  set(test StoreTest.test_${release})
  add_test(NAME compatibility.${test} COMMAND Python3::Interpreter -m unittest -v test_stores.${test}
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  # Nodes remember their ports, so two of these cannot run at the same time.
  set_tests_properties(compatibility.${test} PROPERTIES LABELS process PROCESSORS 2 TIMEOUT 600
                       RESOURCE_LOCK golden_ports)
  set_property(TEST compatibility.${test} PROPERTY ENVIRONMENT PYTHONDONTWRITEBYTECODE=1
               SLUICE_BIN=$<TARGET_FILE:sluice> SLUICE_TEST_DIR=${CMAKE_CURRENT_BINARY_DIR}/data)
endforeach()

# The command lines of a release, against today's nodes.
add_test(NAME compatibility.CommandLineTest
         COMMAND Python3::Interpreter -m unittest -v test_command_lines
         WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(compatibility.CommandLineTest PROPERTIES LABELS process PROCESSORS 2 TIMEOUT 300)
set_property(TEST compatibility.CommandLineTest PROPERTY ENVIRONMENT PYTHONDONTWRITEBYTECODE=1
             SLUICE_BIN=$<TARGET_FILE:sluice> SLUICE_TEST_DIR=${CMAKE_CURRENT_BINARY_DIR}/data)

# The program of each release beside today's. A release never changes, so it is built once.
set(releases_directory ${CMAKE_CURRENT_BINARY_DIR}/releases)
set(programs)
# Processor time for 7d180d2: 116 s with clang 19, 166 s with g++ 12.
find_program(release_compiler NAMES clang++-19 ${CMAKE_CXX_COMPILER} NO_CACHE REQUIRED)
foreach(store ${stores})
  get_filename_component(release ${store} NAME_WE)
  execute_process(COMMAND git -C ${PROJECT_SOURCE_DIR} cat-file -e "${release}^{tree}"
                  RESULT_VARIABLE absent OUTPUT_QUIET ERROR_QUIET)
  if(absent)
    message(STATUS "The history has no commit ${release}: tests with the programs of releases are skipped")
    set(releases_directory "")
    set(programs)
    break()
  endif()
  add_custom_command(OUTPUT ${releases_directory}/${release}
    COMMAND ${CMAKE_COMMAND} -E env CXX=${release_compiler}
            ${CMAKE_CURRENT_SOURCE_DIR}/build_release ${release} ${releases_directory}/${release}
    COMMENT "Building sluice of release ${release}" VERBATIM)
  list(APPEND programs ${releases_directory}/${release})
endforeach()
add_custom_target(sluice_releases ALL DEPENDS ${programs})
add_dependencies(sluice_tests sluice_releases)

set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS test_releases.py)
file(STRINGS test_releases.py lines REGEX "^(class [A-Za-z0-9]+Test\\(|    def test_)")
foreach(line ${lines})
  if(line MATCHES "^class ([A-Za-z0-9]+)")
    set(class ${CMAKE_MATCH_1})
  elseif(line MATCHES "def (test_[a-z0-9_]+)")
    set(test ${class}.${CMAKE_MATCH_1})
    add_test(NAME compatibility.${test} COMMAND Python3::Interpreter -m unittest -v test_releases.${test}
             WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
    set_tests_properties(compatibility.${test} PROPERTIES LABELS process PROCESSORS 2 TIMEOUT 300
                         SKIP_REGULAR_EXPRESSION "no programs of releases")
    set_property(TEST compatibility.${test} PROPERTY ENVIRONMENT PYTHONDONTWRITEBYTECODE=1
                 SLUICE_BIN=$<TARGET_FILE:sluice> SLUICE_TEST_DIR=${CMAKE_CURRENT_BINARY_DIR}/data
                 SLUICE_RELEASES=${releases_directory})
  endif()
endforeach()
