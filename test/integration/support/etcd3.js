// The npm package etcd3 on a cluster: node etcd3.js HOST:PORT,...
// Whoever runs it reads its lines. After "watching", nodes may die; it goes on once it reads a line.
const assert = require('assert');
const readline = require('readline');
const { Etcd3, EtcdLockFailedError } = require('etcd3');

const client = new Etcd3({ hosts: process.argv[2].split(','), dialTimeout: 2000 });
const lines = readline.createInterface({ input: process.stdin })[Symbol.asyncIterator]();

const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

async function keys() {
  await client.put('a/1').value('zero');
  const { value } = await client.put('a/1').value('one').getPrevious();
  assert.strictEqual(value.toString(), 'zero');
  await client.put('a/2').value(Buffer.from([0, 255]));
  await client.put('b').value('3');
  assert.strictEqual(await client.get('a/1').string(), 'one');
  assert.strictEqual(await client.get('b').number(), 3);
  assert.strictEqual(await client.get('missing').string(), null);
  assert.deepStrictEqual(await client.getAll().prefix('a/').sort('Key', 'Descend').keys(), ['a/2', 'a/1']);
  assert.deepStrictEqual(await client.getAll().prefix('a/').limit(1).strings(), { 'a/1': 'one' });
  assert((await client.get('a/2').buffer()).equals(Buffer.from([0, 255])));
  assert.strictEqual((await client.delete().prefix('a/')).deleted, '2');
}

async function transactions() {
  const swap = (from, to) => client.if('b', 'Value', '==', from)
    .then(client.put('b').value(to)).else(client.get('b')).commit();
  assert((await swap('3', '4')).succeeded);
  const refused = await swap('3', '5');
  assert(!refused.succeeded);
  assert.strictEqual(refused.responses[0].response_range.kvs[0].value.toString(), '4');
  const add = () => client.stm({ retries: 100 }).transact(async (tx) =>
    tx.put('b').value(await tx.get('b').number() + 1));
  await Promise.all(Array.from({ length: 10 }, add));
  assert.strictEqual(await client.get('b').number(), 14);
}

async function leases() {
  const lease = client.lease(60);
  await lease.put('mine').value('x');
  assert.strictEqual((await lease.keepaliveOnce()).TTL, '60');
  await lease.revoke();
  assert.strictEqual(await client.get('mine').string(), null);
}

async function locks() {
  const order = [];
  const work = (name) => client.lock('L').ttl(60).do(async () => {
    order.push(name);
    await assert.rejects(client.lock('L').acquire(), EtcdLockFailedError);
    order.push(name);
  });
  await work('first');
  await work('second');
  assert.deepStrictEqual(order, ['first', 'first', 'second', 'second']);
}

async function elections() {
  const election = client.election('E', 60);
  const first = election.campaign('first');
  await first.wait();
  const second = election.campaign('second');
  const elected = second.wait(); // it would miss an election that ends before resign() returns
  assert.strictEqual(await election.leader(), 'first');
  await first.resign();
  await elected;
  assert.strictEqual(await election.leader(), 'second');
  await second.resign();
}

// A put that fails may have happened: so a value may come twice, but then as two changes.
async function insist(key, value) {
  for (;;) {
    try {
      return await client.put(key).value(value);
    } catch (error) {
      await pause(50);
    }
  }
}

async function watches() {
  const seen = [];
  let breaks = 0;
  const watcher = await client.watch().prefix('w/').create();
  watcher.on('put', (kv) => seen.push([Number(kv.mod_revision), Number(kv.value)]));
  watcher.on('disconnected', () => breaks++);
  console.log('watching');
  let isOver = false;
  lines.next().then(() => { isOver = true; });
  let count = 0;
  for (; !isOver; count++) {
    await insist(`w/${count % 7}`, count);
    await pause(5);
  }
  while (seen.length === 0 || seen[seen.length - 1][1] !== count - 1)
    await pause(50);
  seen.forEach(([revision, value], i) => {
    const [revisionBefore, valueBefore] = i === 0 ? [0, -1] : seen[i - 1];
    assert(revision > revisionBefore, `out of order or doubled: ${revision}`);
    assert(value === valueBefore || value === valueBefore + 1, `lost: between ${valueBefore} and ${value}`);
  });
  assert(breaks > 0, 'its node never died');
  await watcher.cancel();
}

(async () => {
  for (const story of [keys, transactions, leases, locks, elections, watches]) {
    const limit = setTimeout(() => assert.fail(`${story.name} did not finish`), 300000);
    await story();
    clearTimeout(limit);
  }
  client.close();
  console.log('all is well');
  process.exit(0);
})().catch((error) => { console.error(error); process.exit(1); });
