add_library(sluice_serving STATIC append.cc append_compressed.cc append_copy.cc append_parts.cc append_results.cc
                                  client_requests.cc group_watch.cc local_clients.cc local_reader.cc
                                  log_end.cc members.cc read.cc read_plain.cc status.cc transfer.cc trim.cc
                                  place.cc window_loans.cc append_reserved.cc owners.cc weakening.cc)
target_link_libraries(sluice_serving PUBLIC sluice_access sluice_codec sluice_config sluice_group sluice_net)
