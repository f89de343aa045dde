if(NOT TARGET sluice_kafka)
  return()
endif()

sluice_test(kafka_wire_test LIBS sluice_kafka SOURCES codec_test.cc record_batch_test.cc buffers_test.cc fetch_session_test.cc
            record_validator_test.cc
            ../fuzz/kafka_decoders.cc)

if(SLUICE_SANITIZE)
  sluice_listener_tests(kafka)
else()
  sluice_listener_tests(kafka SLUICE_FAULTS=$<$<TARGET_EXISTS:sluice_faults>:$<TARGET_FILE:sluice_faults>>)
endif()
sluice_long(heavy TESTS kafka.GroupsLongTest.test_a_deposed_coordinator_overwrites_no_commit)

sluice_test(kafka_racks_test LIBS sluice_kafka SOURCES racks_test.cc leader_epochs_test.cc follower_reads_test.cc)
sluice_test(kafka_producer_test LIBS sluice_kafka SOURCES producer_position_test.cc)
sluice_test(kafka_threads_test THREADS LIBS sluice_kafka SOURCES threads_test.cc batch_checker_test.cc)

# The replicated state and the coordinator.
sluice_test(kafka_state_test LIBS sluice_kafka_state SOURCES options_test.cc replicas_test.cc coordinator_test.cc consumer_group_test.cc state_test.cc
            transaction_epochs_test.cc transaction_limits_test.cc
            transaction_state_test.cc)
target_sources(kafka_state_test PRIVATE group_limits_test.cc protocol_switch_test.cc)
add_executable(kafka_group_simulation group_simulation.cc)
target_link_libraries(kafka_group_simulation PRIVATE sluice_kafka_groups)
add_executable(kafka_state_simulation state_simulation.cc)
target_link_libraries(kafka_state_simulation PRIVATE sluice_kafka_groups sluice_sim_states)
target_compile_options(kafka_group_simulation PRIVATE -O0)
target_compile_options(kafka_state_simulation PRIVATE -O0)
add_dependencies(sluice_tests kafka_group_simulation kafka_state_simulation)
math(EXPR seeds "120 / ${SLUICE_TIME_FACTOR}")
add_test(NAME kafka.GroupSeeds COMMAND kafka_group_simulation 1 ${seeds})
add_executable(kafka_consumer_simulation consumer_simulation.cc)
target_link_libraries(kafka_consumer_simulation PRIVATE sluice_kafka_groups)
target_compile_options(kafka_consumer_simulation PRIVATE -O0)
add_dependencies(sluice_tests kafka_consumer_simulation)
add_test(NAME kafka.ConsumerSeeds COMMAND kafka_consumer_simulation 1 ${seeds})
add_executable(kafka_switch_simulation switch_simulation.cc)
target_link_libraries(kafka_switch_simulation PRIVATE sluice_kafka_groups)
target_compile_options(kafka_switch_simulation PRIVATE -O0)
add_dependencies(sluice_tests kafka_switch_simulation)
add_test(NAME kafka.SwitchSeeds COMMAND kafka_switch_simulation 1 ${seeds})
add_test(NAME kafka.StateSeeds COMMAND kafka_state_simulation --seeds 1..3)
add_executable(kafka_fetch_simulation fetch_simulation.cc)
target_link_libraries(kafka_fetch_simulation PRIVATE sluice_kafka)
target_compile_options(kafka_fetch_simulation PRIVATE -O0)
add_dependencies(sluice_tests kafka_fetch_simulation)
add_test(NAME kafka.FetchSeeds COMMAND kafka_fetch_simulation 1 ${seeds})
add_executable(kafka_producer_simulation producer_simulation.cc)
target_link_libraries(kafka_producer_simulation PRIVATE sluice_kafka)
target_compile_options(kafka_producer_simulation PRIVATE -O0)
add_dependencies(sluice_tests kafka_producer_simulation)
add_test(NAME kafka.ProducerSeeds COMMAND kafka_producer_simulation 1 ${seeds})
add_executable(kafka_transaction_simulation transaction_simulation.cc)
target_link_libraries(kafka_transaction_simulation PRIVATE sluice_kafka_groups)
target_compile_options(kafka_transaction_simulation PRIVATE -O0)
add_dependencies(sluice_tests kafka_transaction_simulation)
add_test(NAME kafka.TransactionSeeds COMMAND kafka_transaction_simulation 1 ${seeds})
sluice_searches(
  BUILD kafka_switch_simulation kafka_group_simulation kafka_state_simulation kafka_consumer_simulation kafka_fetch_simulation
        kafka_producer_simulation kafka_transaction_simulation
  TESTS kafka.SwitchSeeds kafka.GroupSeeds kafka.StateSeeds kafka.ConsumerSeeds kafka.FetchSeeds kafka.ProducerSeeds kafka.TransactionSeeds)
add_test(NAME kafka.TheCompatibilityPageIsCurrent
         COMMAND ${SLUICE_PYTHON} -B ${PROJECT_SOURCE_DIR}/tools/listeners/kafka/protocol/request_table.py --check)
include(compaction.cmake OPTIONAL)
