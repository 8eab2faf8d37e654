# Directed tests once more, with code that has planted bugs to switch on. What
# the simulations find after some seeds or after many, one of these finds always.

file(GLOB planted_sources CONFIGURE_DEPENDS
  ${CMAKE_SOURCE_DIR}/src/raft/*.c ${CMAKE_SOURCE_DIR}/src/replica/*.c
  ${CMAKE_SOURCE_DIR}/src/kv/*.c ${CMAKE_SOURCE_DIR}/src/lifecycle/*.c
  ${CMAKE_SOURCE_DIR}/src/bootstrap/*.c ${CMAKE_SOURCE_DIR}/src/gossip/*.c)
list(FILTER planted_sources EXCLUDE REGEX "/gossip/(address|dns|seal|udp)\\.c$")
foreach(part peers/peers store/log/install store/log/recover store/log/segment store/state/flush_finish)
  list(APPEND planted_sources ${CMAKE_SOURCE_DIR}/src/${part}.c)
endforeach()

add_library(phalanx_planted OBJECT ${planted_sources} chosen.c)
phalanx_include(phalanx_planted PRIVATE src cmd)
target_compile_definitions(phalanx_planted PRIVATE PHALANX_PLANTS)
target_link_libraries(phalanx_planted PRIVATE phalanx_version phalanx_flags)

set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS catchers.txt)
file(STRINGS catchers.txt tests REGEX "^[a-z]")
list(TRANSFORM tests REPLACE " .*" "")
list(REMOVE_DUPLICATES tests)
foreach(test IN LISTS tests)
  string(REGEX REPLACE ".*/" "" name ${test})
  add_executable(planted_${name} ${CMAKE_SOURCE_DIR}/test/${test}_test.c
    $<TARGET_OBJECTS:phalanx_planted>)
  set_target_properties(planted_${name} PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/test/planted OUTPUT_NAME ${name}_test)
  phalanx_include(planted_${name} PRIVATE src cmd test test/unit)
  target_link_libraries(planted_${name} PRIVATE
    phalanx_unit_support phalanx_test_support phalanx_flags phalanx_version cmocka)
  target_link_libraries(planted_${name} PRIVATE phalanx_peers)
endforeach()
target_link_libraries(planted_store PRIVATE phalanx_sim)

add_test(NAME planted/each_bug_is_caught_by_a_directed_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/plants.sh ${CMAKE_BINARY_DIR})
set_tests_properties(planted/each_bug_is_caught_by_a_directed_test
  PROPERTIES LABELS planted TIMEOUT 900 COST 100)
