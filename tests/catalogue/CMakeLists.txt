sluice_test(catalogue_test LIBS sluice_catalogue sluice_placement sluice_raft sluice_planner
  SOURCES arrival_test.cc catalogue_test.cc configure_test.cc creations_test.cc membership_test.cc names_test.cc next_step_test.cc placement_rules_test.cc planner_test.cc standbys_test.cc tolerance_test.cc)
