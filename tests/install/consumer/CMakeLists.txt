# A program of somebody else, on an installed Sluice or with its sources (SLUICE_SOURCE).
cmake_minimum_required(VERSION 4.4)
project(consumer LANGUAGES CXX)
set(CMAKE_CXX_STANDARD 20)  # Sluice asks for what it needs

if(SLUICE_SOURCE)
  add_subdirectory(${SLUICE_SOURCE} sluice)
else()
  find_package(sluice 0.1 REQUIRED COMPONENTS engine client)
endif()
add_executable(consumer main.cc ${EXAMPLE})
target_compile_options(consumer PRIVATE -Wall -Wextra -Werror)
target_link_libraries(consumer PRIVATE sluice::engine sluice::client)
