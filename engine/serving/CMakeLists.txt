add_library(sluice_serving STATIC append.cc append_compressed.cc append_copy.cc append_parts.cc append_results.cc
                                  client_requests.cc leases.cc tenures.cc group_watch.cc local_clients.cc local_reader.cc
                                  log_end.cc members.cc read.cc read_history.cc read_plain.cc read_plan.cc status.cc status_rows.cc transfer.cc trim.cc
                                  place.cc window_loans.cc append_reserved.cc owners.cc name_requests.cc weakening.cc in_sync.cc
                                  owner_watch.cc subscriptions.cc subscriptions_trims.cc)
target_link_libraries(sluice_serving PUBLIC sluice_access sluice_codec sluice_config sluice_group sluice_net)
