# The programs that run.sh builds: a reader of the log, and a server with planted bugs.
add_executable(print_log print_log.c)
add_executable(phalanx-server-planted ${CMAKE_SOURCE_DIR}/cmd/server/main.c plants.c
  ${CMAKE_SOURCE_DIR}/test/planted/chosen.c)
target_compile_definitions(phalanx-server-planted PRIVATE PHALANX_PLANTS)
target_link_options(phalanx-server-planted PRIVATE
  LINKER:--wrap=kv__change_put,--wrap=kv_machine_history)
foreach(name print_log phalanx-server-planted)
  phalanx_include(${name} PRIVATE src cmd)
  target_link_libraries(${name} PRIVATE phalanx_version phalanx_flags)
  phalanx_link_rooms(${name} server)
endforeach()
add_dependencies(planted phalanx-server-planted)
