find_package(CLI11 REQUIRED)
if(NOT SLUICE_SANITIZE)
  add_compile_options(-O2)  # it goes through millions of states
endif()
add_executable(sluice_model
  main.cc search.cc local_steps.cc history.cc node.cc damage.cc damage_rules.cc
  state_fold.cc worlds.cc)
set_source_files_properties(main.cc PROPERTIES COMPILE_OPTIONS -O0)  # CLI11
target_link_libraries(sluice_model PRIVATE sluice_raft CLI11::CLI11)
add_dependencies(sluice_tests sluice_model)

# The worlds that end soon. The others are run by hand: see README.md.
foreach(world elections leaders members learners promotion transfer log-start reads lost-ends
              old-copy-grown old-copy-shrunk power power-truncation
              damage damage-restart damage-late damage-truncation damage-slow-disks)
  add_test(NAME model.${world} COMMAND sluice_model --world ${world})
  set_tests_properties(model.${world} PROPERTIES TIMEOUT 300)
endforeach()

sluice_test(moves_test OPTIMISED LIBS sluice_placement sluice_raft SOURCES moving_group.cc moves_test.cc)
