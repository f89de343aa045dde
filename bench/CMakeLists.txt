# Micro-benchmarks of the layers below the threads: what one core pays for each step of an append.
# Run them alone on the machine: build/release/bench/sluice_bench --benchmark_repetitions=5
find_package(benchmark QUIET)
if(SLUICE_BENCH AND NOT benchmark_FOUND)
  message(STATUS "Google Benchmark is missing (tools/install-deps bench): no micro-benchmarks")
elseif(SLUICE_BENCH)
  add_executable(sluice_bench raft_bench.cc segments_bench.cc wire_bench.cc)
  target_link_libraries(sluice_bench PRIVATE sluice_options sluice_raft sluice_segments sluice_wire
                                             benchmark::benchmark benchmark::benchmark_main)
  if(TARGET sluice_kafka_protocol)
    target_sources(sluice_bench PRIVATE kafka_bench.cc)
    target_link_libraries(sluice_bench PRIVATE sluice_kafka_protocol PkgConfig::KAFKA_CODECS)
  endif()
endif()

# The machine's limit (floor/floor.cc), with which perf/compare measures the engine.
if(SLUICE_BENCH)
  find_package(CLI11 REQUIRED)
  find_package(nlohmann_json REQUIRED)
  add_executable(sluice_floor floor/byte_ring.cc floor/client.cc floor/disk.cc floor/floor.cc floor/follower.cc
                              floor/intake.cc floor/leader.cc floor/link.cc floor/load.cc floor/uring.cc
                              ${PROJECT_SOURCE_DIR}/tools/cli/usage.cc)
  target_link_libraries(sluice_floor PRIVATE sluice_options PkgConfig::URING PkgConfig::XXHASH
                                             fmt::fmt CLI11::CLI11 nlohmann_json::nlohmann_json)
endif()

# The drivers of perf/compare for other systems (perf/peers), as far as their libraries are there
# (tools/install-deps peers). Not built by default: cmake --build ... --target sluice_peers
if(SLUICE_BENCH)
  set(PEERS_DIR ${PROJECT_SOURCE_DIR}/perf/peers)
  add_library(sluice_peer_load STATIC EXCLUDE_FROM_ALL ${PEERS_DIR}/load.cc ${PEERS_DIR}/socket.cc
                                                       ${PROJECT_SOURCE_DIR}/tools/cli/usage.cc)
  target_link_libraries(sluice_peer_load PUBLIC sluice_options fmt::fmt CLI11::CLI11
                                                nlohmann_json::nlohmann_json)
  add_custom_target(sluice_peers)

  # sluice_peer(<name> [<pkg-config module>...])
  function(sluice_peer name)
    if(ARGN)
      pkg_check_modules(PEER_${name} QUIET IMPORTED_TARGET ${ARGN})
      if(NOT PEER_${name}_FOUND)
        return()
      endif()
    endif()
    add_executable(peer_${name} EXCLUDE_FROM_ALL ${PEERS_DIR}/${name}.cc)
    target_link_libraries(peer_${name} PRIVATE sluice_peer_load sluice_jemalloc)
    if(ARGN)
      target_link_libraries(peer_${name} PRIVATE PkgConfig::PEER_${name})
    endif()
    add_dependencies(sluice_peers peer_${name})
  endfunction()
  sluice_peer(craft raft libuv)
  sluice_peer(etcd libnghttp2)
  if(TARGET peer_etcd)
    target_sources(peer_etcd PRIVATE ${PEERS_DIR}/grpc.cc)
  endif()
  sluice_peer(nats)
  sluice_peer(rabbitmq librabbitmq)
  # A client for Sluice's own Kafka listener. The rows of perf/compare need it.
  sluice_peer(kafka rdkafka)
  sluice_peer(keyed rdkafka)
  add_custom_target(sluice_kafka_load)
  if(TARGET peer_kafka)
    add_executable(peer_stream EXCLUDE_FROM_ALL ${PEERS_DIR}/stream.cc ${PEERS_DIR}/stream_kafka.cc
                               ${PEERS_DIR}/stream_native.cc ${PROJECT_SOURCE_DIR}/tools/cli/usage.cc)
    target_link_libraries(peer_stream PRIVATE sluice_options sluice_client sluice_jemalloc fmt::fmt CLI11::CLI11
                                              PkgConfig::PEER_kafka OpenSSL::SSL)
    add_dependencies(sluice_kafka_load peer_kafka peer_keyed peer_stream)
  endif()
  add_custom_target(sluice_etcd_load)
  if(TARGET peer_etcd AND TARGET sluice-etcd)
    add_dependencies(sluice_etcd_load peer_etcd sluice-etcd)
  endif()
endif()

# No test runs these programs, so the build of the tests only shows that they compile.
if(SLUICE_QUICK_TOOLS)
  sluice_targets_below(programs ${CMAKE_CURRENT_SOURCE_DIR})
  set_target_properties(${programs} PROPERTIES EXCLUDE_FROM_ALL ON COMPILE_OPTIONS -O0)
  add_compile_options(-O1)
endif()

# The figures of state machines and subscriptions. Not built by default.
add_executable(sluice_replica_bench EXCLUDE_FROM_ALL replica_bench.cc)
target_link_libraries(sluice_replica_bench PRIVATE sluice_options sluice_engine)

# The loads of the set `wal` of perf/compare. tests/library runs them too. Not built by default.
add_executable(sluice_writer_bench EXCLUDE_FROM_ALL writer_bench.cc)
target_link_libraries(sluice_writer_bench PRIVATE sluice_options sluice::client)
add_custom_target(sluice_wal_load)
add_dependencies(sluice_wal_load sluice_writer_bench)
# Likewise of the set `interfaces`.
add_executable(sluice_c_bench EXCLUDE_FROM_ALL c_bench.cc)
target_link_libraries(sluice_c_bench PRIVATE sluice_options sluice::shared)
add_dependencies(sluice_wal_load sluice_c_bench)
pkg_check_modules(ROCKSDB QUIET IMPORTED_TARGET rocksdb)
if(ROCKSDB_FOUND)
  add_executable(rocksdb_bank EXCLUDE_FROM_ALL ${PROJECT_SOURCE_DIR}/engine/examples/rocksdb_bank.cc)
  target_link_libraries(rocksdb_bank PRIVATE sluice_options sluice::client PkgConfig::ROCKSDB)
  add_dependencies(sluice_wal_load rocksdb_bank)
endif()

# The modelled disk of perf/compare and of tests/process. It calls the liburing of the node.
add_library(sluice_model_disk MODULE model_disk.cc)
target_include_directories(sluice_model_disk PRIVATE ${URING_INCLUDE_DIRS})
target_link_libraries(sluice_model_disk PRIVATE ${CMAKE_DL_LIBS})
