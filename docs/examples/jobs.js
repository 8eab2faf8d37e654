// Configuration, service discovery and a lock with the etcd3 library. Run it as "From a client library" in
// docs/use.md describes.
const { readFileSync } = require('fs');
const { Etcd3 } = require('etcd3');

async function main() {
  const client = new Etcd3({
    hosts: process.env.PHALANX_ADDR.split(','),
    credentials: {
      rootCertificate: readFileSync('certs/ca.pem'),
      certChain: readFileSync('certs/web.pem'),
      privateKey: readFileSync('certs/web.key'),
    },
    defaultCallOptions: ({ isStream }) => isStream ? {} : { deadline: Date.now() + 10000 },
    grpcOptions: {
      'grpc.ssl_target_name_override': 'phalanx.internal',
      'grpc.keepalive_time_ms': 10000, // only pings reveal a host that has lost power
      'grpc.keepalive_timeout_ms': 5000,
      'grpc.max_receive_message_length': -1, // a large delete is one watch response
      callInvocationTransformer: (call) => { // a partitioned node then ends its streams
        if (call.methodDefinition.responseStream) call.metadata.set('hasleader', 'true');
        return call;
      },
    },
  });

  // Configuration: read, then watch from the next revision, so that no change is missed.
  const { header, kvs } = await client.getAll().prefix('config/').exec();
  const show = ({ key, value }) => console.log(`${key}: ${value}`.trim());
  kvs.forEach(show);
  const watcher = await client.watch().prefix('config/').startRevision(`${BigInt(header.revision) + 1n}`).create();
  watcher.on('put', show);

  // Service discovery: the library renews the lease, and the key ends with it.
  const lease = client.lease(10).on('lost', () => process.exit(1));
  await lease.put('services/web/b').value('127.0.0.1:8181');
  console.log(await client.getAll().prefix('services/web/').keys());

  // A lock: only one candidate at a time is elected.
  const campaign = client.election('report').campaign('host-1');
  await campaign.wait();
  console.log('working alone');
  await campaign.resign();

  await watcher.cancel();
  await lease.revoke();
  client.close();
}

main();
