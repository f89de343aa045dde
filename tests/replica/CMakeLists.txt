# State machines and subscriptions: in one process, in the simulator, and in processes that are killed.
find_package(Python3 REQUIRED COMPONENTS Interpreter)

sluice_test(replica_test LIBS sluice_engine sluice_client
            SOURCES group_snapshots_test.cc replica_test.cc subscription_test.cc state_rules_test.cc ../engine/nodes.cc)
target_link_options(replica_test PRIVATE LINKER:--wrap=_Znwm,--wrap=pthread_mutex_lock)

add_library(replica_simulated OBJECT simulated.cc)
target_link_libraries(replica_simulated PUBLIC sluice_sim_states)
add_executable(replica_sim)
target_link_libraries(replica_sim PRIVATE replica_simulated)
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
add_test(NAME replica.ALateSnapshotFreesTheRoomOfTheOlderOne COMMAND replica_sim disk --seeds 2601)
add_test(NAME replica.AMajorityMayFreezeBehindTheMark COMMAND replica_sim disk --seeds 151)

# The copies with bugs take the place of functions in the libraries. An optimiser would inline those where the
# engine's files are compiled as one.
get_target_property(compiled_together sluice_state UNITY_BUILD)
if(NOT SLUICE_SANITIZE AND NOT (compiled_together AND CMAKE_BUILD_TYPE MATCHES "Rel"))
  set(plant ${CMAKE_CURRENT_SOURCE_DIR}/plant.py)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${plant})
  execute_process(COMMAND ${Python3_EXECUTABLE} -B ${plant} files OUTPUT_VARIABLE files COMMAND_ERROR_IS_FATAL ANY)
  add_executable(replica_planted)
  foreach(file ${files})
    get_filename_component(copy ${file} NAME)
    add_custom_command(OUTPUT ${copy} COMMAND Python3::Interpreter -B ${plant} copy ${file} ${copy}
                       DEPENDS ${plant} ${PROJECT_SOURCE_DIR}/${file} VERBATIM)
    target_sources(replica_planted PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/${copy})
  endforeach()
  target_link_libraries(replica_planted PRIVATE replica_simulated)
  target_link_options(replica_planted PRIVATE LINKER:--allow-multiple-definition)
  add_dependencies(sluice_tests replica_planted)
  add_test(NAME replica.PlantedBugsAreFound
           COMMAND Python3::Interpreter -B ${plant} hunt $<TARGET_FILE:replica_planted>)
endif()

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
add_executable(replica_ledger ledger.cc)
target_link_libraries(replica_ledger PRIVATE sluice_engine sluice_client)
target_link_options(replica_ledger PRIVATE LINKER:--wrap=rename,--wrap=fsync,--wrap=fdatasync)
add_dependencies(sluice_tests sluice replica_example_map replica_ledger)
set(environment PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/process SLUICE_TIME_FACTOR=${time_factor}
    SLUICE_TEST_DIR=${CMAKE_CURRENT_BINARY_DIR}/data SLUICE_BIN=$<TARGET_FILE:sluice>
    SLUICE_LEDGER=$<TARGET_FILE:replica_ledger> SLUICE_MAP=$<TARGET_FILE:replica_example_map>)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS test_ledger.py)
file(STRINGS test_ledger.py lines REGEX "def test_")
string(REGEX MATCHALL "test_[a-z_]+" names "${lines}")
foreach(name ${names})
  add_test(NAME replica.${name} COMMAND Python3::Interpreter -B -m unittest test_ledger.LedgerTest.${name}
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(replica.${name} PROPERTIES ENVIRONMENT "${environment}" LABELS process PROCESSORS 2 TIMEOUT 900)
endforeach()
