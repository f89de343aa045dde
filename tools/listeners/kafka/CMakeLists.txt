find_package(Python3 REQUIRED COMPONENTS Interpreter)
# ISA-L has CRC-32C with the processor's instructions, and gzip.
pkg_check_modules(KAFKA_CODECS REQUIRED IMPORTED_TARGET GLOBAL libisal liblz4 libzstd)
# Only some distributions give Snappy a file for pkg-config, and Debian's file for CMake does not work in a sysroot.
find_library(SLUICE_SNAPPY_LIBRARY snappy REQUIRED)
find_path(SLUICE_SNAPPY_HEADERS snappy.h REQUIRED)
target_link_libraries(PkgConfig::KAFKA_CODECS INTERFACE ${SLUICE_SNAPPY_LIBRARY})
target_include_directories(PkgConfig::KAFKA_CODECS INTERFACE ${SLUICE_SNAPPY_HEADERS})
pkg_check_modules(RE2 REQUIRED IMPORTED_TARGET GLOBAL re2)

set(generated ${PROJECT_BINARY_DIR}/generated/tools/listeners/kafka/protocol)
set(descriptions)
set(outputs ${generated}/messages_generated.h ${generated}/messages_generated.cc)
foreach(name access data groups produce topics transactions)
  list(APPEND descriptions ${CMAKE_CURRENT_SOURCE_DIR}/protocol/${name}.api)
  list(APPEND outputs ${generated}/${name}_generated.h)
endforeach()
add_custom_command(
  OUTPUT ${outputs}
  COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/protocol/generate.py ${generated} ${descriptions}
  DEPENDS protocol/generate.py ${descriptions}
  COMMENT "Kafka's messages" VERBATIM)
add_custom_target(sluice_kafka_messages DEPENDS ${outputs})

# Messages and record batches. It needs no engine.
add_library(sluice_kafka_protocol STATIC protocol/codec.cc protocol/record_batch.cc protocol/record_reader.cc
  protocol/decompressor.cc protocol/linked_blocks.cc protocol/record_validator.cc ${outputs})
add_dependencies(sluice_kafka_protocol sluice_kafka_messages)
target_include_directories(sluice_kafka_protocol PUBLIC ${PROJECT_BINARY_DIR}/generated)
target_sources(sluice_kafka_protocol PRIVATE protocol/empty_batch.cc)
target_link_libraries(sluice_kafka_protocol PUBLIC sluice_options PRIVATE PkgConfig::KAFKA_CODECS)

# The listener and its data path.
add_library(sluice_kafka STATIC
  net/connection.cc net/connection_requests.cc net/listener.cc net/output_queue.cc net/placement.cc
  data/appender.cc data/throttle.cc data/copies.cc data/directory.cc data/fetch_place.cc data/fetch_session.cc data/fetcher.cc data/logs.cc data/logs_across.cc
  data/batch_checker.cc data/offset_finder.cc data/produce.cc data/producer_state.cc data/record_set.cc
  data/producer_list.cc data/producer_position.cc data/shard_transactions.cc
  data/epoch_ends.cc data/follower_reads.cc data/racks.cc data/redirects.cc data/shard_follower.cc
  reporter.cc service.cc shard_service.cc)
target_link_libraries(sluice_kafka
  PUBLIC sluice_kafka_protocol sluice_kafka_state sluice_listeners_loop
  PRIVATE sluice_kafka_access sluice_engine fmt::fmt)

# TLS and SASL.
add_library(sluice_kafka_access STATIC access.cc)
target_link_libraries(sluice_kafka_access PUBLIC sluice_kafka_protocol)

# The replicated state and the coordinator. They do no IO.
add_library(sluice_kafka_groups STATIC
  state/leader_epochs.cc
  state/aborted_ranges.cc state/commands.cc state/snapshot.cc state/state.cc state/topic_options.cc
  groups/consumer_protocol.cc groups/coordinator.cc groups/membership.cc groups/offsets.cc
  state/members.cc groups/assignor.cc groups/consumer_group.cc groups/consumer_requests.cc groups/reconciliation.cc
  groups/topic_matcher.cc groups/pending_offsets.cc state/answered_offsets.cc
  state/group_conversion.cc state/group_limits.cc groups/classic_members.cc groups/protocol_switch.cc groups/limits.cc
  state/transaction_context.cc state/transaction_records.cc state/transaction_repair.cc state/transactions.cc
  state/transaction_limits.cc state/transactional_ids.cc transactions/joiner.cc transactions/limits.cc
  transactions/coordinator.cc transactions/descriptions.cc transactions/gate.cc)
target_link_libraries(sluice_kafka_groups PUBLIC sluice_kafka_protocol PRIVATE sluice_replica PkgConfig::RE2)

# The code that runs them in a node, or in a command.
add_library(sluice_kafka_state STATIC
  control/new_epoch.cc control/local_limits.cc control/owners.cc control/weakening.cc
  control/admin.cc control/cluster.cc control/controller.cc control/extents.cc control/group_service.cc
  control/local_store.cc control/remote_store.cc control/report.cc control/state_group.cc control/topic_requests.cc
  control/topic_service.cc control/torn_transactions.cc control/transaction_requests.cc control/transaction_service.cc
  control/transaction_joins.cc
  control/demands.cc control/quorum.cc control/reassignments.cc control/remote_base.cc control/replication.cc control/revived_records.cc
  control/cluster_requests.cc control/cluster_service.cc control/replica_watch.cc control/replicas.cc)
target_sources(sluice_kafka_state PRIVATE control/acl_bindings.cc control/acl_credentials.cc control/acl_quotas.cc control/acl_store.cc)
target_link_libraries(sluice_kafka_state PUBLIC sluice_kafka_groups sluice_listeners_control PRIVATE sluice_engine sluice_client)
sluice_cold_code(sluice_kafka_groups sluice_kafka_state)
sluice_quick_code(sluice_kafka sluice_kafka_protocol)

include(compaction/compaction.cmake)
