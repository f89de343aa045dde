# One ctest test for each test method of the Python files beside this one.
set(time_factor ${SLUICE_TIME_FACTOR})
math(EXPR timeout_s "180 * ${time_factor}")

function(process_test name test)
  set(environment ${ARGN} ${SLUICE_PYTHON_CACHE} SLUICE_TIME_FACTOR=${time_factor}
                  SLUICE_TEST_DIR=${CMAKE_CURRENT_BINARY_DIR}/data)
  if(TARGET sluice)
    list(APPEND environment SLUICE_BIN=${SLUICE_BIN}
                            SLUICE_LEDGER=$<$<TARGET_EXISTS:replica_ledger>:$<TARGET_FILE:replica_ledger>>
                            SLUICE_SLOW_APPENDS=$<TARGET_FILE:sluice_slow_appends>)
    if(NOT SLUICE_SANITIZE)  # an interpreter cannot load a library with a sanitizer
      list(APPEND environment SLUICE_LIBRARY=${SLUICE_LIBRARY} SLUICE_FAULTS=$<TARGET_FILE:sluice_faults>
                              SLUICE_MODEL_DISK=$<TARGET_FILE:sluice_model_disk>)
    endif()
  endif()
  add_test(NAME process.${name} COMMAND ${SLUICE_PYTHON} -m unittest -v ${test}
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set(test_timeout_s ${timeout_s})
  if(name MATCHES "^PatroniTest")  # a lost leader alone takes 20 s, and three servers are copied
    math(EXPR test_timeout_s "3 * ${timeout_s}")
  endif()
  # A cluster and its clients are seven processes: two tests at once would only wait for each other.
  set_tests_properties(process.${name} PROPERTIES ENVIRONMENT "${environment}" LABELS process
                       TIMEOUT ${test_timeout_s} PROCESSORS 2 SKIP_REGULAR_EXPRESSION "${SLUICE_PYTHON_SKIPPED}")
endfunction()

process_test(HistoryTest test_history)  # starts no node: one run for all of it
if(NOT TARGET sluice)
  return()
endif()

add_executable(sluice_slow_appends slow_appends.cc)
target_link_libraries(sluice_slow_appends PRIVATE sluice_tools)
add_library(sluice_faults MODULE faults.cc)
target_link_libraries(sluice_faults PRIVATE ${CMAKE_DL_LIBS})

# All that these tests start. tests/run begins with them while the rest is built.
add_custom_target(sluice_process_programs)
add_dependencies(sluice_process_programs sluice_programs sluice_slow_appends sluice_shared sluice_faults
                 sluice_model_disk)
if(TARGET replica_ledger)
  add_dependencies(sluice_process_programs replica_ledger)
endif()
add_dependencies(sluice_tests sluice_process_programs)

file(GLOB files CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/test_*.py)
list(FILTER files EXCLUDE REGEX "test_history")
foreach(file ${files})
  get_filename_component(module ${file} NAME_WE)
  sluice_python_methods(methods ${file})
  foreach(method ${methods})
    process_test(${method} ${module}.${method})
  endforeach()
endforeach()

# These run a second time, in secure clusters. With SLUICE_TEST_TLS=1 others do so too.
foreach(test
    test_commands.CommandTest.test_append_survives_a_leader_change
    test_log_start.LogStartTest.test_trims_go_on_without_a_member_and_it_comes_back
    test_members.MembersTest.test_each_node_is_replaced_in_turn_under_load
    test_postgres.ContentTest.test_a_restored_server_has_equal_content
    test_reads.LinearizableReadTest.test_the_command_reads_what_lies_on_disk_too)
  process_test(tls.${test} ${test} SLUICE_TEST_TLS=1)
endforeach()

set_property(TEST process.LargeLogTest.test_a_start_with_damage_in_ten_gigabytes_reads_little_and_loses_nothing PROPERTY TIMEOUT 900)
# They grow with each feature.
set_property(TEST process.LifetimeTest.test_each_step_once_with_etcd process.LifetimeTest.test_each_step_once_with_redis
             PROPERTY TIMEOUT 600)
