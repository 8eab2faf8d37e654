add_subdirectory(server)
add_subdirectory(phalanx)
add_subdirectory(launcher)
