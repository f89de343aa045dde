add_library(sluice_replica STATIC replica.cc requests.cc runner.cc snapshot_streams.cc subscription.cc)
target_link_libraries(sluice_replica PUBLIC sluice_shard Threads::Threads)
