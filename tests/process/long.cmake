# Tests that need the packages of `tools/install-deps long`, or the program of a release. `tests/run --long` runs them.
sluice_long(filesystems TESTS process.FullDiskTest.test_s36_where_files_are_copied_on_write
            process.FullDiskTest.test_a_disk_with_large_sectors_works_and_the_node_says_that_it_is_slower
            process.FullDiskTest.test_s36_it_does_so_on_xfs
            process.FullDiskTest.test_s36_it_does_so_on_btrfs
            process.FullDiskTest.test_s36_a_node_runs_starts_and_trims_on_a_btrfs_that_another_program_fills
            process.FullDiskTest.test_s36_also_if_the_space_for_metadata_is_apart
            process.FullDiskTest.test_s36_also_with_a_weak_fsync_policy
            # These need no package. They vary the full disks of the suite.
            process.FullDiskTest.test_s36_it_does_so_on_a_follower_with_a_reserve_of_three
            process.FullDiskTest.test_s36_a_trim_in_one_thread_makes_room_for_another
            process.FullDiskTest.test_s36_it_does_so_on_three_nodes
            process.FullDiskTest.test_s36_likewise_on_a_filesystem_in_memory
            process.FullDiskTest.test_s36_where_every_disk_is_full_service_resumes_with_the_room
            process.FullDiskTest.test_s36_restarts_on_full_disks_leave_room_for_a_trim
            process.FullDiskTest.test_s36_it_does_so_after_a_restart_of_the_leader
            process.FullDiskTest.test_s36_a_trim_commits_through_a_follower_without_room_for_what_is_before_it)
sluice_long(patroni TESTS process.PatroniTest.test_the_leader_is_lost_under_load
            process.PatroniTest.test_the_leader_keeps_its_lock_while_nodes_of_sluice_are_lost
            process.PatroniTest.test_a_standby_that_lags_takes_over_with_all_commits
            process.PatroniTest.test_commits_wait_whatever_patroni_configures_and_however_often_it_promotes
            process.PatroniTest.test_a_former_leader_keeps_no_wal_for_the_receiver)

sluice_long(conditions TESTS
  process.NodeConditionTest.test_a_node_cannot_start_and_is_refused_without_its_directory
  process.NodeConditionTest.test_a_new_cluster_lacks_a_node
  process.NodeConditionTest.test_two_followers_do_not_reach_each_other
  process.NodeConditionTest.test_a_thread_hangs
  process.ReadinessLongTest.test_a_node_with_a_hung_disk_turns_unready_and_a_new_node_takes_its_place
  process.NodeConditionTest.test_a_follower_lags
  process.NodeConditionTest.test_a_clock_is_wrong
  process.NodeConditionTest.test_clients_take_all_connection_slots
  process.NodeConditionTest.test_a_node_has_no_descriptors
  process.NodeConditionTest.test_a_node_has_no_room_for_the_groups
  process.DiskConditionTest.test_a_disk_hangs
  process.DiskConditionTest.test_the_only_disk_hangs
  process.DiskConditionTest.test_a_disk_is_slow
  process.DiskConditionTest.test_a_cluster_is_founded_on_slow_disks
  process.DiskConditionTest.test_all_disks_are_slow
  process.DiskConditionTest.test_disks_fill
  process.DamageConditionTest.test_an_entry_is_damaged_on_more_and_more_nodes
  process.DamageConditionTest.test_health_advises_no_trim_of_entries_that_another_node_may_have
  process.DamageConditionTest.test_a_node_has_cut_its_log
  process.DamageConditionTest.test_nodes_lose_power
  process.DamageConditionTest.test_a_node_has_other_committed_entries
  process.BackupRunsTest.test_follow_outlasts_an_outage_and_its_metrics_show_it
  process.BackupRunsTest.test_the_runs_of_a_large_backup_verify_its_parts_in_turn
  process.CertificateConditionTest.test_the_audit_log_cannot_be_written
  process.CertificateConditionTest.test_a_node_with_an_expired_certificate_gives_its_idle_logs_away
  process.CertificateConditionTest.test_nodes_whose_certificates_expire_together_keep_their_groups)

set(long_archive ${tests_of_test_archive} ${tests_of_test_archived_history})
list(FILTER long_archive INCLUDE REGEX "LongTest")
sluice_long(archive TESTS ${long_archive} process.ArchiveConditionTest.test_the_store_of_the_archive_is_down)

# It needs `tools/install-deps s3`.
sluice_long(s3 TESTS ${tests_of_test_backup_s3})

# The longest loads.
sluice_long(soak TESTS
  process.SoakTest.test_the_restored_and_the_copied_cluster_equal_the_first
  process.SpaceTest.test_an_old_log_and_quiet_groups_beside_busy_ones
  process.SpaceTest.test_the_same_groups_take_less_where_space_is_short
  process.SpaceTest.test_one_entry_of_a_quiet_group_does_not_hold_the_segments_of_a_busy_one
  process.FullDiskTest.test_s36_whichever_disks_are_full_a_trim_alone_brings_service_back)
set(large process.LargeLogTest.test_a_start_with_damage_in_ten_gigabytes_reads_little_and_loses_nothing)
sluice_long(soak TESTS ${large})
set_property(TEST ${large} PROPERTY TIMEOUT 900)

# Loads that take all of the processor, or wait for half a minute.
sluice_long(loads TESTS
  process.BenchTest.test_the_embedded_cluster_measures_and_verifies
  process.BenchScaleTest.test_idle_connections_take_slots_of_a_given_cluster
  process.BenchScaleTest.test_it_counts_new_and_recycled_segment_files
  process.TuneTest.test_a_target_out_of_reach_is_a_failure_with_the_closest_result
  process.TuneTest.test_an_interrupt_ends_it_with_what_it_has
  process.OperatingPageTest.test_measurements
  process.KillTest.test_follower
  process.KillTest.test_leader
  process.MemoryTest.test_a_follower_that_stands_still
  process.StrangerTest.test_ten_thousand_that_never_log_in_take_little_memory_and_no_place
  process.LostClientsTest.test_s60_clients_that_vanished_give_their_places_back_and_idle_ones_keep_them)

# Faults and mistakes around PostgreSQL. The suite keeps the main paths, test_postgres.py.
sluice_long(postgres-faults TESTS ${tests_of_test_postgres_faults} ${tests_of_test_postgres_connection})
sluice_long(postgres-restores TESTS ${tests_of_test_postgres_archive} ${tests_of_test_postgres_check}
            ${tests_of_test_postgres_restore})

# PostgreSQL, Prometheus and Chromium take most of their time.
sluice_long(heavy TESTS
  process.LossTest.test_servers_die_and_no_commit_is_missing
  process.tls.test_postgres.ContentTest.test_a_restored_server_has_equal_content
  process.CheckTest.test_a_gap_asks_for_a_new_backup
  process.CheckTest.test_expired_backups_and_their_log_go
  process.CopyTest.test_a_copy_of_an_earlier_time_leaves_the_server_alone
  process.CopyTest.test_tablespaces_and_a_directory_for_the_backup
  process.MonitorTest.test_prometheus_takes_the_metrics_the_rules_and_the_dashboard
  process.MonitorTest.test_the_page_follows_the_cluster)

# Slow, and wanted whenever CI has time.
sluice_long(heavy TESTS
  process.LifetimeTest.test_short_course
  process.KillTest.test_during_rollover_and_recycling_of_segments
  process.ModeTest.test_open_to_secure_to_open_under_load_and_kills
  process.ThreadsTest.test_each_node_changes_its_number_under_load
  process.TakeOverTest.test_a_standby_takes_what_it_lacks_and_is_promoted)

# Slow cases of subjects whose main paths are in the suite.
sluice_long(variants TESTS
  process.BurstTest.test_a_thousand_clients_are_answered_with_tls
  process.DigestTest.test_a_flipped_bit_in_a_span_is_repaired
  process.DigestTest.test_a_node_that_cuts_its_log_keeps_the_digests_before_the_cut
  process.DigestTest.test_a_running_node_reads_on_when_its_index_is_deleted
  process.FullDiskTest.test_s36_a_trim_makes_room_on_a_follower_that_alone_is_full
  process.FullDiskTest.test_s36_nor_does_the_start_after_a_kill
  process.LeadershipTest.test_leaders_spread_over_the_nodes_again
  process.LeadershipTest.test_sigterm_of_the_leader_costs_no_election_time_out
  process.MemoryTest.test_s43_a_client_that_never_reads_its_replies
  process.StallTest.test_creations_are_slow
  process.StallTest.test_directory_syncs_are_slow
  process.StallTest.test_no_disk_is_slow_if_all_are_alike
  process.PauseTest.test_a_follower_that_was_away_catches_up_while_appends_go_on
  process.TakeOverTest.test_a_server_that_lacks_commits_is_refused)

# Another seed in each run. lifetime/run_seeds.py runs a range of them.
set(each_step_once process.LifetimeTest.test_each_step_once_with_etcd process.LifetimeTest.test_each_step_once_with_redis)
sluice_long(lifetime TESTS ${each_step_once} process.LifetimeTest.test_drawn_steps)
set_property(TEST ${each_step_once} PROPERTY TIMEOUT 600)  # they grow with each feature

set(long_placement ${tests_of_test_placement} ${tests_of_test_placed_disasters} ${tests_of_test_tolerance})
list(FILTER long_placement INCLUDE REGEX "LongTest")
sluice_long(conditions TESTS ${long_placement})

# Each combination of kept, lost and old volumes.
set(volume_tables ${tests_of_test_admission})
list(FILTER volume_tables INCLUDE REGEX "test_table_")
sluice_long(volumes TESTS ${volume_tables} process.AdmissionConditionTest.test_an_old_copy_takes_part_before_its_witness_returns
            process.AdmissionConditionTest.test_a_node_of_an_earlier_cluster_is_left_over
            process.AdmissionConditionTest.test_a_strict_start_lacks_a_node)
sluice_long(loads TESTS process.ManyGroupsLongTest.test_a_copy_follows_logs_that_rest
            process.ManyGroupsLongTest.test_a_thread_has_more_groups_than_one_envelope
            process.ManyGroupsLongTest.test_a_client_without_pages_gets_no_part_of_the_list)
