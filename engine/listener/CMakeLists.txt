add_library(sluice_listener STATIC node_connection.cc node_host.cc password_checker.cc)
target_link_libraries(sluice_listener PUBLIC sluice_shard Threads::Threads)
