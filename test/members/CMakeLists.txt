# src/members with the replica and the health verdicts, all unchanged. The module is linked without
# the modules that do its I/O, which seams.c replaces.

set(shared check_linear events history linear_search plant_table random table usage)
list(TRANSFORM shared REPLACE ".+" "../sim/\\0.c")
add_library(phalanx_members_sim STATIC ${shared} ../support/memory_base.c)
phalanx_include(phalanx_members_sim PUBLIC src test)
target_link_libraries(phalanx_members_sim PUBLIC phalanx_version phalanx_flags)

file(GLOB sources CONFIGURE_DEPENDS *.c)
add_executable(members-sim ${sources})
add_dependencies(members-sim phalanx_members)
target_link_libraries(members-sim PRIVATE phalanx_members_sim $<TARGET_FILE:phalanx_members>)
phalanx_link_rooms(members-sim health replica gossip kv raft ground)

phalanx_test(members/writes_continue_during_changes sim members-sim --seeds 1..200)
phalanx_test(members/all_serve_despite_broken_links sim members-sim --links --seeds 1..100)
phalanx_test(members/a_lagging_follower_is_unready sim members-sim --lag --seeds 1..30)
phalanx_test(members/history_gives_way_as_needed sim members-sim --space --seeds 1..30)
phalanx_test(members/a_put_does_not_await_too_small_a_compaction sim members-sim --space --seed 20700433)
phalanx_test(members/leader_moves_do_not_starve_a_replacement sim members-sim --seed 2776363990)

phalanx_planted_program(members-sim-planted OF members-sim PLANTS members_sim members replica kv raft)
phalanx_planted_test(members-sim-planted)
