# The simulator: the engine's own libraries over another Io.
find_package(CLI11 REQUIRED)
find_package(Boost REQUIRED CONFIG COMPONENTS context)
find_package(Python3 REQUIRED COMPONENTS Interpreter)
if(NOT SLUICE_SANITIZE)
  add_compile_options(-O2)  # it is to run many seeds
endif()
add_library(sluice_sim_world STATIC
  checks.cc checks_disk.cc checks_messages.cc decay.cc member_checks.cc
  workload.cc writer.cc scenario.cc scenario_words.cc run_scenario.cc run_faults.cc run_endings.cc
  run_admission.cc run_bottlenecks.cc feature_checks.cc passing_groups.cc incident_cluster.cc incidents.cc checks_copies.cc run_moves.cc
  durability_checks.cc settings_change.cc settings_operator.cc run_settings.cc outage_cluster.cc outages.cc redundancy.cc)
target_link_libraries(sluice_sim_world PUBLIC sluice_sim_machines)
add_library(sluice_sim_cloud STATIC fleet.cc operations.cc)
target_compile_options(sluice_sim_cloud PRIVATE -O1)
target_link_libraries(sluice_sim_cloud PUBLIC sluice_sim_world)
add_executable(sluice_sim main.cc child.cc shrink.cc)
target_compile_options(sluice_sim PRIVATE -O0)  # CLI11
target_link_libraries(sluice_sim PRIVATE sluice_sim_cloud CLI11::CLI11)
add_dependencies(sluice_tests sluice_sim)
include(models.cmake)

# What runs in the simulator may depend on nothing but its seed. (Of engine/io only the buffer and the
# timers are linked; the program as a whole reads a clock in main.cc, and forks in child.cc.)
set(archives)
foreach(library sluice_sim_cloud sluice_sim_world sluice_sim_machines sluice_state sluice_upkeep sluice_shard sluice_bootstrap sluice_serving sluice_replication sluice_net
        sluice_group sluice_storage sluice_names sluice_client sluice_codec sluice_config sluice_placement sluice_planner sluice_raft sluice_segments sluice_wire)
  list(APPEND archives $<TARGET_FILE:${library}>)
endforeach()
add_test(NAME sim.SymbolsOfWhatItRuns
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/symbols.py ${archives})
add_test(NAME sim.RefusedSymbolsAreFound
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/symbols.py --self-test)

# Seeds that everybody runs; CI and tests/sim/run draw fresh ones, under the sanitizers above all.
if(SLUICE_SANITIZE)
  set(seeds 4)
else()
  set(seeds 30)
endif()
add_test(NAME sim.SafetySeeds
         COMMAND sluice_sim --seeds 1..${seeds} --directory ${CMAKE_CURRENT_BINARY_DIR})
add_test(NAME sim.LivenessSeeds
         COMMAND sluice_sim --seeds 1..${seeds} --liveness --directory ${CMAKE_CURRENT_BINARY_DIR})
add_test(NAME sim.MoreSafetySeeds COMMAND sluice_sim --seeds 31..100 --directory ${CMAKE_CURRENT_BINARY_DIR})
add_test(NAME sim.MoreLivenessSeeds COMMAND sluice_sim --seeds 31..100 --liveness --directory ${CMAKE_CURRENT_BINARY_DIR})
add_test(NAME sim.FullDiskSeeds COMMAND sluice_sim --seeds 89..96 --full-disks --directory ${CMAKE_CURRENT_BINARY_DIR})
math(EXPR seeds "2 + ${seeds} / 3")
add_test(NAME sim.AdmissionSeeds
         COMMAND sluice_sim --seeds 1..${seeds} --admission --directory ${CMAKE_CURRENT_BINARY_DIR})
add_test(NAME sim.MoveSeeds
  COMMAND sluice_sim --seeds 1..${seeds} --moves --directory ${CMAKE_CURRENT_BINARY_DIR})
add_test(NAME sim.IdleSeeds
         COMMAND sluice_sim --seeds 1..${seeds} --idle --directory ${CMAKE_CURRENT_BINARY_DIR})
add_test(NAME sim.SettingsSeeds
         COMMAND sluice_sim --seeds 1..${seeds} --settings --directory ${CMAKE_CURRENT_BINARY_DIR})
add_test(NAME sim.IncidentSeeds
         COMMAND sluice_sim --seeds 1..${seeds} --incidents --directory ${CMAKE_CURRENT_BINARY_DIR})
add_test(NAME sim.BottleneckSeeds
         COMMAND sluice_sim --seeds 1..${seeds} --bottlenecks --directory ${CMAKE_CURRENT_BINARY_DIR})
add_test(NAME sim.OperatorSeeds
         COMMAND sluice_sim --seeds 1..${seeds} --operator --directory ${CMAKE_CURRENT_BINARY_DIR})

# Scenarios that once broke a rule, as small as they could be made.
file(GLOB scenarios CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/scenarios/*.scenario)
foreach(scenario ${scenarios})
  get_filename_component(name ${scenario} NAME_WE)
  add_test(NAME sim.scenario.${name} COMMAND sluice_sim --scenario ${scenario})
endforeach()
