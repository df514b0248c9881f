// Load for switches_test.py from ioredis and node-redis, with default settings, until standard input closes.
// Prints "ready", and at the end a JSON object: for each client, its rounds and a count of each error.
// usage: switch_load.mjs DIRECTORY PORT...      DIRECTORY contains node_modules
import assert from 'node:assert/strict';
import {createRequire} from 'node:module';

const [directory, ...ports] = process.argv.slice(2);
const require = createRequire(directory + '/');
const Redis = require('ioredis');
const {createClient} = require('redis');

const libraries = {
  'ioredis': port => {
    const client = new Redis(port);
    return {client, connect() {}, close: () => client.quit(),
            mset: rows => client.mset(rows), mget: keys => client.mget(keys), setex: (...words) => client.setex(...words)};
  },
  'node-redis': port => {
    const client = createClient({url: `redis://127.0.0.1:${port}`});
    return {client, connect: () => client.connect(), close: () => client.close(),
            mset: rows => client.mSet(rows), mget: keys => client.mGet(keys), setex: (...words) => client.setEx(...words)};
  },
};

let stopped = false;
process.stdin.on('end', () => { stopped = true; }).resume();
const results = {};

async function round({client, mset, mget, setex}, [a, b, c, d], value) {
  assert.equal(await client.set(a, value), 'OK');
  assert.equal(await client.get(a), value);
  // Both libraries pipeline commands that are issued together.
  assert.deepEqual(await Promise.all([mset({[b]: value, [c]: value}), setex(d, 600, value), mget([a, b, c, d])]),
                   ['OK', 'OK', [value, value, value, value]]);
  assert.equal(await client.del(a), 1);
  assert.equal(await client.del([b, c]), 2);
  assert.deepEqual(await mget([a, b, c, d]), [null, null, null, value]);
}

async function run(name, library) {
  const result = results[name] = {rounds: 0, errors: {}};
  const count = error => { result.errors[error.message] = (result.errors[error.message] ?? 0) + 1; };
  library.client.on('error', count);
  await library.connect();
  const keys = [...'abcd'].map(letter => `${name}:${letter}`);
  while (!stopped) {
    await round(library, keys, String(result.rounds)).catch(count);
    result.rounds += 1;
    if (result.rounds === 1 && Object.values(results).every(one => one.rounds > 0)) console.log('ready');
  }
  await library.close();
}

await Promise.all(Object.entries(libraries).flatMap(([name, open]) => ports.map(port => run(`${name}:${port}`, open(Number(port))))));
console.log(JSON.stringify(results));
