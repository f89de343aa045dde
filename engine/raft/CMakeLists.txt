add_library(sluice_raft STATIC
  raft.cc election.cc leader.cc follower.cc membership.cc transfer.cc read_index.cc rest.cc dormancy.cc
  log_view.cc progress.cc quorum.cc backlog.cc succession.cc byte_ledger.cc invariants.cc eligibility.cc durability.cc)
target_link_libraries(sluice_raft PUBLIC sluice_options)
