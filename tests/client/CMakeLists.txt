sluice_test(client_test LIBS sluice_client
  SOURCES allocations.cc fake_io.cc fake_node.cc model_cluster.cc
          append_test.cc chaos_test.cc cluster_test.cc compression_test.cc cursor_test.cc exception_test.cc floor_test.cc members_test.cc gap_test.cc lane_phase_test.cc lifetime_test.cc order_test.cc producer_test.cc
          outcome_test.cc read_test.cc removed_test.cc request_test.cc resource_test.cc rest_test.cc send_pace_test.cc
          silence_test.cc split_test.cc writer_test.cc)
