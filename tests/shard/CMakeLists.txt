sluice_test(shard_test THREADS LIBS sluice_shard
            SOURCES cleaner_test.cc cluster_clock_test.cc founding_test.cc hello_rules_test.cc leadership_test.cc member_changes_test.cc
                    release_test.cc reporter_test.cc rota_test.cc slow_disk_test.cc certificate_watch_test.cc admission_test.cc
                    tick_pace_test.cc disk_pace_test.cc)
