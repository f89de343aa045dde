find_package(fmt REQUIRED)
sluice_test(raft_test LIBS sluice_raft
  SOURCES quorum_test.cc byte_ledger_test.cc log_view_test.cc progress_test.cc control_state_test.cc paper_test.cc
          durability_test.cc scenario_test.cc liveness_test.cc full_disk_test.cc log_start_test.cc lost_test.cc
          membership_test.cc read_index_test.cc commit_news_test.cc hole_test.cc rest_test.cc dormancy_test.cc succession_test.cc
          transfer_test.cc unproven_test.cc demand_test.cc slow_disk_test.cc)
sluice_test(raft_cluster_test OPTIMISED LIBS sluice_raft fmt::fmt
  SOURCES cluster_test.cc sim_cluster.cc sim_faults.cc sim_checks.cc sim_trace.cc traces/words.cc)
sluice_test(raft_allocation_test LIBS sluice_raft SOURCES allocation_test.cc)

# Texts that show newcomers what the nodes do, and are run against the code.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_executable(sluice_raft_trace traces/main.cc traces/talking_cluster.cc traces/words.cc)
target_link_libraries(sluice_raft_trace PRIVATE sluice_options sluice_raft fmt::fmt)
add_dependencies(sluice_tests sluice_raft_trace)
add_test(NAME raft.Traces
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/traces/check
                 $<TARGET_FILE:sluice_raft_trace>)
