find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME Layering.FoldersKeepTheirArrows
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/layering.py ${PROJECT_SOURCE_DIR})
add_test(NAME Layering.PlantedViolationsAreFound
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/layering.py --self-test)

# Only a build without tests has the engine's bundles (cmake/bundles.cmake).
if(TARGET sluice_engine AND PROJECT_IS_TOP_LEVEL)
  foreach(bundle BASE NODE)
    set(text)
    foreach(library ${SLUICE_BUNDLE_${bundle}})
      sluice_sources_of(sources sluice_${library})
      foreach(source ${sources})
        string(APPEND text "#include \"${source}\"\n")
      endforeach()
    endforeach()
    file(CONFIGURE OUTPUT ${bundle}.cc CONTENT "${text}" @ONLY)
    add_test(NAME Layering.BundleCompiles.${bundle}
             COMMAND ${CMAKE_CXX_COMPILER} -std=c++23 -fsyntax-only -Werror=shadow "-DSLUICE_VERSION=\"\""
                     -I ${PROJECT_SOURCE_DIR} -isystem ${PROJECT_BINARY_DIR}/generated ${bundle}.cc)
  endforeach()
  add_dependencies(sluice_tests sluice_engine sluice_session)  # for their generated headers
endif()
