# Runs in cpack, between the installation into its directory and the packing.
cmake_policy(VERSION 3.25)

function(run)
  execute_process(COMMAND ${ARGN} COMMAND_ERROR_IS_FATAL ANY)
endfunction()

# Adds what Debian's policy wants of each package.
function(finish_deb usr package)
  set(doc ${usr}/share/doc/${package})
  if(package STREQUAL "sluice-tools")  # the folder of the manual must have the package's name
    file(RENAME ${usr}/${CPACK_SLUICE_DOCDIR} ${doc})
  endif()
  file(COPY ${CMAKE_CURRENT_LIST_DIR}/debian/copyright DESTINATION ${doc})
  file(COPY_FILE ${CMAKE_CURRENT_LIST_DIR}/../../CHANGELOG.md ${doc}/NEWS)
  file(WRITE ${doc}/changelog "${package} (${CPACK_PACKAGE_VERSION}) unstable; urgency=medium\n\n"
             "  * NEWS.gz lists the changes.\n\n -- ${CPACK_PACKAGE_CONTACT}  ${CPACK_SLUICE_DATE}\n")
  file(GLOB pages ${usr}/share/man/man1/*.1)
  run(gzip -9n ${doc}/changelog ${doc}/NEWS ${pages})
  if(package STREQUAL "libsluice0")
    file(WRITE ${usr}/share/lintian/overrides/${package}
         "# cpack adds these calls for each library in /usr/lib.\n${package}: maintscript-calls-ldconfig\n")
  endif()
  if(EXISTS ${usr}/share/zsh)  # Debian's zsh has site-functions only below /usr/local
    file(RENAME ${usr}/share/zsh/site-functions ${usr}/share/zsh/vendor-completions)
  endif()
  if(EXISTS ${usr}/lib/pkgconfig AND CPACK_SLUICE_TRIPLET)
    file(GLOB files ${usr}/lib/pkgconfig/*.pc)
    run(sed -i "s|{pcfiledir}|&/..|" ${files})  # they move one level down
    file(MAKE_DIRECTORY ${usr}/lib/${CPACK_SLUICE_TRIPLET})
    file(RENAME ${usr}/lib/pkgconfig ${usr}/lib/${CPACK_SLUICE_TRIPLET}/pkgconfig)
  endif()
  file(GLOB binaries ${usr}/bin/* ${usr}/${CPACK_SLUICE_LIBDIR}/*.a ${usr}/${CPACK_SLUICE_LIBDIR}/*.so.*.*)
  if(binaries)
    run(strip --strip-debug --remove-section=.comment ${binaries})
  endif()
endfunction()

# Copies the licence of a library, if Debian installed it.
function(copy_licence library directory)
  cmake_path(GET library FILENAME name)
  execute_process(COMMAND dpkg-query --search "*/${name}" OUTPUT_VARIABLE owner ERROR_QUIET)
  string(REGEX MATCH "^[^:]+" owner "${owner}")
  if(EXISTS /usr/share/doc/${owner}/copyright)
    file(COPY /usr/share/doc/${owner}/copyright DESTINATION ${directory}/${owner})
  endif()
endfunction()

# Brings the libraries that a bare machine lacks, and lets `binary` find them wherever it is unpacked.
function(bundle top binary)
  file(GET_RUNTIME_DEPENDENCIES EXECUTABLES ${binary} RESOLVED_DEPENDENCIES_VAR libraries
       PRE_EXCLUDE_REGEXES "^ld-linux" "^lib(c|m|gcc_s|stdc[+][+]|pq)[.]so")
  foreach(library ${libraries})
    cmake_path(GET library FILENAME name)
    set(copy ${top}/lib/sluice/${name})
    if(name MATCHES "^lib(ssl|crypto)")
      set(copy ${top}/lib/sluice/openssl/${name})
    endif()
    file(COPY_FILE ${library} ${copy})
    run(${patchelf} --set-rpath "$ORIGIN:$ORIGIN/../../sluice" ${copy})
    copy_licence(${library} ${top}/share/doc/sluice)
  endforeach()
  cmake_path(GET binary PARENT_PATH directory)
  file(RELATIVE_PATH way ${directory} ${top}/lib/sluice)
  set(search "$ORIGIN/${way}")
  if(NOT binary MATCHES "-postgres$")  # the machine's libpq needs the machine's OpenSSL
    string(APPEND search ":$ORIGIN/${way}/openssl")
  endif()
  run(${patchelf} --set-rpath ${search} ${binary})
endfunction()

# The archive is one whole installation. (Of components, cpack would pack no file that is added here.)
function(finish_tgz top)
  list(GET CPACK_INSTALL_CMAKE_PROJECTS 0 build)
  # A whole installation leaves it out.
  run(${CMAKE_COMMAND} --install ${build} --component service --prefix ${top} OUTPUT_QUIET)
  file(GLOB units ${top}/lib/systemd/system/*.service)
  run(sed -i "s|=/usr/bin/|=/usr/local/bin/|" ${units})
  find_program(patchelf patchelf REQUIRED)
  file(MAKE_DIRECTORY ${top}/lib/sluice/openssl)
  file(GLOB binaries ${top}/bin/* ${top}/${CPACK_SLUICE_LIBDIR}/libsluice.so.*.*)
  foreach(binary ${binaries})
    bundle(${top} ${binary})
  endforeach()
endfunction()

if(CPACK_GENERATOR STREQUAL "DEB")
  file(GLOB groups RELATIVE ${CPACK_TEMPORARY_DIRECTORY} ${CPACK_TEMPORARY_DIRECTORY}/*)
  foreach(group ${groups})
    string(TOUPPER ${group} upper)
    finish_deb(${CPACK_TEMPORARY_DIRECTORY}/${group}/usr ${CPACK_DEBIAN_${upper}_PACKAGE_NAME})
  endforeach()
else()
  finish_tgz(${CPACK_TEMPORARY_DIRECTORY})
endif()
run(chmod -R u=rwX,go=rX ${CPACK_TEMPORARY_DIRECTORY})  # whatever the umask is
