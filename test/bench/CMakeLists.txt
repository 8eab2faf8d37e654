# What measures: phalanx-load makes load, echo_server is the limit to compare with, log_commit,
# first_answer, links, watchers and consensus measure one thing each. run.sh brings most of them together.
function(phalanx_bench name)
  add_executable(${name} ${ARGN})
  phalanx_include(${name} PRIVATE src)
  target_link_libraries(${name} PRIVATE phalanx_version phalanx_flags m)
  phalanx_link_rooms(${name} rpc store kv raft ground)
endfunction()

phalanx_bench(phalanx-load load.c load_options.c)
phalanx_bench(log_commit log_commit.c)
phalanx_bench(first_answer first_answer.c)
phalanx_bench(links links.c)
phalanx_bench(watchers watchers.c)
target_link_libraries(watchers PRIVATE grpc)
phalanx_bench(consensus consensus.c)

phalanx_bench(echo_server echo_server.c)
target_link_libraries(echo_server PRIVATE grpc)
