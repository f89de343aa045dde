add_library(sluice_replication STATIC
  catch_up_reader.cc outbox.cc peer_dialer.cc peer_directories.cc peer_link.cc peer_requests.cc)
target_link_libraries(sluice_replication PUBLIC sluice_access sluice_group sluice_net)
