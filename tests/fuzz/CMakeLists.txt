# Only clang has libFuzzer, and tests/fuzz/run uses it. In other builds the program replays the corpus.
# It compiles the decoders itself, so it cannot link the core.o of a Release build.
if(NOT TARGET sluice OR TARGET sluice_core)
  return()
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND SLUICE_SANITIZE STREQUAL "address")
  add_compile_options(-fsanitize=fuzzer)
  add_link_options(-fsanitize=fuzzer)
else()
  add_compile_options(-O0)
  set(main replay.cc)
  set_source_files_properties(replay.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
endif()
find_package(CLI11 REQUIRED)
find_package(tomlplusplus REQUIRED)
find_package(nlohmann_json REQUIRED)

# The decoders are compiled again, with counters in each branch and without the project's checksums.
set(decoders
  wire/address.cc wire/batch.cc wire/certificate_name.cc wire/frame.cc wire/pieces.cc wire/result.cc
  wire/version_1.cc wire/compressed_batch.cc wire/listener_status.cc
  engine/codec/compressor.cc engine/codec/decompressor.cc engine/codec/libraries.cc
  wire/access_state.cc engine/access/changes.cc engine/access/needs.cc engine/access/principals.cc
  engine/access/rights.cc
  engine/tls/context.cc engine/tls/openssl.cc engine/tls/scram.cc engine/tls/session.cc engine/tls/trust.cc
  engine/tls/expiry.cc engine/tls/pem.cc engine/tls/pem_lines.cc engine/tls/pem_warnings.cc
  tools/certificates/authority.cc
  segments/chunk_builder.cc segments/chunk_check.cc segments/manifest.cc
  segments/segment_header.cc segments/snapshot_file.cc segments/summary.cc
  segments/summary_builder.cc segments/summary_run.cc segments/group_index.cc segments/time_index.cc
  segments/digest.cc segments/digest_builder.cc segments/number_file.cc
  engine/group/producer_checkpoint.cc wire/placement.cc wire/config_record.cc wire/control.cc wire/log_start.cc engine/placement/copies.cc
  engine/config.cc engine/catalogue/configure.cc engine/catalogue/names.cc wire/group_names.cc
  engine/catalogue/changes.cc engine/catalogue/disasters.cc engine/catalogue/first_voters.cc
  engine/catalogue/catalogue.cc engine/group/producer_snapshot.cc engine/group/producer_table.cc
  engine/group/remembered.cc engine/storage/identity.cc engine/storage/identity_version_3.cc
  engine/storage/admission_file.cc engine/storage/copies_file.cc engine/storage/manifest_file.cc
  engine/storage/members_file.cc engine/storage/small_file.cc engine/storage/file_replacer.cc
  engine/storage/deleted_ends_file.cc
  engine/storage/restore_mark.cc engine/storage/directory_record.cc engine/storage/plain_file.cc
  engine/storage/ballast.cc engine/storage/file.cc segments/deleted_page.cc
  wire/follow.cc wire/standby.cc wire/units.cc engine/catalogue/standbys.cc
  engine/access/import.cc engine/access/removals.cc engine/tls/base64.cc
  engine/names/page.cc tools/backup/format.cc
  tools/cli/config_file.cc tools/cli/files.cc tools/cli/text.cc tools/cli/text_decoder.cc
  engine/session/ledger.cc engine/session/ledger_format.cc engine/session/plan.cc
  tools/client/pipe_id.cc tools/client/pipe_request.cc
  tools/postgres/history.cc tools/postgres/record.cc tools/postgres/wal_position.cc
  tools/postgres/wal_record.cc
  tools/listeners/redis/log/entry.cc tools/listeners/redis/log/ledger.cc
  tools/listeners/redis/child/resp.cc tools/listeners/redis/child/settings.cc
  tools/listeners/redis/child/rdb_digest.cc tools/listeners/redis/child/rdb_input.cc
  tools/listeners/redis/sentinel/session.cc
  tools/listeners/kafka/protocol/codec.cc tools/listeners/kafka/protocol/record_batch.cc
  tools/listeners/kafka/protocol/record_reader.cc tools/listeners/kafka/protocol/decompressor.cc
  tools/listeners/kafka/protocol/record_validator.cc tools/listeners/kafka/compaction/base_format.cc)
list(TRANSFORM decoders PREPEND ${PROJECT_SOURCE_DIR}/)
set(kafka_messages ${PROJECT_BINARY_DIR}/generated/tools/listeners/kafka/protocol/messages_generated.cc)
set_source_files_properties(${kafka_messages} PROPERTIES GENERATED ON)
add_executable(sluice_fuzz decoders.cc access_decoders.cc kafka_decoders.cc ${decoders} ${kafka_messages})
add_dependencies(sluice_fuzz sluice_kafka_messages)
target_sources(sluice_fuzz PRIVATE redis_decoders.cc ${main})
target_compile_definitions(sluice_fuzz PRIVATE SLUICE_FUZZING)
target_link_libraries(sluice_fuzz PRIVATE
  sluice_options sluice_raft sluice_wire_fbs sluice_segments_fbs sluice_identity_fbs
  sluice_offsets_fbs sluice_postgres_fbs GTest::gtest fmt::fmt
  tomlplusplus::tomlplusplus nlohmann_json::nlohmann_json OpenSSL::SSL PkgConfig::KAFKA_CODECS)
add_dependencies(sluice_tests sluice_fuzz)

if(TARGET sluice_etcd_store)
  get_target_property(store sluice_etcd_store SOURCES)
  list(APPEND store net/call.cc net/http1.cc net/http2.cc net/http2_input.cc net/http1_request.cc
    gateway/json.cc gateway/json_call.cc gateway/routes.cc
    snapshot/bolt_reader.cc snapshot/bolt_writer.cc snapshot/etcd_file_reader.cc snapshot/etcd_file_writer.cc)
  list(TRANSFORM store PREPEND ${PROJECT_SOURCE_DIR}/tools/listeners/etcd/)
  add_library(sluice_fuzz_etcd OBJECT etcd_connection.cc etcd_decoders.cc etcd_file.cc ${store})
  target_link_libraries(sluice_fuzz_etcd PUBLIC sluice_etcd_proto PkgConfig::NGHTTP2 PkgConfig::XXHASH OpenSSL::Crypto fmt::fmt)
  target_compile_definitions(sluice_fuzz PRIVATE SLUICE_HAS_ETCD)
  target_link_libraries(sluice_fuzz PRIVATE sluice_fuzz_etcd)
endif()

file(GLOB corpora CONFIGURE_DEPENDS corpus/*)
if(NOT TARGET sluice_etcd_store)
  list(FILTER corpora EXCLUDE REGEX "/etcd[^/]*$")
endif()
foreach(corpus ${corpora})
  cmake_path(GET corpus FILENAME decoder)
  add_test(NAME fuzz.${decoder} COMMAND sh -c [[exec "$0" "$1"/*]] $<TARGET_FILE:sluice_fuzz> ${corpus})
  set_tests_properties(fuzz.${decoder} PROPERTIES ENVIRONMENT SLUICE_DECODER=${decoder} TIMEOUT 300)
endforeach()
