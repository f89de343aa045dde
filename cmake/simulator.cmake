# sluice::simulator: <sluice/simulate.h> puts a user's state machine into simulated clusters. Its sources are
# in engine/simulator. It needs Boost.Context; without that, there is no such target.
find_package(Boost QUIET CONFIG COMPONENTS context)
if(NOT TARGET Boost::context)
  message(STATUS "Boost.Context is missing, so sluice::simulator is not built")
  return()
endif()

set(machines world.cc fiber.cc disk.cc network.cc process.cc sim_io.cc node.cc shadow_log.cc local_producer.cc
             counted_producer.cc)
list(TRANSFORM machines PREPEND ${PROJECT_SOURCE_DIR}/engine/simulator/)
add_library(sluice_sim_machines STATIC EXCLUDE_FROM_ALL ${machines})
target_link_libraries(sluice_sim_machines PUBLIC sluice_shard sluice_client sluice_config PRIVATE Boost::context)

set(states application.cc checked_machine.cc cluster.cc cluster_faults.cc cluster_replicas.cc history.cc
           operator.cc simulate.cc)
list(TRANSFORM states PREPEND ${PROJECT_SOURCE_DIR}/engine/simulator/states/)
add_library(sluice_sim_states STATIC EXCLUDE_FROM_ALL ${states})
target_link_libraries(sluice_sim_states PUBLIC sluice_sim_machines sluice_admin sluice_replica)
if(NOT SLUICE_SANITIZE AND NOT CMAKE_BUILD_TYPE MATCHES "^Rel")
  target_compile_options(sluice_sim_machines PRIVATE -O2)  # it is to run many seeds
endif()
sluice_cold_code(sluice_sim_states)
sluice_optimise(sluice_sim_machines sluice_sim_states)

add_library(sluice_public_simulator INTERFACE)
target_link_libraries(sluice_public_simulator INTERFACE sluice_public $<LINK_ONLY:sluice_sim_states>
                                                        $<LINK_ONLY:sluice_session>)
add_library(sluice::simulator ALIAS sluice_public_simulator)

if(PROJECT_IS_TOP_LEVEL)
  add_library(sluice_simulator STATIC $<TARGET_OBJECTS:sluice_sim_machines> $<TARGET_OBJECTS:sluice_sim_states>)
  set_target_properties(sluice_simulator PROPERTIES LINKER_LANGUAGE CXX)
  sluice_install(sluice_simulator ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR})
endif()
