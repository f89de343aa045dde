add_library(sluice_client STATIC
  append_batch.cc append_queue.cc append_sender.cc append_silence.cc batch_rests.cc buffer_pool.cc
  client.cc connection.cc copies.cc snapshots.cc cursor.cc lane.cc login.cc error.cc outcome.cc
  producer.cc repack.cc request_access.cc request_follow.cc request_replies.cc
  request_tenure.cc requests.cc router.cc send_buffer.cc statuses.cc)
target_link_libraries(sluice_client PUBLIC sluice_wire sluice_io sluice_codec sluice_tls)
