# Directed tests once more, with code that has planted bugs to switch on. What
# the simulations find after some seeds or after many, one of these finds always.

file(GLOB planted_sources CONFIGURE_DEPENDS
  ${CMAKE_SOURCE_DIR}/src/raft/*.c ${CMAKE_SOURCE_DIR}/src/replica/*.c
  ${CMAKE_SOURCE_DIR}/src/kv/*.c ${CMAKE_SOURCE_DIR}/src/lifecycle/*.c
  ${CMAKE_SOURCE_DIR}/src/bootstrap/*.c ${CMAKE_SOURCE_DIR}/src/gossip/*.c)
list(FILTER planted_sources EXCLUDE REGEX "/(address|dns|seal|udp)\\.c$")
foreach(part peers/peers store/log/install store/log/recover store/log/segment store/state/flush_finish)
  list(APPEND planted_sources ${CMAKE_SOURCE_DIR}/src/${part}.c)
endforeach()

add_library(phalanx_planted OBJECT ${planted_sources} chosen.c)
phalanx_include(phalanx_planted PRIVATE src cmd)
target_compile_definitions(phalanx_planted PRIVATE PHALANX_PLANTS)
target_link_libraries(phalanx_planted PRIVATE phalanx_version phalanx_flags)

# Which tests are to catch the bugs of which simulation's list, in the order in
# which they are asked: first those that find most, last those that take longest.
set(programs)
function(phalanx_planted_tests simulation)
  foreach(test IN LISTS ARGN)
    string(REGEX REPLACE ".*/" "" name ${test})
    add_executable(planted_${name} ${CMAKE_SOURCE_DIR}/test/${test}_test.c
      $<TARGET_OBJECTS:phalanx_planted>)
    set_target_properties(planted_${name} PROPERTIES
      RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/test/planted OUTPUT_NAME ${name}_test)
    phalanx_include(planted_${name} PRIVATE src cmd test test/unit)
    target_link_libraries(planted_${name} PRIVATE
      phalanx_unit_support phalanx_test_support phalanx_flags phalanx_version cmocka)
    string(APPEND programs "${simulation} $<TARGET_FILE:planted_${name}>\n")
  endforeach()
  set(programs ${programs} PARENT_SCOPE)
endfunction()

phalanx_planted_tests(phalanx-sim script/script unit/raft/raft_lease unit/raft/raft_grant
  unit/raft/raft_replicate unit/raft/raft_election unit/raft/raft_quorum unit/raft/raft_read
  unit/raft/raft_recv_append unit/raft/raft_commit unit/replica/handshake unit/raft/raft
  unit/replica/replica_reconfigure
  unit/replica/replica_requests unit/replica/replica_leases unit/replica/replica_read_lease
  unit/replica/replica_history unit/replica/replica_install unit/kv/txn unit/kv/auth unit/kv/lease
  unit/kv/compaction unit/kv/version paper/thesis sim/store unit/store/state_flush
  unit/store/log_recover unit/peers/peers unit/raft/raft_planet sim/engine)
target_link_libraries(planted_store PRIVATE phalanx_sim)
phalanx_planted_tests(bootstrap-sim unit/bootstrap/bootstrap unit/lifecycle/lifecycle)
phalanx_planted_tests(gossip-sim unit/gossip/gossip_update unit/gossip/gossip)
file(GENERATE OUTPUT ${CMAKE_BINARY_DIR}/test/planted/programs CONTENT "${programs}")

add_test(NAME planted/each_bug_is_caught_by_a_directed_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/plants.sh ${CMAKE_BINARY_DIR})
set_tests_properties(planted/each_bug_is_caught_by_a_directed_test
  PROPERTIES LABELS planted TIMEOUT 900 COST 100)
