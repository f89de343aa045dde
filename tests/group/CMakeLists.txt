sluice_test(group_test THREADS LIBS sluice_group
            SOURCES data_end_test.cc deleted_groups_test.cc dirty_groups_test.cc groups_test.cc producer_checkpoint_test.cc
                    producer_table_test.cc writers_test.cc recover_test.cc remembered_test.cc retention_test.cc successor_test.cc
                    data_counts_test.cc idempotent_test.cc record_runs_test.cc reserve_use_test.cc tick_wheel_test.cc)
