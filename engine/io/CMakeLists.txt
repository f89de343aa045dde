add_library(sluice_io STATIC buffer.cc dialer.cc fork_guard.cc make_io.cc name_lookup.cc timer_heap.cc
                             gathering.cc helper_thread.cc quick_ack.cc system_pages.cc
                             system_io.cc system_sockets.cc system_startup.cc system_traits.cc
                             uring_files.cc uring_io.cc uring_ring.cc uring_sockets.cc
                             epoll_files.cc epoll_io.cc epoll_sockets.cc file_threads.cc)
target_link_libraries(sluice_io PUBLIC sluice_wire PkgConfig::URING)
