sluice_test(serving_test THREADS LIBS sluice_serving
            SOURCES append_test.cc crowd_test.cc hold_test.cc local_clients_test.cc log_end_test.cc read_test.cc transfer_test.cc
                    name_requests_test.cc read_many_test.cc subscriptions_test.cc trim_test.cc owners_test.cc weakening_test.cc)
