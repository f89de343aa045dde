foreach(folder raft catalogue placement io codec tls storage access group net replication serving state upkeep shard replica compaction client admin names local listener)
  add_subdirectory(${folder})
endforeach()

add_library(sluice_config STATIC config.cc metrics.cc notice.cc node/cgroup.cc node/filesystems.cc node/resources.cc)
target_link_libraries(sluice_config PUBLIC sluice_wire PRIVATE fmt::fmt)
add_library(sluice_engine STATIC engine.cc node/gather_figures.cc node/io_choice.cc node/notice_thread.cc
                                 floor_reader.cc own_session.cc)
target_compile_definitions(sluice_engine PRIVATE SLUICE_VERSION="${PROJECT_VERSION}")
target_link_libraries(sluice_engine PUBLIC sluice_config sluice_listener sluice_local sluice_compaction Threads::Threads
                      PRIVATE sluice_session)
add_subdirectory(bootstrap)
add_subdirectory(join)
add_subdirectory(recovery)
add_subdirectory(session)
add_subdirectory(c)

sluice_hot_code(sluice_raft sluice_io sluice_codec sluice_tls sluice_storage sluice_group sluice_net sluice_replication
                sluice_serving sluice_shard sluice_client sluice_local)
sluice_quick_code(sluice_engine sluice_names sluice_planner sluice_compaction)
sluice_cold_code(sluice_bootstrap sluice_config sluice_directories sluice_join)
