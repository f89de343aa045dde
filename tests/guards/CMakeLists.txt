# What an entry costs, counted under simulated IO. Sanitizers bring allocators and instructions of
# their own.
if(SLUICE_SANITIZE)
  return()
endif()
if(NOT TARGET sluice_sim_world)
  message(STATUS "tests/guards needs tests/sim: name both folders")
  return()
endif()
find_package(CLI11 REQUIRED)
find_package(nlohmann_json REQUIRED)
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_executable(sluice_guards main.cc calm_run.cc meter.cc metered_io.cc)
target_link_libraries(sluice_guards PRIVATE sluice_sim_world CLI11::CLI11
                                            nlohmann_json::nlohmann_json)
target_link_options(sluice_guards PRIVATE -rdynamic)  # names in --trace-allocations
add_dependencies(sluice_tests sluice_guards)
target_compile_definitions(sluice_guards PRIVATE SLUICE_BUILD_TYPE="${CMAKE_BUILD_TYPE}")

set(guards ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/guards.py)
set(files --program $<TARGET_FILE:sluice_guards> --accepted ${PROJECT_SOURCE_DIR}/perf/guards.json)
add_test(NAME guards.CountsAreAsAccepted COMMAND ${guards} counts ${files})
add_test(NAME guards.DifferencesAreFound COMMAND ${guards} --self-test)
# Instructions are those of one compiler and its optimisations: guards.py compares equals only, and
# says what it skips.
if(CMAKE_BUILD_TYPE MATCHES "Rel")
  add_test(NAME guards.InstructionsAreAsAccepted COMMAND ${guards} instructions ${files})
  set_tests_properties(guards.InstructionsAreAsAccepted PROPERTIES SKIP_RETURN_CODE 77
                                                                   PROCESSORS 3 TIMEOUT 600)
endif()
if(TARGET sluice)
  add_executable(sluice_session_guard session_run.cc)
  target_link_libraries(sluice_session_guard PRIVATE sluice_options sluice::shared)
  add_dependencies(sluice_tests sluice sluice_session_guard)
endif()
# The accepted counts are those of tests/run, which optimises the session less.
if(TARGET sluice AND CMAKE_BUILD_TYPE MATCHES "Rel" AND SLUICE_QUICK_TOOLS)
  add_test(NAME guards.SessionsAreAsAccepted COMMAND ${guards} sessions ${files}
           --session-program $<TARGET_FILE:sluice_session_guard> --sluice $<TARGET_FILE:sluice>)
  set_tests_properties(guards.SessionsAreAsAccepted PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 600 RUN_SERIAL ON)
endif()
