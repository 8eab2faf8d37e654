# Labels the integration tests by area, for `make integration AREA=backup`. A test belongs to each
# area whose pattern matches its file name, and to `other` if none does.

set(PHALANX_AREAS api backup cli cluster deploy etcd limits observability recovery security storage)

# src/rpc, src/gateway, src/kv, src/watch
set(area_api "^(api|any_node|clients|examples|examples_protocol|folders|request_id|linear|links|origin|recipes)$|gateway|grpc|pipeline|watch|large_|_lock|undo")
# src/backup
set(area_backup "backup|lineage|lost_cluster")
# cmd/phalanx
set(area_cli "^(cli|access|doctor|inspect|load|recipes)$|^cli_|undo|import|export")
# src/raft, src/replica, src/detour, src/peers, src/members, src/gossip, src/bootstrap, src/lifecycle
set(area_cluster "^(any_node|bootstrap|catch_up|chaos|cli_cluster|cli_quorum|copies|detour|discovery|dns|failover|harmless_faults|identity|laptop|long_names|mesh|ok_to_stop|partition|pause|restart|rolling|shutdown|soak|strangers|wiped)$|member")
# deploy, scripts, docs, cmd/server/settings
set(area_deploy "^(deploy|deploy_.*|docs|etcd_flags|flakes|lint_selection|listeners|package|release|run|settings|statefulset|verify)$|chart|helm")
# src/rpc/etcd, src/etcd_data, cmd/server/settings/etcd
set(area_etcd "etcd|gateway|member_lifecycle|convert")
# src/admission
set(area_limits "hostile|large_|limits|noisy|rude|disk_full|memory|quota")
# src/debug, src/findings, src/monitor, src/series
set(area_observability "^(alerts|audit|cli_clients|cpu_shortage|dashboard|dashboard_cluster|dashboard_controls|dashboard_drafts|dashboard_edit|dashboard_folder|dashboard_freeze|dashboard_mirrors|dashboard_rollback|dashboard_together|dashboard_tree|dashboard_values|debug|divergence|doctor|false_alarms|first_mistakes|history|key_browser|mesh_view|monitor|probes|protections|readiness|space_alerts|stack_trace)$")
# src/recovery, src/snapshots, src/lifecycle
set(area_recovery "ownership|recover|restore|rebuild|repair|cut_short|startup|from_etcd|import_|lost_cluster|wiped|convert")
# src/auth, src/pki, src/rpc/transport
set(area_security "^(access|audit|compromise|hidden_values|listeners|perimeter|protections|revocations|secrets|strangers)$|auth|tls|token|credentials|permissions|cluster_key|key_rotation")
# src/store, src/runtime
set(area_storage "crash|damage|defragment|disk|powercut|repair|^retention$|sandbox|stored_|transient_errors")

function(phalanx_areas_of test ret_areas)
  string(REGEX REPLACE "^integration/|_test$" "" name ${test})
  set(areas)
  foreach(area IN LISTS PHALANX_AREAS)
    if(name MATCHES "${area_${area}}")
      list(APPEND areas ${area})
    endif()
  endforeach()
  if(NOT areas)
    set(areas other)
  endif()
  set(${ret_areas} ${areas} PARENT_SCOPE)
endfunction()
