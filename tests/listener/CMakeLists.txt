sluice_test(listener_test
  LIBS sluice_engine sluice_client
  SOURCES batch_limit_test.cc claims_test.cc local_read_test.cc ../engine/nodes.cc)
