# libsluice.so.0, from the same `objects` as the archive, and its target sluice::shared.
string(SUBSTRING ${headers_hash} 0 12 headers_hash)
configure_file(engine/c/symbols.map ${PROJECT_BINARY_DIR}/symbols.map @ONLY)
add_library(sluice_shared SHARED ${objects})
# The inner libraries add no code here. They bring the libraries of the system along.
target_link_libraries(sluice_shared PRIVATE sluice_c)
target_link_libraries(sluice_shared INTERFACE sluice_public)
# nodelete: threads and fork handlers of the library can outlive a dlclose().
target_link_options(sluice_shared PRIVATE "LINKER:--version-script=${PROJECT_BINARY_DIR}/symbols.map"
                                          LINKER:-Bsymbolic-functions LINKER:-z,nodelete)
set_target_properties(sluice_shared PROPERTIES OUTPUT_NAME sluice VERSION ${PROJECT_VERSION} SOVERSION 0
  LINKER_LANGUAGE CXX LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib LINK_DEPENDS ${PROJECT_BINARY_DIR}/symbols.map)
add_library(sluice::shared ALIAS sluice_shared)
if(NOT PROJECT_IS_TOP_LEVEL OR (DEFINED CMAKE_POSITION_INDEPENDENT_CODE AND NOT CMAKE_POSITION_INDEPENDENT_CODE))
  set_target_properties(sluice_shared PROPERTIES EXCLUDE_FROM_ALL ON)
  return()
endif()

# -lsluice stays the archive. With a libsluice.so beside it, programs that are linked that way would no
# longer start unless the loader finds the library. So the name for the linker is -lsluice-shared.
sluice_install(sluice_shared LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT library NAMELINK_SKIP)
file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
file(CREATE_LINK libsluice.so.0 ${PROJECT_BINARY_DIR}/lib/libsluice-shared.so SYMBOLIC)
install(FILES ${PROJECT_BINARY_DIR}/lib/libsluice-shared.so DESTINATION ${CMAKE_INSTALL_LIBDIR})
include(cmake/python.cmake)
