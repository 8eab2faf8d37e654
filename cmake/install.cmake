# What `make install` and `make dist` install, below the prefix: the programs,
# their manual pages and completions, the systemd unit, and the protocol's files.

set(manual ${CMAKE_BINARY_DIR}/manual)
set(made _phalanx phalanx.bash phalanx.fish phalanx.1 phalanx-server.8 phalanx-etcd.8)
list(TRANSFORM made PREPEND ${manual}/)
add_custom_command(
  OUTPUT ${made}
  COMMAND ${CMAKE_SOURCE_DIR}/scripts/manual.sh
    $<TARGET_FILE:phalanx-server> $<TARGET_FILE:phalanx> ${manual}
  DEPENDS phalanx-server phalanx
    ${CMAKE_SOURCE_DIR}/scripts/manual.sh ${CMAKE_SOURCE_DIR}/src/os/exit_status.h
  COMMENT "Writing the manual pages"
  VERBATIM)
add_custom_target(manual ALL DEPENDS ${made})

install(TARGETS phalanx-server phalanx RUNTIME DESTINATION bin)
install(PROGRAMS cmd/phalanx-etcd DESTINATION bin)
configure_file(cmd/phalanx-etcd ${CMAKE_BINARY_DIR}/bin/phalanx-etcd COPYONLY)
install(FILES ${manual}/phalanx.1 DESTINATION share/man/man1)
install(FILES ${manual}/phalanx-server.8 ${manual}/phalanx-etcd.8 DESTINATION share/man/man8)
install(FILES ${manual}/phalanx.bash RENAME phalanx
  DESTINATION share/bash-completion/completions)
install(FILES ${manual}/phalanx.fish DESTINATION share/fish/vendor_completions.d)
install(FILES ${manual}/_phalanx DESTINATION share/zsh/site-functions)
install(FILES deploy/helm/phalanx/alerts.yaml deploy/grafana.json DESTINATION share/phalanx)
# Hosts need this example, and minimal systems leave out share/doc.
install(PROGRAMS docs/examples/confirm-reload DESTINATION share/phalanx)
install(DIRECTORY deploy/kubernetes deploy/helm DESTINATION share/phalanx)
install(DIRECTORY proto/phalanx proto/etcd DESTINATION share/phalanx/proto FILES_MATCHING PATTERN *.proto)
install(FILES README.md CHANGELOG.md SECURITY.md LICENSE deploy/phalanx.env third_party/ADVISORIES.md
  DESTINATION share/doc/phalanx)
install(DIRECTORY docs DESTINATION share/doc/phalanx
  FILES_MATCHING PATTERN *.md PATTERN *.png PATTERN client.py PATTERN client.js
  PATTERN main.go PATTERN go.mod PATTERN go.sum PATTERN jobs.js PATTERN confirm-reload
  PATTERN internals EXCLUDE PATTERN docs/examples/*/phalanx EXCLUDE PATTERN node_modules EXCLUDE)
install(SCRIPT cmake/unlink_sources.cmake)

# The unit names the programs where they are installed, which is known only then.
install(CODE "
  file(READ \"${CMAKE_SOURCE_DIR}/deploy/phalanx.service\" unit)
  string(REPLACE /usr/local/ \${CMAKE_INSTALL_PREFIX}/ unit \"\${unit}\")
  file(WRITE \"${manual}/phalanx.service\" \"\${unit}\")")
install(FILES ${manual}/phalanx.service DESTINATION lib/systemd/system)
