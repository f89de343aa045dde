find_package(Boost REQUIRED CONFIG COMPONENTS context)
if(NOT SLUICE_SANITIZE)
  add_compile_options(-O2)  # many seeds
endif()
sluice_test(postgres_test OPTIMISED LIBS sluice_postgres_log Boost::context
            SOURCES ../../engine/simulator/fiber.cc archive_test.cc history_test.cc lineage_test.cc
                     recovery_target_test.cc standby_names_test.cc take_over_test.cc wal_test.cc
                     world.cc)
