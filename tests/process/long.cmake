# Tests that need the packages of `tools/install-deps long`, or the program of a release. `tests/run --long` runs them.
sluice_long(filesystems TESTS process.FullDiskTest.test_s36_where_files_are_copied_on_write
            process.FullDiskTest.test_a_disk_with_large_sectors_works_and_the_node_says_that_it_is_slower)
sluice_long(patroni TESTS process.PatroniTest.test_the_leader_is_lost_under_load
            process.PatroniTest.test_a_former_leader_keeps_no_wal_for_the_receiver)

# ../compatibility/CMakeLists.txt has the fixture.
set(upgrade process.OldStoreTest.test_s105_one_node_after_the_other_is_upgraded)
sluice_long(0.1.0 TESTS ${upgrade})
set_property(TEST ${upgrade} PROPERTY FIXTURES_REQUIRED release_0.1.0)
set_property(TEST ${upgrade} APPEND PROPERTY ENVIRONMENT
             SLUICE_OLD_BIN=${PROJECT_BINARY_DIR}/tests/compatibility/releases/0.1.0/sluice)
