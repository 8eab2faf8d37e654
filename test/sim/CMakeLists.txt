# The simulator: replicas and their Raft unchanged, in a world of its own. The
# second program has planted bugs to switch on: the same sources, built once
# more, so that no other build has a trace of them.

set(sim_sources)
file(GLOB files CONFIGURE_DEPENDS *.c)
foreach(file IN LISTS files)
  if(NOT file MATCHES "(main|_test)\\.c$")
    list(APPEND sim_sources ${file})
  endif()
endforeach()

function(phalanx_sim_library name)
  add_library(${name} STATIC ${sim_sources} ${CMAKE_SOURCE_DIR}/test/support/memory_base.c
    ${CMAKE_SOURCE_DIR}/test/support/pin_reader.c)
  phalanx_include(${name} PUBLIC src cmd test)
  target_link_libraries(${name} PUBLIC phalanx_version PRIVATE phalanx_flags)
endfunction()

function(phalanx_sim_program name library)
  add_executable(${name} main.c)
  target_link_libraries(${name} PRIVATE ${library} phalanx_flags)
endfunction()

phalanx_sim_library(phalanx_sim)
phalanx_link_rooms(phalanx_sim lifecycle bootstrap replica store kv raft ground)
phalanx_sim_program(phalanx-sim phalanx_sim)

# Its checkers, for histories that real clients recorded (test/integration/support/linear.py).
add_executable(phalanx-history history_main.c)
target_link_libraries(phalanx-history PRIVATE phalanx_sim phalanx_flags)

file(GLOB planted_sources CONFIGURE_DEPENDS
  ${CMAKE_SOURCE_DIR}/src/raft/*.c ${CMAKE_SOURCE_DIR}/src/replica/*.c
  ${CMAKE_SOURCE_DIR}/src/lifecycle/*.c ${CMAKE_SOURCE_DIR}/src/bootstrap/*.c)
list(APPEND planted_sources ${CMAKE_SOURCE_DIR}/src/store/restart.c)
phalanx_sim_library(phalanx_sim_planted)
target_sources(phalanx_sim_planted PRIVATE ${planted_sources})
target_compile_definitions(phalanx_sim_planted PUBLIC PHALANX_PLANTS)
phalanx_link_rooms(phalanx_sim_planted store kv ground)
phalanx_sim_program(phalanx-sim-planted phalanx_sim_planted)

# Other files of the room call these: as objects they come before the room's own.
set(planted_store)
foreach(part log/segment log/install log/recover state/flush_finish)
  list(APPEND planted_store ${CMAKE_SOURCE_DIR}/src/store/${part}.c)
endforeach()
file(GLOB planted_kv CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/src/kv/*.c)
target_sources(phalanx-sim-planted PRIVATE ${planted_store} ${planted_kv})
phalanx_include(phalanx-sim-planted PRIVATE src)

# That it can fail: `make plants` goes through all of them.
add_test(NAME sim/planted_bugs_are_caught
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/caught.sh $<TARGET_FILE:phalanx-sim-planted>)
set_tests_properties(sim/planted_bugs_are_caught PROPERTIES LABELS sim TIMEOUT 900)
