# How the libraries and programs are compiled. Each target of wire, segments, engine and tools is of one kind:
#
#   kind   for                                                   Release                   build/test
#   hot    the path of an entry through a node and a client      -O3, optimised together   -O2, or -Og if `quick`
#   plain  the default: other work for each entry or each log    -O2                       -O2, or -Og if `quick`
#   cold   options, administration, reports and repair           -Og                       -Og
#
# Link-time optimisation turns the hot libraries into one object, core.o. All programs and both installed libraries
# link that object as it is, so the optimiser runs once, and not at all after a change of other code.

option(SLUICE_QUICK_TOOLS "Optimise less outside of the nodes' core, for a faster build of the tests" OFF)

function(sluice_hot_code)
  set_target_properties(${ARGN} PROPERTIES SLUICE_KIND hot)
endfunction()
function(sluice_quick_code)
  if(SLUICE_QUICK_TOOLS)
    sluice_cold_code(${ARGN})
  endif()
endfunction()
function(sluice_cold_code)
  set_target_properties(${ARGN} PROPERTIES SLUICE_KIND cold)
endfunction()

if(SLUICE_SANITIZE STREQUAL "address")
  set(sluice_cold_options -O0)  # With its checks, -O1 doubles the compiler's time.
elseif(NOT SLUICE_SANITIZE AND CMAKE_BUILD_TYPE MATCHES "^Rel")
  set(sluice_cold_options -Og $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
endif()
# A project that embeds Sluice decides for itself, and clang's objects would need a linker of their own.
if(PROJECT_IS_TOP_LEVEL AND CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT SLUICE_SANITIZE)
  set(sluice_plain_options -O2)
  set(sluice_hot_options -O3)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    list(APPEND sluice_hot_options -flto)
  endif()
elseif(SLUICE_QUICK_TOOLS AND NOT SLUICE_SANITIZE)
  set(sluice_plain_options -O2)
  set(sluice_hot_options -O2 -g1)  # Line numbers are all that a backtrace needs.
endif()

# One compilation serves the programs, libsluice.a and libsluice.so. Symbols are hidden, except between
# the visibility pragmas of the public headers. No symbol can be interposed, so the compiler inlines and
# calls as it does in a program.
function(sluice_compile_as target kind)
  if(NOT DEFINED CMAKE_POSITION_INDEPENDENT_CODE OR CMAKE_POSITION_INDEPENDENT_CODE)
    set_target_properties(${target} PROPERTIES POSITION_INDEPENDENT_CODE OFF)  # A program would get -fPIE.
    target_compile_options(${target} PRIVATE -fPIC -fno-semantic-interposition)
  endif()
  set_target_properties(${target} PROPERTIES CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON)
  # A GCC that was built for an old glibc, such as conda-forge's, times its waits by the wall clock.
  # Threads would then sleep for as long as that clock is set back.
  target_compile_definitions(${target} PRIVATE _GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT=1)
  target_compile_options(${target} PRIVATE ${sluice_${kind}_options})
endfunction()

# sluice_precompile(<target> <headers>): the target begins with the precompiled headers of another one.
function(sluice_precompile target headers)
  # Their macros must be the same, and some libraries bring -pthread. ccache needs the other option.
  target_link_libraries(${target} PRIVATE $<COMPILE_ONLY:sluice_options> $<COMPILE_ONLY:fmt::fmt>)
  target_compile_options(${target} PRIVATE -pthread $<$<CXX_COMPILER_ID:GNU>:-fpch-preprocess>)
  if(PROJECT_IS_TOP_LEVEL AND SLUICE_UNITY AND NOT CMAKE_DISABLE_PRECOMPILE_HEADERS AND NOT target STREQUAL headers)
    target_precompile_headers(${target} REUSE_FROM ${headers})
  endif()
endfunction()

# sluice_add_headers(<name> <header>...): a target that only precompiles common_headers.h, and further headers.
function(sluice_add_headers name)
  file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/empty.cc CONTENT "")
  add_library(${name} OBJECT EXCLUDE_FROM_ALL ${PROJECT_BINARY_DIR}/empty.cc)
  target_precompile_headers(${name} PRIVATE <cmake/common_headers.h> ${ARGN})
  sluice_precompile(${name} ${name})
endfunction()

function(sluice_targets_below variable directory)
  get_property(targets DIRECTORY ${directory} PROPERTY BUILDSYSTEM_TARGETS)
  get_property(directories DIRECTORY ${directory} PROPERTY SUBDIRECTORIES)
  foreach(below ${directories})
    sluice_targets_below(more ${below})
    list(APPEND targets ${more})
  endforeach()
  set(${variable} ${targets} PARENT_SCOPE)
endfunction()

# sluice_optimise(<target>...): gives each target the options of its kind.
function(sluice_optimise)
  foreach(target ${ARGN})
    get_target_property(type ${target} TYPE)
    if(type MATCHES "UTILITY|INTERFACE")
      continue()
    endif()
    get_target_property(kind ${target} SLUICE_KIND)
    if(NOT kind OR NOT sluice_${kind}_options)
      set(kind plain)
    endif()
    sluice_compile_as(${target} ${kind})
    if(NOT TARGET sluice_headers_${kind})
      sluice_add_headers(sluice_headers_${kind})
      sluice_compile_as(sluice_headers_${kind} ${kind})
    endif()
    sluice_precompile(${target} sluice_headers_${kind})
    if(kind STREQUAL "hot" AND "-flto" IN_LIST sluice_hot_options)
      set_property(GLOBAL APPEND PROPERTY SLUICE_CORE_LIBRARIES ${target})
    endif()
  endforeach()
endfunction()

# Makes core.o. It comes first in each link that names a hot library, so the linker takes nothing from their archives.
function(sluice_link_core)
  get_property(libraries GLOBAL PROPERTY SLUICE_CORE_LIBRARIES)
  if(NOT libraries)
    return()
  endif()
  list(TRANSFORM libraries REPLACE ".+" "$<TARGET_OBJECTS:\\0>" OUTPUT_VARIABLE objects)
  separate_arguments(flags UNIX_COMMAND "${CMAKE_CXX_FLAGS} ${CMAKE_CXX_FLAGS_RELEASE}")
  set(core ${PROJECT_BINARY_DIR}/core.o)
  set(link ${CMAKE_CXX_COMPILER} ${flags} -fPIC -flto=auto -r -flinker-output=nolto-rel -o ${core} ${objects})
  # A partition for each unit uses all cores. But in a partial link, GCC 16 crashes on some ways to divide the code
  # (add_symbol_to_partition_1), and the libraries' headers can change that way. One partition is always safe.
  add_custom_command(
    OUTPUT ${core}
    COMMAND ${link} -flto-partition=1to1 || ${link} -flto-partition=one
    DEPENDS ${objects} COMMAND_EXPAND_LISTS VERBATIM COMMENT "Optimising the path of an entry")
  add_custom_target(sluice_core_object DEPENDS ${core})
  add_dependencies(sluice_core_object ${libraries})
  add_library(sluice_core OBJECT IMPORTED GLOBAL)
  set_target_properties(sluice_core PROPERTIES IMPORTED_OBJECTS ${core})
  add_dependencies(sluice_core sluice_core_object)
  # The object needs all that any of its libraries needs.
  target_link_libraries(sluice_core INTERFACE ${libraries})
  target_link_options(sluice_core INTERFACE -fno-lto)
  set_property(TARGET ${libraries} APPEND PROPERTY INTERFACE_LINK_LIBRARIES_DIRECT
               $<$<IN_LIST:$<TARGET_PROPERTY:TYPE>,EXECUTABLE$<SEMICOLON>SHARED_LIBRARY>:sluice_core>)
endfunction()
