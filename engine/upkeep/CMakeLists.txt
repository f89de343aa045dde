add_library(sluice_upkeep STATIC
  batch_source.cc chain_check.cc cleaner.cc cluster_clock.cc context.cc digest_keeper.cc expiry.cc file_queue.cc
  index_keeper.cc index_reader.cc rejoin.cc repairer.cc scrubber.cc segment_check.cc span_reader.cc unfolder.cc upkeep.cc
  peer_copy.cc run_finder.cc hold_limit.cc evictor.cc history_expiry.cc)
target_link_libraries(sluice_upkeep PUBLIC sluice_config sluice_replication)
