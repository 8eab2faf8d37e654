# The whole CLI, unchanged. The linker redirects each function that seams.c defines with the prefix
# __wrap_. All others stay as they are, so a new function of the RPC client needs nothing here.

set(shared plant_table random usage)
list(TRANSFORM shared REPLACE ".+" "../sim/\\0.c")
add_library(phalanx_import_sim STATIC ${shared} ../support/memory_base.c ../unit/support/applier.c)
phalanx_include(phalanx_import_sim PUBLIC src cmd test test/unit)
target_link_libraries(phalanx_import_sim PUBLIC cmocka phalanx_version phalanx_flags)

set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS seams.c)
file(READ seams.c seams)
string(REGEX MATCHALL "__wrap_[a-z_]+" wrapped "${seams}")
list(TRANSFORM wrapped REPLACE "__wrap_" "LINKER:--wrap=")
target_link_options(phalanx_import_sim INTERFACE ${wrapped})

file(GLOB sources CONFIGURE_DEPENDS *.c)
add_executable(import-sim ${sources})
target_link_libraries(import-sim PRIVATE phalanx_import_sim phalanx_cli)

phalanx_test(sim/import sim import-sim --seeds 1..500)

phalanx_planted_program(import-sim-planted OF import-sim PLANTS import_sim cli)
phalanx_planted_test(import-sim-planted)
