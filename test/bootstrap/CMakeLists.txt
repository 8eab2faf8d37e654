# src/lifecycle and src/bootstrap unchanged, in a world of their own.

file(GLOB sources CONFIGURE_DEPENDS *.c)
list(FILTER sources EXCLUDE REGEX "/main\\.c$")
add_library(phalanx_bootstrap_sim STATIC ${sources}
  ../sim/plant_table.c ../sim/random.c ../sim/usage.c ../sim/verdict.c)
phalanx_include(phalanx_bootstrap_sim PUBLIC src test)
target_link_libraries(phalanx_bootstrap_sim PUBLIC phalanx_version phalanx_flags)
phalanx_link_rooms(phalanx_bootstrap_sim lifecycle bootstrap raft ground)

add_executable(bootstrap-sim main.c)
target_link_libraries(bootstrap-sim PRIVATE phalanx_bootstrap_sim)

phalanx_test(bootstrap/one_cluster_in_every_run sim bootstrap-sim --seeds 1..300)
phalanx_test(bootstrap/a_lost_cluster_returns_whole sim bootstrap-sim --story --seeds 1..300)
phalanx_test(bootstrap/etcd_converts_in_place sim bootstrap-sim --etcd --seeds 1..300)
phalanx_test(bootstrap/flags_and_runbooks_lose_nothing sim bootstrap-sim --runbooks --seeds 1..100)
phalanx_test(bootstrap/a_displaced_learner_gets_no_vote sim bootstrap-sim --etcd --seed 2294)
phalanx_test(bootstrap/a_drop_survives_a_crash sim bootstrap-sim --seed 504933)
phalanx_test(bootstrap/a_forced_start_survives_a_crash sim bootstrap-sim --seed 1040236870)
phalanx_test(bootstrap/the_later_of_two_restores_wins sim bootstrap-sim --story --seed 5265)
phalanx_test(bootstrap/a_drill_stays_one_under_a_new_key sim bootstrap-sim --story --seed 7389)
phalanx_test(bootstrap/a_cut_off_joiner_stays sim bootstrap-sim --story --seed 697)
phalanx_test(bootstrap/an_operator_resolves_an_abandoned_seal sim bootstrap-sim --story --seed 261655649)
phalanx_test(bootstrap/an_operator_resolves_a_seal_without_a_folder sim bootstrap-sim --story --seed 20900334)
phalanx_test(bootstrap/a_joiner_that_leads_knows_the_source sim bootstrap-sim --story --seed 3575121563)
phalanx_test(bootstrap/joiners_without_the_founder_know_the_source sim bootstrap-sim --story --seed 981409837)

phalanx_planted_program(bootstrap-sim-planted OF bootstrap-sim PLANTS bootstrap_sim lifecycle bootstrap)
phalanx_planted_test(bootstrap-sim-planted)
