# Flags that every target of the project gets.
add_library(sluice_options INTERFACE)
target_include_directories(sluice_options INTERFACE ${PROJECT_SOURCE_DIR})
target_compile_options(sluice_options INTERFACE
  -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion -Wnon-virtual-dtor
  -Woverloaded-virtual -Werror=return-type -Werror=unused-result
  -fno-omit-frame-pointer
  # A failed check names its file from the root of the project, also if ccache has made its path relative.
  -fmacro-prefix-map=${PROJECT_SOURCE_DIR}/= -fmacro-prefix-map=../../=)

# g++ spends a tenth of its time on collecting garbage, which saves less than a GiB.
cmake_host_system_information(RESULT host_mib QUERY TOTAL_PHYSICAL_MEMORY)
cmake_host_system_information(RESULT host_cores QUERY NUMBER_OF_LOGICAL_CORES)
math(EXPR job_mib "${host_mib} / (${host_cores} + 2)")  # as many jobs as Ninja runs at most
if(PROJECT_IS_TOP_LEVEL AND SLUICE_UNITY AND job_mib GREATER 3000)
  target_compile_options(sluice_options INTERFACE $<$<COMPILE_LANG_AND_ID:CXX,GNU>:--param=ggc-min-heapsize=1048576>)
endif()

if(SLUICE_SANITIZE)
  # Line numbers are all that a report needs, and a file compiles in two thirds of the time.
  set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-O1 -g1")
endif()
if(SLUICE_SANITIZE STREQUAL "address")
  target_compile_options(sluice_options INTERFACE
    -fsanitize=address,undefined -fno-sanitize-recover=all)
  target_link_options(sluice_options INTERFACE -fsanitize=address,undefined)
elseif(SLUICE_SANITIZE STREQUAL "thread")
  target_compile_options(sluice_options INTERFACE -fsanitize=thread)
  target_link_options(sluice_options INTERFACE -fsanitize=thread)
elseif(SLUICE_SANITIZE)
  message(FATAL_ERROR "SLUICE_SANITIZE must be empty, 'address' or 'thread'")
endif()
