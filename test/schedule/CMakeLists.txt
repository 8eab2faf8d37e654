# Decides which tests run together, and which start first. scripts/test.sh passes slots.json to
# ctest, which gives each kind of test a number of slots:
#
#   computing  deterministic work that uses a whole core; a busy machine only makes it slower
#   waiting    tests that spend most of their time waiting for timeouts
#   mixed      all others: real processes, which use about a quarter of a core

set(computing "^(sim|bootstrap|gossip|members|planted|model|style|check)/")
set(waiting backup_upkeep cli_events cli_fleet cli_return cluster_disk copies cpu_shortage detour divergence
  lineage lost_cluster member_lifecycle membership mesh_view monitor ok_to_stop partition
  readiness rebuild restore_cluster space_alerts stream_permissions tokens)

# The long tests, longest first, so that none of them runs alone at the end.
set(long planted crash cli_turns mesh examples sim cli_return repair_space dashboard dashboard_cluster divergence detour
  cli_events undo backup first_mistakes cli cli_job large_read backup_upkeep tokens discovery
  restore_cluster monitor docs lineage cli_outage harmless_faults credentials_table damage partition
  membership cli_cluster cli_mirror_safety stream_permissions ok_to_stop stress lost_cluster hostile
  dashboard_mirrors cli_run cli_mirrors_behind clients rude_client rebuild laptop package soak)
list(REVERSE long)

# TEST_PROGRAMS names a folder with the programs of another build, for the tests with real processes.
# Two of them stay on this build: one installs its folder, and the other needs its symbols.
set(of_this_build integration/package_test stress/heap)
set(other_programs [[PHALANX_SERVER=set:$ENV{TEST_PROGRAMS}/phalanx-server;PHALANX_CLI=set:$ENV{TEST_PROGRAMS}/phalanx]])

function(schedule test)
  string(REGEX REPLACE "^(integration|quick|style|sim)/|_test$|/api$|/each_bug.*" "" name ${test})
  list(FIND long ${name} rank)
  math(EXPR cost "${rank} + 2")
  if(test MATCHES "${computing}")
    set(slots computing:1)
  elseif(name IN_LIST waiting)
    set(slots waiting:1)
  else()
    set(slots mixed:1)
  endif()
  if(test MATCHES "^(unit|paper|script|mesh)/")
    set(cost 0) # the short C tests fill the end
  endif()
  file(APPEND ${script}
    "set_tests_properties([[${test}]] PROPERTIES RESOURCE_GROUPS ${slots} COST ${cost})\n")
  if(test MATCHES "^(integration|stress)/" AND NOT test IN_LIST of_this_build)
    file(APPEND ${script} "if(DEFINED ENV{TEST_PROGRAMS})\n"
      "  set_tests_properties([[${test}]] PROPERTIES ENVIRONMENT_MODIFICATION \"${other_programs}\")\n"
      "endif()\n")
  endif()
endfunction()

# CMake cannot set the properties of another directory's tests, but a script that ctest reads can.
set(script ${CMAKE_CURRENT_BINARY_DIR}/schedule.cmake)
file(WRITE ${script} "")
set_property(DIRECTORY PROPERTY TEST_INCLUDE_FILES ${script})
get_property(folders DIRECTORY .. PROPERTY SUBDIRECTORIES)
foreach(folder .. ${folders})
  get_property(tests DIRECTORY ${folder} PROPERTY TESTS)
  foreach(test IN LISTS tests)
    schedule(${test})
  endforeach()
endforeach()
