# src/lifecycle and src/bootstrap unchanged, in a world of their own. The second
# program has planted bugs to switch on: the same sources, built once more.

file(GLOB bootstrap_sim_sources CONFIGURE_DEPENDS *.c)
set(sim_parts ${CMAKE_SOURCE_DIR}/test/sim/random.c ${CMAKE_SOURCE_DIR}/test/sim/plant_table.c
  ${CMAKE_SOURCE_DIR}/test/sim/usage.c ${CMAKE_SOURCE_DIR}/test/sim/verdict.c)

function(phalanx_bootstrap_sim name)
  add_executable(${name} ${bootstrap_sim_sources} ${sim_parts} ${ARGN})
  phalanx_include(${name} PRIVATE src test)
  target_link_libraries(${name} PRIVATE phalanx_version phalanx_flags)
endfunction()

phalanx_bootstrap_sim(bootstrap-sim)
phalanx_link_rooms(bootstrap-sim lifecycle bootstrap raft ground)

file(GLOB planted_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/src/bootstrap/*.c
  ${CMAKE_SOURCE_DIR}/src/lifecycle/*.c)
phalanx_bootstrap_sim(bootstrap-sim-planted ${planted_sources})
target_compile_definitions(bootstrap-sim-planted PRIVATE PHALANX_PLANTS)
phalanx_link_rooms(bootstrap-sim-planted raft ground)

add_test(NAME bootstrap/one_cluster_in_every_run COMMAND bootstrap-sim --seeds 1..300)
add_test(NAME bootstrap/a_lost_cluster_returns_whole COMMAND bootstrap-sim --story --seeds 1..300)
add_test(NAME bootstrap/etcd_converts_in_place COMMAND bootstrap-sim --etcd --seeds 1..300)
add_test(NAME bootstrap/flags_and_runbooks_lose_nothing COMMAND bootstrap-sim --runbooks --seeds 1..100)
add_test(NAME bootstrap/a_drop_survives_a_crash COMMAND bootstrap-sim --seed 504933)
add_test(NAME bootstrap/a_forced_start_survives_a_crash COMMAND bootstrap-sim --seed 1040236870)
add_test(NAME bootstrap/the_later_of_two_restores_wins COMMAND bootstrap-sim --story --seed 5265)
add_test(NAME bootstrap/a_drill_stays_one_under_a_new_key COMMAND bootstrap-sim --story --seed 7389)
add_test(NAME bootstrap/a_cut_off_joiner_stays COMMAND bootstrap-sim --story --seed 697)
add_test(NAME bootstrap/an_operator_resolves_an_abandoned_seal
  COMMAND bootstrap-sim --story --seed 261655649)
add_test(NAME bootstrap/planted_bugs_are_caught
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/caught.sh $<TARGET_FILE:bootstrap-sim-planted>)
set_tests_properties(bootstrap/one_cluster_in_every_run bootstrap/planted_bugs_are_caught
  bootstrap/a_lost_cluster_returns_whole bootstrap/a_drop_survives_a_crash
  bootstrap/the_later_of_two_restores_wins bootstrap/a_drill_stays_one_under_a_new_key
  bootstrap/a_cut_off_joiner_stays bootstrap/etcd_converts_in_place
  bootstrap/flags_and_runbooks_lose_nothing bootstrap/a_forced_start_survives_a_crash
  PROPERTIES LABELS sim TIMEOUT 900)
