phalanx_program(phalanx cli
  FOLDERS line output client shared shared/* complete
    keys keys/* changes config config/* coordination monitoring monitoring/* maintenance backup migration
    membership security setup
  PRIVATE crypto json-c sodium z
  ROOMS about backup debug mirrors findings health rpc pki gossip recovery etcd_data store kv raft ground)

# The loader searches the libraries in link order, and reaches gRPC's C++ runtime only after some
# forty others. Naming it directly shortens the start of every command.
get_filename_component(grpc_folder ${grpc_LIBRARY} DIRECTORY)
if(EXISTS ${grpc_folder}/libstdc++.so.6)
  target_link_options(phalanx PRIVATE
    LINKER:--push-state,--no-as-needed ${grpc_LIBRARY} ${grpc_folder}/libstdc++.so.6 LINKER:--pop-state)
endif()
