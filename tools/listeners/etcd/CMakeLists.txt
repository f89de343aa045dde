# A program of its own: `sluice` builds and runs without these libraries.
pkg_check_modules(NGHTTP2 IMPORTED_TARGET GLOBAL libnghttp2)
pkg_check_modules(PROTOBUF IMPORTED_TARGET GLOBAL protobuf)
find_program(SLUICE_PROTOC protoc)
if(NOT NGHTTP2_FOUND OR NOT PROTOBUF_FOUND OR NOT SLUICE_PROTOC)
  message(STATUS "no nghttp2, protobuf or protoc (tools/install-deps etcd): `sluice etcd` is not built")
  return()
endif()

set(commands ${PROJECT_SOURCE_DIR}/tools/commands/etcd)

# The messages. Their folder is a system folder, because protoc's code does not pass our warnings.
set(generated ${PROJECT_BINARY_DIR}/generated/protobuf)
set(descriptions)
set(outputs)
foreach(name kv rpc store)
  list(APPEND descriptions ${CMAKE_CURRENT_SOURCE_DIR}/proto/${name}.proto)
  list(APPEND outputs ${generated}/tools/listeners/etcd/proto/${name}.pb.h ${generated}/tools/listeners/etcd/proto/${name}.pb.cc)
endforeach()
file(MAKE_DIRECTORY ${generated}/tools/listeners/etcd/proto)
add_custom_command(
  OUTPUT ${outputs}
  COMMAND ${SLUICE_PROTOC} --proto_path=${PROJECT_SOURCE_DIR} --cpp_out=${generated} ${descriptions}
  DEPENDS ${descriptions}
  COMMENT "etcd's messages" VERBATIM)
# The classes have no reflection, which keeps them small. The gateway reads these descriptions instead.
set(embedded ${generated}/tools/listeners/etcd/proto/descriptions.inc)
add_custom_command(
  OUTPUT ${embedded}
  COMMAND ${SLUICE_PROTOC} --proto_path=${PROJECT_SOURCE_DIR} --include_imports --descriptor_set_out=${embedded}.bin
          ${CMAKE_CURRENT_SOURCE_DIR}/proto/rpc.proto
  COMMAND ${CMAKE_COMMAND} -DIN=${embedded}.bin -DOUT=${embedded} -P ${CMAKE_CURRENT_SOURCE_DIR}/gateway/embed.cmake
  DEPENDS ${descriptions} gateway/embed.cmake VERBATIM)
add_custom_target(sluice_etcd_messages DEPENDS ${outputs} ${embedded})
add_library(sluice_etcd_proto STATIC ${outputs})
add_dependencies(sluice_etcd_proto sluice_etcd_messages)
set_target_properties(sluice_etcd_proto PROPERTIES UNITY_BUILD OFF)
target_include_directories(sluice_etcd_proto SYSTEM PUBLIC ${generated})
target_link_libraries(sluice_etcd_proto PUBLIC sluice_options PkgConfig::PROTOBUF)
target_compile_options(sluice_etcd_proto PRIVATE -w)
sluice_quick_code(sluice_etcd_proto)

# The replicated state. It does no IO.
add_library(sluice_etcd_store STATIC
  store/applier.cc store/checks.cc store/command.cc store/encoding.cc store/history.cc store/key_index.cc
  store/keyspace.cc store/lease_timers.cc store/leases.cc store/machine.cc store/record.cc store/snapshot.cc
  store/status.cc store/store.cc store/transaction.cc store/view.cc store/auto_compaction.cc)
target_link_libraries(sluice_etcd_store PUBLIC sluice_etcd_proto PRIVATE PkgConfig::XXHASH)

# etcd's snapshot files.
add_library(sluice_etcd_file STATIC
  snapshot/bolt_reader.cc snapshot/bolt_writer.cc snapshot/etcd_file_reader.cc snapshot/etcd_file_writer.cc)
target_link_libraries(sluice_etcd_file PUBLIC sluice_etcd_store PRIVATE OpenSSL::Crypto)

# `sluice etcd import`.
add_library(sluice_etcd_import STATIC import/file_importer.cc import/grpc_client.cc import/importer.cc ${commands}/import.cc)
target_link_libraries(sluice_etcd_import
  PRIVATE sluice_etcd_file sluice_listeners_tls sluice_tools PkgConfig::NGHTTP2 OpenSSL::SSL)
sluice_cold_code(sluice_etcd_import)

# The gateway's paths, and its JSON.
add_library(sluice_etcd_json STATIC gateway/json.cc gateway/routes.cc)
target_link_libraries(sluice_etcd_json PRIVATE sluice_etcd_proto)

# HTTP, gRPC and the ports. It knows nothing of the store.
add_library(sluice_etcd_net STATIC
  gateway/json_call.cc net/call.cc net/connection.cc net/http1.cc net/http1_request.cc net/http2.cc
  net/http2_input.cc net/listener.cc net/logins.cc)
target_link_libraries(sluice_etcd_net PUBLIC sluice_listeners_loop PRIVATE sluice_etcd_json PkgConfig::NGHTTP2 fmt::fmt)

# Certificates, tokens, and rights on keys.
add_library(sluice_etcd_auth STATIC auth/key_rights.cc auth/key_set.cc auth/port_certificates.cc)
target_link_libraries(sluice_etcd_auth PUBLIC sluice_etcd_proto PRIVATE sluice_listeners_tls OpenSSL::SSL)

# The calls, and the threads that run them in a node.
add_library(sluice_etcd_server STATIC
  server/backend.cc server/context.cc server/reads.cc server/router.cc server/watches.cc server/writes.cc
  server/router_access.cc)
target_link_libraries(sluice_etcd_server
  PUBLIC sluice_etcd_net sluice_etcd_store sluice_engine sluice_etcd_auth PRIVATE sluice_etcd_control)
add_library(sluice_etcd_control STATIC
  server/conditions.cc server/controller.cc server/metrics.cc server/options.cc server/reports.cc server/server.cc
  server/store_group.cc snapshot/snapshots.cc server/etcd_metrics.cc server/heap.cc server/maintenance.cc
  server/probes.cc server/worker.cc)
target_link_libraries(sluice_etcd_control PUBLIC sluice_etcd_server PRIVATE sluice_etcd_file sluice_listeners_control fmt::fmt)

add_executable(sluice-etcd ${commands}/main.cc ${commands}/serve.cc ${commands}/access_flags.cc ${commands}/store_flags.cc)
target_link_libraries(sluice-etcd PRIVATE sluice_etcd_control sluice_etcd_import sluice_tools sluice_jemalloc)
set_target_properties(sluice-etcd PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tools)
sluice_cold_code(sluice_etcd_control sluice-etcd)
add_dependencies(sluice_programs sluice-etcd)
sluice_quick_code(sluice_etcd_auth sluice_etcd_file sluice_etcd_json sluice_etcd_net sluice_etcd_server)
