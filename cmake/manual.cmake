# Man pages and completions for shells, installed with the programs (alone: --component manual). The
# programs write their pages themselves, from the options that --help shows.
if(NOT TARGET sluice)
  return()
endif()
# Each installation has a folder of its own, because tests install one build at the same time.
set(man1 "${PROJECT_BINARY_DIR}/man1-\${man_id}")
install(CODE "string(RANDOM man_id)\nfile(MAKE_DIRECTORY \"${man1}\")" COMPONENT manual)
foreach(program sluice sluice-postgres sluice-etcd sluice-redis)
  if(TARGET ${program})
    install(CODE "execute_process(COMMAND \"$<TARGET_FILE:${program}>\" --write-man \"${man1}\"
                                  COMMAND_ERROR_IS_FATAL ANY)" COMPONENT manual)
  endif()
endforeach()
install(DIRECTORY ${man1}/ DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT manual)
install(CODE "file(REMOVE_RECURSE \"${man1}\")" COMPONENT manual)
install(FILES tools/completion/sluice.bash RENAME sluice COMPONENT manual
        DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions)
install(FILES tools/completion/_sluice COMPONENT manual
        DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/site-functions)
install(FILES tools/completion/sluice.fish COMPONENT manual
        DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d)
