if(NOT TARGET sluice_etcd_store)
  return()
endif()

sluice_listener_tests(etcd SLUICE_KUBERNETES=${PROJECT_SOURCE_DIR}/build/kubernetes/bin)

sluice_test(etcd_test THREADS LIBS sluice_etcd_store sluice_etcd_net sluice_etcd_auth sluice_etcd_file sluice_etcd_json
  SOURCES store_test.cc ../fuzz/etcd_decoders.cc server_test.cc ../fuzz/etcd_connection.cc key_set_test.cc
          formats_test.cc ../fuzz/etcd_file.cc)

# The store.
add_executable(etcd_store_simulation store_simulation.cc store_model.cc)
target_link_libraries(etcd_store_simulation PRIVATE sluice_etcd_store sluice_sim_states)
target_compile_options(etcd_store_simulation PRIVATE -O0)
add_dependencies(sluice_tests etcd_store_simulation)
add_test(NAME etcd.StoreSeeds COMMAND etcd_store_simulation --seeds 1..2)
add_executable(etcd_leader_simulation leader_simulation.cc)
target_link_libraries(etcd_leader_simulation PRIVATE sluice_etcd_store)
target_compile_options(etcd_leader_simulation PRIVATE -O0)
add_dependencies(sluice_tests etcd_leader_simulation)
add_test(NAME etcd.LeaderSeeds COMMAND etcd_leader_simulation --seeds 1..40)
add_test(NAME etcd.MoreStoreSeeds COMMAND etcd_store_simulation --seeds 3..20)

if(NOT SLUICE_SANITIZE)
  sluice_test(etcd_heap_test THREADS LIBS sluice_jemalloc SOURCES heap_test.cc ../../tools/listeners/etcd/server/heap.cc)
endif()
