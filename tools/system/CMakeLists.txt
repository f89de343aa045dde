# Calls to the operating system that commands and listeners share.
add_library(sluice_system STATIC atomic_file.cc calendar.cc child.cc)
target_link_libraries(sluice_system PUBLIC sluice_options)
sluice_cold_code(sluice_system)
