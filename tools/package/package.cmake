# What `cpack` makes: DEBs and one TGZ (README.md). version.cmake and finish.cmake run inside cpack.
set(here ${CMAKE_CURRENT_LIST_DIR})
install(FILES ${here}/sluice.service DESTINATION lib/systemd/system COMPONENT service EXCLUDE_FROM_ALL)
install(FILES ${here}/sysusers.conf RENAME sluice.conf DESTINATION lib/sysusers.d COMPONENT service EXCLUDE_FROM_ALL)
install(FILES tools/monitor/alerts.yml tools/monitor/dashboard.json DESTINATION ${CMAKE_INSTALL_DATADIR}/sluice
        COMPONENT service EXCLUDE_FROM_ALL)
install(DIRECTORY tools/helm DESTINATION ${CMAKE_INSTALL_DATADIR}/sluice COMPONENT service EXCLUDE_FROM_ALL)

# Each installation prepares the pages in a folder of its own, because tests install one build at the same time.
set(pages "${PROJECT_BINARY_DIR}/pages-\${pages_id}")
install(CODE "string(RANDOM pages_id)\ninclude(\"${here}/pages.cmake\")\ncopy_pages(\"${pages}\")" COMPONENT manual)
install(DIRECTORY ${pages}/ DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT manual)
install(CODE "file(REMOVE_RECURSE \"${pages}\")" COMPONENT manual)

# sluice_unit(<command> <description> [<line>...]): sluice-<command>.service is sluice.service with another command,
# directories of its own, and further lines.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${here}/sluice.service)
function(sluice_unit command description)
  if(command STREQUAL kafka)  # a command of `sluice` itself
    set(page sluice-kafka)
  elseif(TARGET sluice-${command})
    set(page sluice-${command}-serve)
  else()
    return()
  endif()
  file(READ ${here}/sluice.service unit)
  list(JOIN ARGN "\n" lines)
  string(REGEX REPLACE "\nDescription=[^\n]*" "\nDescription=${description}" unit "${unit}")
  string(REPLACE "sluice-serve(1)" "${page}(1)" unit "${unit}")
  string(REPLACE "serve --config /etc/sluice/sluice.toml" "${command} --config /etc/sluice/${command}.toml" unit "${unit}")
  string(REGEX REPLACE "(Directory=|/var/lib/|/var/log/)sluice" "\\1sluice-${command}" unit "${unit}")
  if(lines)
    string(REPLACE "\nRestart=" "\n${lines}\nRestart=" unit "${unit}")
  endif()
  file(GENERATE OUTPUT ${PROJECT_BINARY_DIR}/sluice-${command}.service CONTENT "${unit}")
  install(FILES ${PROJECT_BINARY_DIR}/sluice-${command}.service DESTINATION lib/systemd/system COMPONENT service
          EXCLUDE_FROM_ALL)
endfunction()
sluice_unit(kafka "Sluice for Kafka's clients")
sluice_unit(etcd "Sluice with etcd's API")
sluice_unit(redis "Sluice with Redis"
            "# The node stops its Redis itself, and replaces one that the kernel kills." KillMode=mixed OOMPolicy=continue)

set(CPACK_GENERATOR DEB TGZ)
set(CPACK_VERBATIM_VARIABLES ON)
set(CPACK_STRIP_FILES ON)
set(CPACK_PACKAGE_DIRECTORY ${PROJECT_BINARY_DIR}/packages)
set(CPACK_PROJECT_CONFIG_FILE ${here}/version.cmake)
set(CPACK_PRE_BUILD_SCRIPTS ${here}/finish.cmake)
set(CPACK_SLUICE_PROCESSOR ${CMAKE_SYSTEM_PROCESSOR})
set(CPACK_SLUICE_TRIPLET ${CMAKE_LIBRARY_ARCHITECTURE})
set(CPACK_SLUICE_LIBDIR ${CMAKE_INSTALL_LIBDIR})
set(CPACK_SLUICE_DOCDIR ${CMAKE_INSTALL_DOCDIR})
# Distributions have older ones than the compiler.
foreach(library libstdc++.so.6 libgcc_s.so.1)
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=${library} OUTPUT_VARIABLE path OUTPUT_STRIP_TRAILING_WHITESPACE)
  list(APPEND CPACK_SLUICE_RUNTIME ${path})
endforeach()
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "replicated log engine")

# sluice_deb(<group> <package> <section> <content> <component>...)
macro(sluice_deb group package section content)
  string(TOUPPER ${group} upper)
  set(CPACK_DEBIAN_${upper}_PACKAGE_NAME ${package})
  set(CPACK_DEBIAN_${upper}_PACKAGE_SECTION ${section})
  set(CPACK_DEBIAN_${upper}_DESCRIPTION "Sluice keeps ordered logs on several machines. An append is acknowledged
when a majority of them has it on disk.

This package has ${content}.")
  foreach(component ${ARGN})
    string(TOUPPER ${component} upper)
    set(CPACK_COMPONENT_${upper}_GROUP ${group})
  endforeach()
endmacro()

sluice_deb(tools sluice-tools database "the programs, their manuals and completions" programs manual)
sluice_deb(server sluice-server database "the systemd services and their user" service)
sluice_deb(shared libsluice0 libs "the shared library" library)
sluice_deb(headers libsluice-dev libdevel "the headers and the static library" dev Unspecified)
sluice_deb(binding python3-sluice python "the client for Python" python)

# Debian's package of this name limits the rate of a pipe, and also has /usr/bin/sluice.
set(CPACK_DEBIAN_TOOLS_PACKAGE_CONFLICTS sluice)
# The program loads libcurl when it needs it.
set(CPACK_DEBIAN_TOOLS_PACKAGE_DEPENDS "libcurl4 (>= 7.87), ca-certificates")
# Not Recommends: Debian would start a Redis of its own, on the port of `sluice redis`.
set(CPACK_DEBIAN_TOOLS_PACKAGE_SUGGESTS "etcd-client, kcat, redis-server | valkey-server")
set(CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA ${here}/debian/postinst ${here}/debian/prerm ${here}/debian/postrm)
set(CPACK_DEBIAN_SERVER_PACKAGE_ARCHITECTURE all)
set(CPACK_DEBIAN_BINDING_PACKAGE_ARCHITECTURE all)
set(CPACK_DEBIAN_HEADERS_PACKAGE_SUGGESTS libboost-context-dev)  # for sluice::simulator
include(CPack)
