sluice_test(net_test THREADS LIBS sluice_net sluice_tls fmt::fmt
            SOURCES connection_test.cc send_queue_test.cc tls_stream_test.cc
                    ${PROJECT_SOURCE_DIR}/tools/certificates/authority.cc)
