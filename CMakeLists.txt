cmake_minimum_required(VERSION 4.4)
project(sluice VERSION 0.6.0 LANGUAGES C CXX
        DESCRIPTION "A high-throughput replicated log engine for Linux")

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_C_STANDARD 23)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "" FORCE)
endif()

include(CheckCXXSourceCompiles)
check_cxx_source_compiles("
  #include <version>
  static_assert(_GLIBCXX_RELEASE >= 16);
  int main() {}" SLUICE_HAS_LIBSTDCXX_16)
if(NOT SLUICE_HAS_LIBSTDCXX_16)
  message(FATAL_ERROR "Sluice needs GCC 16 or later, or clang 22 with its libstdc++ (docs/start/build.md)")
endif()

option(SLUICE_TESTS "Build the test suite" ${PROJECT_IS_TOP_LEVEL})
option(SLUICE_BENCH "Build the micro-benchmarks" ${PROJECT_IS_TOP_LEVEL})
set(SLUICE_SANITIZE "" CACHE STRING "Empty, 'address' (with undefined) or 'thread'")

# A compiler spends most of its time on headers and their templates, so the files of a library are
# compiled as one. Without this, the compiler checks each file's #include lines, and clangd and
# clang-tidy find each file in compile_commands.json.
option(SLUICE_UNITY "Compile the source files of each library together" ON)
set(CMAKE_UNITY_BUILD ${SLUICE_UNITY})
set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)
set(CMAKE_UNITY_BUILD_RELOCATABLE ${PROJECT_IS_TOP_LEVEL})  # for ccache

# A user without a home directory has no place for a cache, and ccache then compiles nothing.
if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  find_program(CCACHE ccache)
  if(CCACHE)
    execute_process(
      COMMAND ${CCACHE} ${CMAKE_CXX_COMPILER} -x c++ -c /dev/null -o ${PROJECT_BINARY_DIR}/ccache.o
      RESULT_VARIABLE failed OUTPUT_QUIET ERROR_QUIET)
    if(failed)
      message(STATUS "ccache cannot compile here, so it is not used")
    else()
      # ccache then accepts precompiled headers, and runs no preprocessor of its own.
      set(settings CCACHE_SLOPPINESS=pch_defines,time_macros CCACHE_DEPEND=1)
      if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
        list(APPEND settings CCACHE_COMPILERTYPE=gcc)  # Behind the name c++, it would also compare the headers' times.
      endif()
      if(SLUICE_QUICK_TOOLS OR SLUICE_SANITIZE OR CMAKE_BUILD_TYPE STREQUAL "Release")
        # These builds share objects, also between clones. So the debug information can name another clone.
        list(APPEND settings CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_NOHASHDIR=1)
      endif()
      set(CMAKE_CXX_COMPILER_LAUNCHER env ${settings} ${CCACHE})
    endif()
  endif()
endif()

include(cmake/options.cmake)
include(cmake/optimise.cmake)
include(cmake/flatbuffers.cmake)
include(cmake/install.cmake)

find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
find_package(OpenSSL 3 REQUIRED)
pkg_check_modules(URING REQUIRED IMPORTED_TARGET liburing)
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash)
# Only some builds of xxHash choose their instructions at run time: Debian's for x86-64 does.
block()
  set(CMAKE_REQUIRED_LIBRARIES PkgConfig::XXHASH)
  check_cxx_source_compiles("
    #include <xxh_x86dispatch.h>
    int main(int, char** arguments) { return XXH3_64bits_dispatch(*arguments, 1) == 0; }" SLUICE_XXHASH_DISPATCH)
endblock()
if(SLUICE_XXHASH_DISPATCH)
  target_compile_definitions(PkgConfig::XXHASH INTERFACE SLUICE_XXHASH_DISPATCH)
endif()
# engine/codec loads these two itself. Programs name them all the same, so that packages depend on them.
pkg_check_modules(CODECS REQUIRED liblz4 libzstd)
set(SLUICE_LINK_CODECS -Wl,--push-state,--no-as-needed,-llz4,-lzstd,--pop-state)
if(NOT TARGET fmt::fmt)  # a project that embeds Sluice may build its own
  find_package(fmt REQUIRED)
endif()

# A project that embeds Sluice gets the libraries alone.
if(NOT PROJECT_IS_TOP_LEVEL AND NOT DEFINED SLUICE_FOLDERS)
  set(SLUICE_FOLDERS wire segments engine)
endif()
set(SLUICE_FOLDERS wire segments engine tools bench
    CACHE STRING "Folders to build, lower layers first")
foreach(folder ${SLUICE_FOLDERS})
  block()
    # A host without a build type gets an optimised engine. Its own -O comes later, and wins.
    if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
      string(PREPEND CMAKE_CXX_FLAGS "-O2 -DNDEBUG ")
    endif()
    add_subdirectory(${folder})
  endblock()
  if(NOT folder STREQUAL "bench")
    sluice_targets_below(targets ${PROJECT_SOURCE_DIR}/${folder})
    sluice_optimise(${targets})
  endif()
endforeach()
sluice_link_core()
if(TARGET sluice_engine)
  include(cmake/public.cmake)
  include(cmake/simulator.cmake)
endif()
if(PROJECT_IS_TOP_LEVEL AND TARGET sluice)
  include(tools/package/package.cmake)
endif()
if(SLUICE_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()
