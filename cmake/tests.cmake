# The settings of build/test, for `cmake -C`. It starts from the options of a Release build, and optimise.cmake lowers
# them. So ccache compiles the code that both treat alike only once.
set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-O3 -DNDEBUG" CACHE STRING "" FORCE)
set(SLUICE_QUICK_TOOLS ON CACHE BOOL "" FORCE)
# It links in half the time.
find_program(SLUICE_GOLD ld.gold)
if(SLUICE_GOLD)
  set(CMAKE_EXE_LINKER_FLAGS -fuse-ld=gold CACHE STRING "" FORCE)
endif()
