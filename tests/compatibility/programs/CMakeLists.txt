# Programs as the users of each release wrote them. They stay as they are, and must build and work.
# The folders 0.2.0 and 0.4.0 are projects of their own, which ../test_examples.py builds on an installed Sluice.
if(NOT TARGET sluice_engine)
  return()
endif()

function(program_of release) # LIBRARIES...
  set(program program_${release})
  add_executable(${program} ${release}.cc)
  target_link_libraries(${program} PRIVATE ${ARGN})
  add_dependencies(sluice_tests ${program})
  # Each run gets an empty directory.
  set(directory ${CMAKE_CURRENT_BINARY_DIR}/data_${release})
  add_test(NAME compatibility.ProgramOf_${release}
           COMMAND sh -c "rm -rf '${directory}' && exec '$<TARGET_FILE:${program}>' '${directory}'")
  set_tests_properties(compatibility.ProgramOf_${release} PROPERTIES TIMEOUT 120)
endfunction()

program_of(0.1.0 sluice_engine sluice_client sluice_forms_0_1)
program_of(0.1.1 sluice::engine sluice::client)
# It names the fields that its release had, and leaves out those that came later.
target_compile_options(program_0.1.0 PRIVATE -Wno-missing-field-initializers)

add_library(program_forms OBJECT forms.cc)
target_link_libraries(program_forms PRIVATE sluice_engine sluice_client sluice_forms_0_1)
add_dependencies(sluice_tests program_forms)
