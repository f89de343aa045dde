# What the listeners share. It is not installed.
add_library(sluice_listeners_loop STATIC loop.cc port.cc refusal_log.cc sockets.cc)
target_link_libraries(sluice_listeners_loop PUBLIC sluice_options PRIVATE sluice_io)
sluice_quick_code(sluice_listeners_loop)

add_library(sluice_listeners_control STATIC metrics_text.cc own_group.cc)
target_link_libraries(sluice_listeners_control PUBLIC sluice_options sluice_admin)
sluice_cold_code(sluice_listeners_control)

add_library(sluice_listeners_tls STATIC certificates.cc certificate_watch.cc tls_client.cc)
target_link_libraries(sluice_listeners_tls PUBLIC sluice_options PRIVATE sluice_tls)
sluice_cold_code(sluice_listeners_tls)
