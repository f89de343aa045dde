# Runs in cpack, once for each kind of package: the version, and all that depends on it.
# Releases share a number, so the time of the commit orders the packages: 0.2.0+20261225.130500.
execute_process(COMMAND ${CMAKE_COMMAND} -E env TZ=UTC git --git-dir ${CMAKE_CURRENT_LIST_DIR}/../../.git log -1
                        --date=format-local:%Y%m%d.%H%M%S "--format=%cd;%cD;%cn <%ce>"
                OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
if(NOT commit)  # sources without their history
  string(TIMESTAMP commit "%Y%m%d.%H%M%S;%a, %d %b %Y %H:%M:%S +0000;Sluice <sluice@example.org>" UTC)
endif()
list(POP_FRONT commit time CPACK_SLUICE_DATE committer)
if(NOT CPACK_PACKAGE_CONTACT)
  set(CPACK_PACKAGE_CONTACT "${committer}")
endif()
if(NOT CPACK_PACKAGE_VERSION MATCHES "[+~]")
  string(APPEND CPACK_PACKAGE_VERSION "+${time}")
endif()
set(CPACK_PACKAGE_FILE_NAME sluice-${CPACK_PACKAGE_VERSION}-linux-${CPACK_SLUICE_PROCESSOR})

set(same "(= ${CPACK_PACKAGE_VERSION})")
set(CPACK_DEBIAN_SERVER_PACKAGE_DEPENDS "sluice-tools ${same}, systemd | systemd-standalone-sysusers")
set(CPACK_DEBIAN_HEADERS_PACKAGE_DEPENDS
    "libfmt-dev, liblz4-dev, libssl-dev, liburing-dev, libxxhash-dev, libzstd-dev, pkgconf")
if(CPACK_COMPONENTS_ALL MATCHES "library")
  string(APPEND CPACK_DEBIAN_HEADERS_PACKAGE_DEPENDS ", libsluice0 ${same}")
endif()
set(CPACK_DEBIAN_BINDING_PACKAGE_DEPENDS "libsluice0 ${same}, python3:any")
# Packages that link the library get their dependency from this file.
set(shlibs ${CPACK_PACKAGE_DIRECTORY}/_CPack_Packages/shlibs)
file(WRITE ${shlibs} "libsluice 0 libsluice0 (>= ${CPACK_PACKAGE_VERSION})\n")
set(CPACK_DEBIAN_SHARED_PACKAGE_CONTROL_EXTRA ${shlibs} ${CMAKE_CURRENT_LIST_DIR}/debian/triggers)
