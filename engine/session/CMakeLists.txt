sluice_flatbuffers(sluice_offsets_fbs offsets.fbs)
add_library(sluice_session STATIC
  callback_queue.cc consumer.cc core.cc data_path.cc runner.cc session.cc session_admin.cc threads.cc
  failures.cc fenced_writer.cc log_writer.cc outcomes.cc position.cc replay.cc slot.cc tenures.cc writer.cc
  commit_waits.cc follower.cc log_feed.cc watch.cc
  entry_ids.cc feed.cc history.cc log_tail.cc member.cc member_sharing.cc plan.cc roster.cc
  checkpoints.cc forgetter.cc deleted_logs.cc idle_names.cc ledger.cc ledger_format.cc offsets_log.cc)
target_link_libraries(sluice_session PUBLIC sluice_wire sluice_io sluice_admin Threads::Threads
                      PRIVATE sluice_offsets_fbs)
sluice_hot_code(sluice_session)
sluice_quick_code(sluice_session)
