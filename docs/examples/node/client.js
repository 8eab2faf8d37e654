// A Phalanx client to copy into your program. It fails over, and applies each write once.
//
//   npm install @grpc/grpc-js @grpc/proto-loader
//   printf 'put app/color blue\nincrement app/visits\n' | node client.js
//   node client.js watch app/
//
// It needs Node.js 26, and loads proto/phalanx/v1/kv.proto from beside this file. PHALANX_ADDR lists the nodes.
// For mutual TLS, PHALANX_TLS_CA, PHALANX_TLS_CERT and PHALANX_TLS_KEY name files, or hold PEM text as in an invitation.
// With your own CA, set PHALANX_TLS_NAME to a name in every node's certificate.
const { randomBytes } = require('node:crypto');
const { readFileSync } = require('node:fs');
const { createInterface } = require('node:readline');
const { setTimeout: sleep } = require('node:timers/promises');
const grpc = require('@grpc/grpc-js');
const loader = require('@grpc/proto-loader');

const ATTEMPT_MS = 5000;
const RETRY_MS = 60000;
const WRITES_PER_ID = 256; // after an idle hour, the cluster refuses a higher sequence

const OPTIONS = {
  'grpc.keepalive_time_ms': 10000, // only pings reveal a host that has lost power
  'grpc.keepalive_timeout_ms': 5000,
  'grpc.max_receive_message_length': -1, // a large delete is one watch response
  'grpc.use_local_subchannel_pool': 1, // a new channel makes a new connection
  // If a name stands for several nodes, pick one at random.
  'grpc.service_config': '{"loadBalancingConfig": [{"pick_first": {"shuffleAddressList": true}}]}',
};

const { KVService } = grpc.loadPackageDefinition(loader.loadSync('phalanx/v1/kv.proto', {
  includeDirs: [`${__dirname}/proto`], longs: Number, defaults: true,
})).phalanx.v1;

// An invitation has the text on one line, and `docker run --env-file` keeps its quotes.
const readPem = (value) => (value.includes('-----BEGIN')
  ? Buffer.from(value.replaceAll('"', '').replaceAll('\\n', '\n')) : readFileSync(value));

function connect(address) {
  if (!process.env.PHALANX_TLS_CA) return new KVService(address, grpc.credentials.createInsecure(), OPTIONS);
  const files = ['CA', 'KEY', 'CERT'].map((name) => readPem(process.env[`PHALANX_TLS_${name}`]));
  const options = { ...OPTIONS, 'grpc.ssl_target_name_override': process.env.PHALANX_TLS_NAME || 'phalanx.internal' };
  return new KVService(address, grpc.credentials.createSsl(...files), options);
}

const isSessionLost = (error) => error.details?.startsWith('request_id:');

// ABORTED usually means that the leader changed. A broken connection can give any of the last three codes.
const isTransient = (error) => !isSessionLost(error) && [
  'UNAVAILABLE', 'DEADLINE_EXCEEDED', 'RESOURCE_EXHAUSTED', 'ABORTED', 'CANCELLED', 'INTERNAL', 'UNKNOWN',
].includes(grpc.status[error.code]);

function pauseAfter(error) {
  console.warn(`trying the next node after ${error.message}`);
  return sleep(100 + 400 * Math.random());
}

// Calls may run concurrently. They reject with gRPC's error, after which a write may have been applied.
class Client {
  #addresses;
  #connections = 0;
  #kv = null;
  #clientId;
  #sequence;

  constructor(addresses) {
    this.#addresses = addresses;
    this.#startSession();
  }

  get(key) {
    return this.#call('get', { key: Buffer.from(key) });
  }

  // Returns the write's revision. With prevRevision, fails with FAILED_PRECONDITION if the key has changed.
  async put(key, value, prevRevision) {
    if (this.#sequence === WRITES_PER_ID) this.#startSession();
    const requestId = { clientId: this.#clientId, sequence: ++this.#sequence };
    const request = { key: Buffer.from(key), value: Buffer.from(value), prevRevision, requestId };
    return (await this.#call('put', request)).revision;
  }

  // Adds 1 to a counter by compare-and-swap. Returns the write's revision.
  async increment(key) {
    for (;;) {
      const current = await this.get(key);
      try {
        return await this.put(key, `${BigInt(current.value.toString()) + 1n}`, current.modRevision);
      } catch (error) {
        if (error.code !== grpc.status.FAILED_PRECONDITION) throw error;
      }
    }
  }

  // Yields a listing of all keys, and then each change once. After a restore, or a compaction that it has
  // fallen behind, it yields a listing again: its keys replace those that you have.
  async *watch(prefixText) {
    const prefix = Buffer.from(prefixText, 'utf8');
    for (;;) {
      const { revision, items } = await this.#scan(prefix);
      const listed = new Map(items.filter((item) => item.modRevision > revision)
        .map((item) => [item.key.toString('hex'), item.modRevision]));
      yield { isListing: true, changes: items.map((item) => ({ deleted: false, item })) };
      // The later pages of the scan had some of the changes.
      const isNew = ({ item }) => item.modRevision > (listed.get(item.key.toString('hex')) ?? 0);
      for await (const changes of this.#follow(prefix, revision)) {
        yield { isListing: false, changes: changes.filter(isNew) };
      }
    }
  }

  // Returns the revision of the first page, and the items of all pages.
  async #scan(prefix) {
    const end = prefix.map((byte, i) => i === prefix.length - 1 ? byte + 1 : byte); // UTF-8 has no byte 0xff
    let page = await this.#call('scan', { start: prefix, end }, Infinity);
    const { revision, items } = page;
    while (page.more) {
      page = await this.#call('scan', { start: Buffer.concat([items.at(-1).key, Buffer.of(0)]), end }, Infinity);
      for (const item of page.items) items.push(item);
    }
    return { revision, items };
  }

  // Yields the changes after the revision. Returns if they are compacted.
  async *#follow(prefix, revision) {
    const metadata = new grpc.Metadata();
    metadata.set('hasleader', 'true'); // or a partitioned node keeps the stream open and sends nothing
    for (let attempt = 0; ; attempt++) {
      const kv = connect(this.#addresses[attempt % this.#addresses.length]);
      const stream = kv.watch({ key: prefix, prefix: true, fromRevision: revision + 1 }, metadata);
      const connecting = setTimeout(() => stream.cancel(), ATTEMPT_MS); // the first response comes at once
      let pending = [];
      try {
        for await (const response of stream) {
          clearTimeout(connecting);
          pending = pending.concat(response.changes);
          if (pending.at(-1)?.item.modRevision > response.revision) continue; // the rest of a large revision follows
          if (pending.length > 0) yield pending;
          [revision, pending] = [response.revision, []];
        }
      } catch (error) {
        if (error.code === grpc.status.OUT_OF_RANGE) return;
        if (!isTransient(error)) throw error;
        await pauseAfter(error);
      } finally {
        clearTimeout(connecting);
        stream.on('error', () => {}).cancel(); // cancelling emits an error
        kv.close();
      }
    }
  }

  // Sends the same request to one node after the other.
  async #call(method, request, retryMs = RETRY_MS) {
    const giveUpAt = performance.now() + retryMs;
    for (;;) {
      const kv = this.#kv ??= connect(this.#addresses[this.#connections++ % this.#addresses.length]);
      try {
        return await new Promise((resolve, reject) => kv[method](
          request, { deadline: Date.now() + ATTEMPT_MS }, (error, response) => error ? reject(error) : resolve(response)));
      } catch (error) {
        if (isSessionLost(error)) this.#startSession();
        if (!isTransient(error)) throw error;
        if (this.#kv === kv) { // gRPC would stay with a node that has lost its quorum
          this.#kv = null;
          kv.close();
        }
        if (performance.now() > giveUpAt) throw error;
        await pauseAfter(error);
      }
    }
  }

  #startSession() {
    this.#clientId = `${randomBytes(8).readBigUInt64LE() | 1n}`;
    this.#sequence = 0;
  }
}

async function main(args) {
  const client = new Client((process.env.PHALANX_ADDR ?? '127.0.0.1:9000').split(','));
  if (args.length === 2 && args[0] === 'watch') {
    for await (const { isListing, changes } of client.watch(args[1])) {
      if (isListing) console.log('listing');
      for (const { deleted, item } of changes) {
        console.log(`${item.modRevision} ${deleted ? `delete ${item.key}` : `put ${item.key} ${item.value}`}`);
      }
    }
  } else if (args.length > 0) {
    throw new Error("the only arguments are 'watch PREFIX'; PHALANX_ADDR lists the nodes");
  }
  for await (const line of createInterface({ input: process.stdin })) {
    const [command, ...words] = line.trim().split(/\s+/);
    if (command === 'put' && words.length === 2) console.log(`revision ${await client.put(...words)}`);
    else if (command === 'increment' && words.length === 1) console.log(`revision ${await client.increment(...words)}`);
    else throw new Error("each line must be 'put KEY VALUE' or 'increment KEY'");
  }
}

module.exports = { Client };
if (require.main === module) main(process.argv.slice(2));
