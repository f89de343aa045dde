add_library(sluice_net STATIC connection.cc send_queue.cc)
target_link_libraries(sluice_net PUBLIC sluice_storage sluice_tls)
