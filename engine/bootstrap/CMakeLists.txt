add_library(sluice_bootstrap STATIC call.cc consent.cc seed.cc seed_call.cc seed_port.cc waiting_port.cc)
target_link_libraries(sluice_bootstrap PUBLIC sluice_net PRIVATE fmt::fmt)
