# What other projects use: the headers <sluice/...>, and the targets sluice::engine (a node in the process)
# and sluice::client (the client library). After installation: find_package(sluice) or pkg-config.
set(SLUICE_PUBLIC_HEADERS
  engine/engine.h engine/local/local_client.h engine/config.h engine/notice.h
  engine/client/client.h engine/client/cursor.h engine/client/outcome.h engine/client/producer.h
  engine/client/future.h engine/session/consumer.h engine/client/error.h engine/session/session.h
  engine/c/sluice.h engine/local/group_view.h engine/local/shard_io.h
  engine/listener/caller.h engine/listener/listener_connection.h engine/listener/listener_host.h
  engine/io/io.h engine/io/make_io.h engine/io/uring_io.h
  engine/replica/log_entry.h engine/replica/replica.h engine/replica/state_machine.h
  engine/replica/subscription.h engine/simulator/states/simulate.h
  engine/compaction/compaction.h engine/compaction/compactor.h
  engine/metrics.h wire/figures.h wire/access.h wire/check.h wire/ids.h wire/listener_report.h
  wire/feature_set.h wire/group_report.h wire/idempotent.h wire/result.h wire/retention.h wire/settings.h
  wire/acl.h wire/standby.h wire/group_options.h wire/group_config.h engine/session/log_feed.h engine/session/log_writer.h)

# Copies with public names in their #include lines: engine/client/client.h is <sluice/client.h>.
set(public_directory ${PROJECT_BINARY_DIR}/public)
foreach(header ${SLUICE_PUBLIC_HEADERS})
  get_filename_component(name ${header} NAME)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/${header})
  file(READ ${PROJECT_SOURCE_DIR}/${header} text)
  string(REGEX REPLACE "#include \"[a-z/_]*/([a-z_]+[.]h)\"" "#include <sluice/\\1>" text "${text}")
  file(CONFIGURE OUTPUT ${public_directory}/sluice/${name} CONTENT "${text}" @ONLY)
  if(NOT name MATCHES "^(sluice|simulate)[.]h$")  # for engine/c/symbols.map
    string(REGEX REPLACE "//[^\n]*|[ \n]" "" code "${text}")
    string(SHA1 headers_hash "${headers_hash}${code}")
  endif()
endforeach()

add_library(sluice_public INTERFACE)
target_compile_features(sluice_public INTERFACE cxx_std_23)
target_include_directories(sluice_public SYSTEM INTERFACE ${public_directory})
foreach(library engine client)
  # The warnings and include directories of Sluice stay inside.
  add_library(sluice_public_${library} INTERFACE)
  target_link_libraries(sluice_public_${library} INTERFACE sluice_public $<LINK_ONLY:sluice_${library}>
                                                           $<LINK_ONLY:sluice_session>)
  add_library(sluice::${library} ALIAS sluice_public_${library})
endforeach()
target_link_libraries(sluice_public_engine INTERFACE $<LINK_ONLY:sluice_c>)

# One archive, so that the inner libraries have no names outside.
set(libraries wire segments raft catalogue placement planner io codec tls storage directories access group net replication serving
    upkeep shard client admin names local listener state replica compaction config engine join bootstrap session c)
list(TRANSFORM libraries PREPEND sluice_)
get_property(in_core GLOBAL PROPERTY SLUICE_CORE_LIBRARIES)
list(REMOVE_ITEM libraries ${in_core})
list(TRANSFORM libraries REPLACE ".+" "$<TARGET_OBJECTS:\\0>" OUTPUT_VARIABLE objects)

if(NOT PROJECT_IS_TOP_LEVEL)
  include(cmake/shared.cmake)
  return()
endif()

add_library(sluice_archive STATIC ${objects})
if(TARGET sluice_core)
  target_link_libraries(sluice_archive PRIVATE sluice_core)
endif()
set_target_properties(sluice_archive PROPERTIES OUTPUT_NAME sluice LINKER_LANGUAGE CXX)

include(GNUInstallDirs)
include(cmake/shared.cmake)
include(CMakePackageConfigHelpers)
set(package_directory ${CMAKE_INSTALL_LIBDIR}/cmake/sluice)
configure_package_config_file(cmake/sluiceConfig.cmake.in ${PROJECT_BINARY_DIR}/sluiceConfig.cmake
  INSTALL_DESTINATION ${package_directory}
  PATH_VARS CMAKE_INSTALL_INCLUDEDIR CMAKE_INSTALL_LIBDIR)
# What was built on an older version builds on this one (CHANGELOG.md).
write_basic_package_version_file(${PROJECT_BINARY_DIR}/sluiceConfigVersion.cmake
                                 COMPATIBILITY SameMajorVersion)
# From where the file lies, so that it is right under every `cmake --install --prefix`.
set(pc_directory ${CMAKE_INSTALL_FULL_LIBDIR}/pkgconfig)
file(RELATIVE_PATH pc_to_prefix ${pc_directory} ${CMAKE_INSTALL_PREFIX})
string(REGEX REPLACE "/$" "" pc_to_prefix "${pc_to_prefix}")
file(RELATIVE_PATH pc_to_headers ${pc_directory} ${CMAKE_INSTALL_FULL_INCLUDEDIR})
configure_file(cmake/sluice.pc.in ${PROJECT_BINARY_DIR}/sluice.pc @ONLY)
configure_file(cmake/sluice-shared.pc.in ${PROJECT_BINARY_DIR}/sluice-shared.pc @ONLY)

sluice_install(sluice_archive ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR})
install(DIRECTORY ${public_directory}/sluice DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(FILES ${PROJECT_BINARY_DIR}/sluiceConfig.cmake ${PROJECT_BINARY_DIR}/sluiceConfigVersion.cmake
        DESTINATION ${package_directory})
install(FILES ${PROJECT_BINARY_DIR}/sluice.pc ${PROJECT_BINARY_DIR}/sluice-shared.pc
        DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
# pkg-config leaves out the directories of the compiler only if their names stand there. Meson and others
# pass them on as -isystem, and -isystem /usr/include hides stdlib.h from <cstdlib>.
if(NOT IS_ABSOLUTE "${CMAKE_INSTALL_LIBDIR}" AND NOT IS_ABSOLUTE "${CMAKE_INSTALL_INCLUDEDIR}")
  install(CODE "
    if(CMAKE_INSTALL_PREFIX STREQUAL \"/usr\")
      foreach(name sluice sluice-shared)
        set(file \"\$ENV{DESTDIR}/usr/${CMAKE_INSTALL_LIBDIR}/pkgconfig/\${name}.pc\")
        file(READ \"\${file}\" text)
        string(REGEX REPLACE \"prefix=[^\n]*\nlibdir=[^\n]*\nincludedir=[^\n]*\"
          \"prefix=/usr\nlibdir=/usr/${CMAKE_INSTALL_LIBDIR}\nincludedir=/usr/${CMAKE_INSTALL_INCLUDEDIR}\"
          text \"\${text}\")
        file(WRITE \"\${file}\" \"\${text}\")
      endforeach()
    endif()")
endif()
foreach(program sluice sluice-postgres sluice-etcd sluice-redis)
  if(TARGET ${program})
    sluice_install(${program} RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT programs)
  endif()
endforeach()
include(cmake/manual.cmake)
