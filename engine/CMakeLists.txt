foreach(folder raft catalogue io tls storage group net replication serving state shard replica client local)
  add_subdirectory(${folder})
endforeach()

add_library(sluice_config STATIC config.cc metrics.cc notice.cc resources.cc)
target_link_libraries(sluice_config PUBLIC sluice_wire PRIVATE fmt::fmt)
add_library(sluice_engine STATIC engine.cc io_choice.cc notice_thread.cc)
set_source_files_properties(engine.cc PROPERTIES COMPILE_DEFINITIONS SLUICE_VERSION="${PROJECT_VERSION}")
target_link_libraries(sluice_engine PUBLIC sluice_config sluice_local sluice_replica Threads::Threads)
