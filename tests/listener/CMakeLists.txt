sluice_test(listener_test THREADS
  LIBS sluice_engine sluice_client
  SOURCES batch_limit_test.cc claims_test.cc counts_test.cc local_read_test.cc reports_test.cc ../engine/nodes.cc)

if(NOT TARGET sluice_listeners_loop)
  return()
endif()

# tools/listeners/common, and the rules that hold at every port of a node.
sluice_test(listeners_common_test THREADS LIBS sluice_listeners_loop sluice_listeners_control SOURCES common_test.cc)
sluice_listener_tests(listener)
