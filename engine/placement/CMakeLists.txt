add_library(sluice_placement STATIC arrival.cc copies.cc log_survey.cc machines.cc membership.cc wishes.cc)
target_link_libraries(sluice_placement PUBLIC sluice_catalogue)

add_library(sluice_planner STATIC crowding.cc freed_space.cc full_nodes.cc move.cc planner.cc round.cc
  round_balance.cc standing.cc tolerance.cc)
target_link_libraries(sluice_planner PUBLIC sluice_wire)
