# build_release gives this file to the CMake project of a release. The files of each target are then
# compiled as one, whatever that release could do itself.
set(compile_together ${CMAKE_CURRENT_LIST_DIR}/../../cmake/compile_together)

function(compile_targets_together folder)
  get_directory_property(targets DIRECTORY ${folder} BUILDSYSTEM_TARGETS)
  foreach(target ${targets})
    # The release's own launcher is ccache, if the machine has it.
    set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0
                          CXX_COMPILER_LAUNCHER "${compile_together};${CMAKE_CXX_COMPILER_LAUNCHER}")
  endforeach()
  get_directory_property(folders DIRECTORY ${folder} SUBDIRECTORIES)
  foreach(inner ${folders})
    compile_targets_together(${inner})
  endforeach()
endfunction()

cmake_language(DEFER CALL compile_targets_together ${PROJECT_SOURCE_DIR})
