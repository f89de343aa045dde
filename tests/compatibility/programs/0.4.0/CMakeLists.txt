# The example that came with 0.4.0, on an installed Sluice. Its other examples are those of 0.2.0 and 0.3.0.
cmake_minimum_required(VERSION 3.25)
project(examples LANGUAGES C CXX)

find_package(sluice 0.4 REQUIRED)
add_executable(table table.cc)
target_link_libraries(table PRIVATE sluice::engine)
