# The settings of build/test, for `cmake -C`. Line numbers are all that a backtrace needs.
set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-O2 -g1 -DNDEBUG" CACHE STRING "" FORCE)
set(SLUICE_QUICK_TOOLS ON CACHE BOOL "" FORCE)
# It links in half the time.
find_program(SLUICE_GOLD ld.gold)
if(SLUICE_GOLD)
  set(CMAKE_EXE_LINKER_FLAGS -fuse-ld=gold CACHE STRING "" FORCE)
endif()
