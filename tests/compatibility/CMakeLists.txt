if(TARGET sluice_engine)
  add_executable(released_program programs/0.5.0.cc)
  target_link_libraries(released_program PRIVATE sluice::engine sluice::client)
  add_dependencies(sluice_tests released_program)
  # Each run gets an empty directory.
  set(directory ${CMAKE_CURRENT_BINARY_DIR}/program_data)
  add_test(NAME compatibility.ProgramOf_0.5.0
           COMMAND sh -c "rm -rf '${directory}' && exec '$<TARGET_FILE:released_program>' '${directory}'")
  set_tests_properties(compatibility.ProgramOf_0.5.0 PROPERTIES TIMEOUT 120)
endif()
if(NOT TARGET sluice)
  return()
endif()

# The programs of a release are a fixture: only the tests that need them build them, once.
set(releases_directory ${CMAKE_CURRENT_BINARY_DIR}/releases)
function(release_fixture release)
  set(build compatibility.build_${release})
  add_test(NAME ${build} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/build_release ${release} ${releases_directory}/${release})
  set_tests_properties(${build} PROPERTIES FIXTURES_SETUP release_${release} PROCESSORS 2 TIMEOUT 1800
                       SKIP_RETURN_CODE 77)
endfunction()

# compatibility_tests(<module> [<property> <value>]...): one test for each method.
function(compatibility_tests module)
  set(environment ${SLUICE_PYTHON_CACHE} SLUICE_BIN=${SLUICE_BIN} CXX=${CMAKE_CXX_COMPILER}
      SLUICE_TEST_DIR=${CMAKE_CURRENT_BINARY_DIR}/data SLUICE_RELEASES=${releases_directory}
      SLUICE_BUILD=${PROJECT_BINARY_DIR} PYTHONPATH=${PROJECT_SOURCE_DIR}/engine/python
      SLUICE_LIBRARY=${SLUICE_LIBRARY})
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${module}.py)
  file(STRINGS ${module}.py lines REGEX "^(class [A-Za-z0-9]+Test\\(|    def test_)")
  foreach(line ${lines})
    if(line MATCHES "^class ([A-Za-z0-9]+)")
      set(class ${CMAKE_MATCH_1})
    elseif(line MATCHES "def (test_[a-z0-9_]+)")
      set(test ${class}.${CMAKE_MATCH_1})
      add_test(NAME compatibility.${test} COMMAND ${SLUICE_PYTHON} -m unittest -v ${module}.${test}
               WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
      set_tests_properties(compatibility.${test} PROPERTIES LABELS process PROCESSORS 2 TIMEOUT 300
                           ENVIRONMENT "${environment}" SKIP_REGULAR_EXPRESSION "${SLUICE_PYTHON_SKIPPED}" ${ARGN})
    endif()
  endforeach()
endfunction()

# Nodes remember their ports, so two stores cannot be open at the same time.
compatibility_tests(test_stores RESOURCE_LOCK golden_ports TIMEOUT 600)
compatibility_tests(test_raise RESOURCE_LOCK golden_ports)
compatibility_tests(test_listener_stores RESOURCE_LOCK listener_ports)
foreach(kind native kafka etcd redis)
  compatibility_tests(test_store_${kind} RESOURCE_LOCK ${kind}_store_ports TIMEOUT 600)
endforeach()
compatibility_tests(test_command_lines)
compatibility_tests(test_shared_config)
compatibility_tests(test_questions)

release_fixture(0.5.0)
compatibility_tests(test_releases FIXTURES_REQUIRED release_0.5.0)
compatibility_tests(test_named_logs FIXTURES_REQUIRED release_0.5.0)
compatibility_tests(test_rolling_listeners FIXTURES_REQUIRED release_0.5.0)
compatibility_tests(test_tools_before_upgrade FIXTURES_REQUIRED release_0.5.0)
release_fixture(0.4.0)
compatibility_tests(test_skipped_release FIXTURES_REQUIRED release_0.4.0)

# An interpreter cannot load a library with a sanitizer, and other programs would need it too.
if(NOT SLUICE_SANITIZE)
  add_dependencies(sluice_tests sluice_programs sluice_archive sluice_shared sluice_simulator)
  compatibility_tests(test_secure_store RESOURCE_LOCK golden_ports)
  compatibility_tests(test_examples TIMEOUT 600)
endif()
