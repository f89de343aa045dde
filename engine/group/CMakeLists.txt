add_library(sluice_group STATIC groups.cc data_end.cc producer_table.cc producer_snapshot.cc
                                recover.cc remembered.cc retention.cc rewrite.cc successor.cc trim.cc
                                activity.cc deleted_groups.cc forget.cc state_rules.cc producer_checkpoint.cc recovered_group.cc
                                stream_writer.cc take_back.cc other_voter.cc claims.cc reserve_use.cc
                                tenure.cc stored_copies.cc whereabouts.cc wish.cc data_counts.cc compaction_rules.cc holds.cc
                                cluster_demand.cc writer_rules.cc owner.cc owner_rules.cc tally.cc archive_link.cc archived.cc)
target_link_libraries(sluice_group PUBLIC sluice_catalogue sluice_placement sluice_raft sluice_storage)
