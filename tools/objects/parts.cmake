pkg_check_modules(CURL REQUIRED libcurl>=7.87)  # only its header: objects/http.cc loads it
pkg_check_modules(OBJECTS REQUIRED IMPORTED_TARGET expat libisal)
sluice_tools_part(sluice_tools objects
  objects/answers.cc objects/bucket.cc objects/cipher.cc objects/credentials.cc objects/directory.cc objects/encrypted.cc
  objects/file.cc objects/http.cc objects/probe.cc objects/s3_client.cc objects/settings.cc objects/signature.cc
  objects/store_options.cc objects/xml.cc)
target_include_directories(sluice_tools_objects SYSTEM PRIVATE ${CURL_INCLUDE_DIRS})
target_link_libraries(sluice_tools_objects PRIVATE PkgConfig::OBJECTS OpenSSL::Crypto)
target_link_libraries(sluice_tools PRIVATE PkgConfig::OBJECTS OpenSSL::Crypto ${CMAKE_DL_LIBS})
sluice_cold_code(sluice_tools_objects)  # Its libraries do the work on the bytes.
