add_library(sluice_tls STATIC base64.cc context.cc digest.cc expiry.cc openssl.cc pem.cc pem_lines.cc pem_warnings.cc
                              scram.cc session.cc spare_buffers.cc stream.cc trust.cc)
target_link_libraries(sluice_tls PUBLIC sluice_wire sluice_io OpenSSL::SSL)
