# The simulator's own parts are tested, too: a disk that never loses anything finds nothing.
sluice_test(sim_model_test LIBS sluice_sim_world
  SOURCES world_test.cc sim_io_test.cc process_test.cc network_test.cc disk_test.cc
          disk_fault_test.cc durability_test.cc scenario_test.cc shrink.cc
          acknowledgements_test.cc node_start_test.cc raise_test.cc take_back_test.cc)
target_compile_definitions(sim_model_test
  PRIVATE SLUICE_SCENARIOS="${CMAKE_CURRENT_SOURCE_DIR}/scenarios")

sluice_test(sim_cluster_test LIBS sluice_sim_world sluice_recovery
  SOURCES creation_test.cc leaders_test.cc placement_test.cc recovery_test.cc)
sluice_test(sim_admin_test LIBS sluice_sim_world sluice_admin SOURCES admin_test.cc)
sluice_test(sim_idle_test LIBS sluice_sim_world sluice_recovery sluice_session SOURCES idle_test.cc)
sluice_test(sim_demand_test LIBS sluice_sim_world SOURCES demand_test.cc)
sluice_test(sim_slow_disks_test LIBS sluice_sim_world SOURCES slow_disks_test.cc)
sluice_test(sim_membership_test LIBS sluice_sim_cloud SOURCES addresses_test.cc arrival_test.cc membership_test.cc)
sluice_test(sim_wal_test LIBS sluice_sim_world sluice_recovery sluice_session
  SOURCES offsets_owner_test.cc wal_test.cc)
sluice_test(sim_positions_test LIBS sluice_sim_world sluice_recovery sluice_session sluice_tools
  SOURCES positions_test.cc)
sluice_test(sim_archive_test LIBS sluice_sim_world sluice_session sluice_tools SOURCES archive_test.cc)
sluice_test(sim_tenures_test LIBS sluice_sim_world sluice_recovery sluice_session sluice_tools
  SOURCES tenures_test.cc)
sluice_test(sim_names_test LIBS sluice_sim_world sluice_recovery sluice_names SOURCES names_test.cc)
sluice_test(sim_feed_test LIBS sluice_sim_world sluice_session SOURCES feed_test.cc)
add_test(NAME sim.SixtyFourNodes
  COMMAND sim_cluster_test --gtest_also_run_disabled_tests --gtest_filter=PlacementLongTest.*)
