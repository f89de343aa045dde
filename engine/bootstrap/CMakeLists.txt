add_library(sluice_bootstrap STATIC seed.cc seed_call.cc seed_port.cc)
target_link_libraries(sluice_bootstrap PUBLIC sluice_net PRIVATE fmt::fmt)
