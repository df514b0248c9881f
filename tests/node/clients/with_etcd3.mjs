// Uses npm's etcd3 for etcd_clients_test.py.
// usage: with_etcd3.mjs MODULES ENDPOINTS calls              runs the common calls and checks their results
//        with_etcd3.mjs MODULES ENDPOINTS follow PREFIX TTL  holds a lease on a key, and prints each key put under PREFIX
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import path from 'node:path';

const [modules, endpoints, mode, prefix, ttl] = process.argv.slice(2);
const { Etcd3, EtcdLockFailedError } = createRequire(path.resolve(modules, 'package.json'))('etcd3');
const client = new Etcd3({ hosts: endpoints.split(',') });

async function calls() {
  const store = client.namespace('npm/');
  await store.put('a').value('1');
  await store.put('b').value('2');
  assert.equal(await store.get('a').string(), '1');
  assert.equal(await store.get('absent').string(), null);
  assert.deepEqual(await store.getAll().strings(), { a: '1', b: '2' });
  assert.deepEqual(await store.getAll().sort('Key', 'Descend').limit(1).keys(), ['b']);
  assert.equal(await store.getAll().count(), 2);
  assert.equal((await store.put('a').value('3').getPrevious()).value.toString(), '1');

  const swap = () => store.if('a', 'Value', '==', '3').then(store.put('a').value('4')).else(store.get('a')).commit();
  assert.equal((await swap()).succeeded, true);
  assert.equal((await swap()).responses[0].response_range.kvs[0].value.toString(), '4');
  const increment = () => store.stm({ retries: 20 }).transact(async tx => tx.put('b').value((await tx.get('b').number()) + 1));
  await Promise.all([increment(), increment(), increment()]);
  assert.equal(await store.get('b').number(), 5);

  const lease = store.lease(60);
  const { header } = await lease.put('leased').value('x');
  const watcher = await store.watch().key('leased').startRevision(String(Number(header.revision) + 1)).withPreviousKV().create();
  const deleted = once(watcher, 'delete');
  assert.equal((await lease.keepaliveOnce()).TTL, '60');
  await lease.revoke();
  assert.equal((await deleted)[1].value.toString(), 'x');
  await watcher.cancel();

  const lock = await store.lock('lock').acquire();
  await assert.rejects(store.lock('lock').acquire(), EtcdLockFailedError);
  await lock.release();

  const election = store.election('election');
  const campaign = election.campaign('first');
  await once(campaign, 'elected');
  assert.deepEqual(Object.values(await store.getAll().prefix('election').strings()), ['first']);
  await campaign.resign();

  assert.equal((await store.delete().all()).deleted, '2');
  process.stdout.write('passed\n', () => process.exit()); // the client's timers would keep the process alive
}

async function follow() {
  const lease = client.lease(Number(ttl));
  lease.on('lost', error => console.log(`lease lost: ${error}`));
  const { header } = await lease.put('held/npm').value('x');
  const watcher = await client.watch().prefix(prefix).startRevision(header.revision).create();
  watcher.on('put', row => console.log(row.key.toString()));
  console.log('ready');
}

await { calls, follow }[mode]();
