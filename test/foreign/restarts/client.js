// The workload of test/integration/support/restarts.py, by grpc-js.
const fs = require('fs');
const path = require('path');
const { promisify } = require('util');
const { setTimeout: sleep } = require('timers/promises');
const grpc = require('@grpc/grpc-js');
const loader = require('@grpc/proto-loader');

const TTL_S = 3;
const PAUSE_MS = 20;
const TIMEOUT_MS = 30000;

const [addresses, name, ...files] = process.argv.slice(2);
const [ca, cert, privateKey] = files.map((file) => fs.readFileSync(file));
const credentials = ca ? grpc.credentials.createSsl(ca, privateKey, cert) : grpc.credentials.createInsecure();
const api = grpc.loadPackageDefinition(
  loader.loadSync(['kv', 'lease', 'watch'].map((file) => `etcd/${file}.proto`), {
    includeDirs: [path.join(__dirname, '../../../proto')],
    longs: String,
  }),
).etcdserverpb;
const options = { 'grpc.ssl_target_name_override': 'localhost' };
const [kv, leases, watches] = [api.KV, api.Lease, api.Watch].map(
  (Service) => new Service(`ipv4:${addresses}`, credentials, options),
);
const key = Buffer.from(name);

async function write() {
  const put = promisify(kv.put.bind(kv));
  for (; ; await sleep(PAUSE_MS)) {
    await put({ key, value: Buffer.from('value') }, { deadline: Date.now() + TIMEOUT_MS }).then(
      () => console.log('put'),
      (error) => console.log('failed', error.message),
    );
  }
}

// A stream that ends with UNAVAILABLE is opened again.
function resume(stream, open) {
  stream.on('error', (error) => {
    if (error.code !== grpc.status.UNAVAILABLE) console.log('failed', error.message);
    setTimeout(open, PAUSE_MS);
  });
}

function watch(from) {
  const stream = watches.watch();
  stream.write({ createRequest: { key, startRevision: from } });
  stream.on('data', ({ events = [] }) => {
    for (const event of events) {
      from = Number(event.kv.modRevision) + 1;
      console.log('event', event.kv.version);
    }
  });
  resume(stream, () => watch(from));
}

function renew(ID) {
  const stream = leases.leaseKeepAlive();
  const timer = setInterval(() => stream.write({ ID }), (TTL_S * 1000) / 3);
  stream.write({ ID });
  stream.on('data', ({ TTL }) => console.log(Number(TTL) > 0 ? 'renewed' : 'lost'));
  stream.on('error', () => clearInterval(timer));
  resume(stream, () => renew(ID));
}

leases.leaseGrant({ TTL: TTL_S }, (error, lease) => {
  if (error) throw error;
  renew(lease.ID);
  watch(1);
  write();
});
