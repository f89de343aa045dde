# State machines and subscriptions: in one process, in the simulator, and in processes that are killed.

sluice_test(replica_test THREADS LIBS sluice_engine sluice_client
            SOURCES compression_test.cc group_snapshots_test.cc log_id_test.cc replica_test.cc reserve_test.cc subscription_test.cc
                    compaction_test.cc own_stream_test.cc room_rules_test.cc short_disk_test.cc state_rules_test.cc upgrade_test.cc
                    ../engine/nodes.cc)
target_link_options(replica_test PRIVATE LINKER:--wrap=_Znwm,--wrap=pthread_mutex_lock)
if(SLUICE_SANITIZE STREQUAL "address")
  target_compile_definitions(replica_test PRIVATE SLUICE_CHECKS_VIRTUAL_CALLS)
endif()

add_executable(replica_sim simulated.cc
               compaction/checks.cc compaction/endings.cc compaction/program.cc compaction/run.cc)
target_link_libraries(replica_sim PRIVATE sluice_sim_states sluice_compaction)
add_dependencies(sluice_tests replica_sim)
if(SLUICE_SANITIZE)
  set(seeds 3)
  set(time_factor 4)
else()
  set(seeds 30)
  set(time_factor 1)
endif()
add_test(NAME replica.SeedsInMemory COMMAND replica_sim memory --seeds 1..${seeds})
add_test(NAME replica.SeedsOnDisk COMMAND replica_sim disk --seeds 1..${seeds})
math(EXPR upgrade_seeds "${seeds} / 2")
add_test(NAME replica.SeedsWithUpgrades COMMAND replica_sim upgrade --seeds 1..${upgrade_seeds})
add_test(NAME replica.SeedsWithCompaction COMMAND replica_sim compaction --seeds 1..${seeds})
add_test(NAME replica.SeedsWithCompactionAndMoves COMMAND replica_sim moves --seeds 1..${upgrade_seeds})
add_test(NAME replica.AMachineWithAClockIsFound COMMAND replica_sim clock)
add_test(NAME replica.AHastyUpgradeIsFound COMMAND replica_sim hasty)
add_test(NAME replica.DigestsFindAClockThatDescribeHides COMMAND replica_sim hidden-clock)
set_tests_properties(replica.AMachineWithAClockIsFound replica.AHastyUpgradeIsFound PROPERTIES
                     PASS_REGULAR_EXPRESSION "fails: n[0-9]: after apply.*deterministic")
set_tests_properties(replica.DigestsFindAClockThatDescribeHides PROPERTIES
                     PASS_REGULAR_EXPRESSION "fails: n[0-9]: another replica has another digest")
add_test(NAME replica.ALateSnapshotFreesTheRoomOfTheOlderOne COMMAND replica_sim disk --seeds 2601)
add_test(NAME replica.AMajorityMayFreezeBehindTheMark COMMAND replica_sim disk --seeds 151)

set(examples ${PROJECT_SOURCE_DIR}/engine/examples)
add_executable(replica_example_simulation ${examples}/simulation.cc)
target_link_libraries(replica_example_simulation PRIVATE sluice::simulator)
add_dependencies(sluice_tests replica_example_simulation)
add_test(NAME replica.TheBugOfTheExampleIsFound COMMAND replica_example_simulation)
set_tests_properties(replica.TheBugOfTheExampleIsFound PROPERTIES
                     PASS_REGULAR_EXPRESSION "fails: n[0-9]: after restore")

if(NOT TARGET sluice)
  return()
endif()
add_executable(replica_example_map ${examples}/map.cc)
target_link_libraries(replica_example_map PRIVATE sluice::engine)
add_executable(replica_example_table ${examples}/table.cc)
target_link_libraries(replica_example_table PRIVATE sluice::engine)
add_executable(replica_ledger ledger.cc)
target_link_libraries(replica_ledger PRIVATE sluice_engine sluice_client)
target_link_options(replica_ledger PRIVATE LINKER:--wrap=rename,--wrap=fsync,--wrap=fdatasync)
add_dependencies(sluice_tests sluice replica_example_map replica_example_table replica_ledger)
set(environment PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/process SLUICE_TIME_FACTOR=${time_factor}
    SLUICE_TEST_DIR=${CMAKE_CURRENT_BINARY_DIR}/data SLUICE_BIN=$<TARGET_FILE:sluice>
    SLUICE_LEDGER=$<TARGET_FILE:replica_ledger> SLUICE_MAP=$<TARGET_FILE:replica_example_map>
    SLUICE_TABLE=$<TARGET_FILE:replica_example_table>)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS test_ledger.py)
file(STRINGS test_ledger.py lines REGEX "def test_")
string(REGEX MATCHALL "test_[a-z_]+" names "${lines}")
foreach(name ${names})
  add_test(NAME replica.${name} COMMAND ${SLUICE_PYTHON} -B -m unittest test_ledger.LedgerTest.${name}
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(replica.${name} PROPERTIES ENVIRONMENT "${environment}" LABELS process PROCESSORS 2 TIMEOUT 900)
endforeach()
add_test(NAME replica.test_table COMMAND ${SLUICE_PYTHON} -B -m unittest test_table
         WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(replica.test_table PROPERTIES ENVIRONMENT "${environment}" LABELS process TIMEOUT 300)
