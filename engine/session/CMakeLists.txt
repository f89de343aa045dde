sluice_flatbuffers(sluice_offsets_fbs offsets.fbs)
add_library(sluice_session STATIC
  callback_queue.cc calls.cc checkpoints.cc consumer.cc core.cc feed.cc ledger.cc ledger_format.cc log_tail.cc
  member.cc member_sharing.cc offsets_log.cc runner.cc session.cc threads.cc writer.cc)
target_sources(sluice_session PRIVATE admin.cc member_seek.cc session_admin.cc)
target_sources(sluice_session PRIVATE default_offsets.cc entry_ids.cc forgetter.cc history.cc idle_names.cc)
target_sources(sluice_session PRIVATE admin_options.cc fenced_writer.cc log_writer.cc name_calls.cc replay.cc reserved_epoch.cc)
target_link_libraries(sluice_session PUBLIC sluice_wire sluice_io Threads::Threads PRIVATE sluice_offsets_fbs
                      sluice_admin)
sluice_quick_code(sluice_session)
