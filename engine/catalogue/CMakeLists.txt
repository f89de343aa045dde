add_library(sluice_catalogue STATIC catalogue.cc changes.cc configure.cc disasters.cc first_voters.cc names.cc
                                    next_step.cc standbys.cc)
target_link_libraries(sluice_catalogue PUBLIC sluice_wire sluice_config)
