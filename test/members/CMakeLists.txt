# src/members with the replica and the health verdicts, all unchanged. The module is linked without
# the modules that do its I/O, which seams.c replaces. The second program has planted bugs.

file(GLOB sources CONFIGURE_DEPENDS *.c)
foreach(part check_linear events history linear_search random table usage)
  list(APPEND sources ../sim/${part}.c)
endforeach()
add_library(members_sim OBJECT ${sources} ../support/memory_base.c)
phalanx_include(members_sim PUBLIC src test)
target_link_libraries(members_sim PUBLIC phalanx_version phalanx_flags)

add_executable(members-sim ../sim/plant_table.c)
add_dependencies(members-sim phalanx_members)
target_link_libraries(members-sim PRIVATE members_sim $<TARGET_FILE:phalanx_members>)
phalanx_link_rooms(members-sim health replica gossip kv raft ground)

# Only the files with plants are built again. As objects, they come before those of the libraries.
set(planted members/coverage.c members/placement.c members/roster_keeper.c raft/membership.c
  replica/publish_status.c replica/reconfigure.c)
list(TRANSFORM planted PREPEND ${CMAKE_SOURCE_DIR}/src/)
add_executable(members-sim-planted ../sim/plant_table.c ${planted})
add_dependencies(members-sim-planted phalanx_members)
target_compile_definitions(members-sim-planted PRIVATE PHALANX_PLANTS)
target_link_libraries(members-sim-planted PRIVATE members_sim $<TARGET_FILE:phalanx_members>)
phalanx_link_rooms(members-sim-planted health replica gossip kv raft ground)

add_test(NAME members/writes_continue_during_changes COMMAND members-sim --seeds 1..200)
add_test(NAME members/all_serve_despite_broken_links COMMAND members-sim --links --seeds 1..100)
add_test(NAME members/leader_moves_do_not_starve_a_replacement COMMAND members-sim --seed 2776363990)
add_test(NAME members/planted_bugs_are_caught
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/caught.sh $<TARGET_FILE:members-sim-planted>)
set_tests_properties(members/writes_continue_during_changes members/all_serve_despite_broken_links
  members/leader_moves_do_not_starve_a_replacement members/planted_bugs_are_caught
  PROPERTIES LABELS sim TIMEOUT 900)
