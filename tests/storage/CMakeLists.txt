sluice_test(storage_test THREADS LIBS sluice_group sluice_directories
            SOURCES identity_test.cc identity_version_3_test.cc read_window_test.cc segment_files_test.cc
                    segment_preparer_test.cc segment_sync_test.cc stall_watch_test.cc tail_test.cc
                    group_commit_test.cc last_writes_test.cc write_depth_test.cc write_load_test.cc
                    ballast_test.cc segment_wait_test.cc write_time_test.cc flush_time_test.cc zero_fill_test.cc
                    disk_scheduler_test.cc write_policy_test.cc file_releaser_test.cc directories_test.cc)
