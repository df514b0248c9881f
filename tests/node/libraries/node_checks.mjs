// Node.js lock, rate-limit, cache and session libraries, as their documentation uses them.
// usage: node_checks.mjs DIRECTORY CHECK strong|eventual URL URL URL
// DIRECTORY holds node_modules.
import assert from 'node:assert/strict';
import {once} from 'node:events';
import {createRequire, registerHooks} from 'node:module';
import {setTimeout as sleep} from 'node:timers/promises';
import {pathToFileURL} from 'node:url';
import {isDeepStrictEqual} from 'node:util';

const [directory, check, mode, ...urls] = process.argv.slice(2);
const require = createRequire(directory + '/');
const express = require('express');
// Lets `import()` find the packages that are ES modules only in DIRECTORY too.
const parentURL = pathToFileURL(directory + '/').href;
registerHooks({resolve: (name, context, next) => next(name, context.parentURL === import.meta.url ? {...context, parentURL} : context)});

const ioredisClients = () => urls.map(url => new (require('ioredis'))(url));
const nodeRedisClients = () => Promise.all(urls.map(url => require('redis').createClient({url}).connect()));
const concurrently = (count, work) => Promise.all(Array.from({length: count}, (_, number) => work(number)));

// In a strong namespace the first read must be right. In an eventual one, the nodes get time to converge.
async function settle(read, expected) {
  const until = Date.now() + (mode === 'eventual' ? 30000 : 0);
  let found;
  while (!isDeepStrictEqual(found = await read(), expected) && Date.now() < until) await sleep(10);
  assert.deepEqual(found, expected);
}

// Loses updates unless `withLock(node, work)` runs one piece of work at a time.
async function checkExclusion(clients, withLock) {
  await concurrently(30, number => withLock(number % 3, async () => {
    const client = clients[number % 3];
    await client.set('guarded', Number(await client.get('guarded')) + 1);
  }));
  assert.equal(await clients[0].get('guarded'), '30');
}

async function checkRedlock5(Redlock) {
  const clients = ioredisClients();
  const [first, second] = clients.map(client => new Redlock([client], {retryCount: 0}));
  const lock = await first.acquire(['a', 'b'], 60000);
  await assert.rejects(second.acquire(['b'], 60000), {name: 'ExecutionError'});
  const extended = await lock.extend(600000);
  assert.ok(await clients[2].pttl('a') > 60000);
  await extended.release();
  assert.equal(await clients[2].exists('a', 'b'), 0);
  const patient = clients.map(client => new Redlock([client], {retryCount: 2000, retryDelay: 20, retryJitter: 10}));
  await checkExclusion(clients, (node, work) => patient[node].using(['lock'], 60000, work));
}

async function listen(app) {
  const server = app.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return `http://127.0.0.1:${server.address().port}`;
}

// Six workers change one cart while the leader is killed. The clients must not send a command again by themselves.
async function checkCartThroughFailover(clients, {add, read}) {
  const done = new Map();
  let [next, failures, target] = [0, 0, Infinity];
  let survivor;
  process.stdin.once('data', line => [survivor, target] = [clients[urls.indexOf(String(line).trim())], done.size + 60]);
  await concurrently(6, async worker => {
    while (done.size < target) {
      const item = 'item:' + next++;
      try {
        done.set(item, await add(clients[worker % 3], item));
        if (done.size === 60) console.log('running');
      } catch {
        ++failures;
        await sleep(100);
      }
    }
  });
  const [cart, items] = await read(survivor);
  assert.equal(new Set(done.values()).size, done.size);
  assert.ok(Math.max(...done.values()) <= cart.total && cart.total <= done.size + failures);
  assert.deepEqual([Object.keys(cart).length - 1, items.length], [Number(cart.total), Number(cart.total)]);
  for (const item of done.keys()) assert.ok(cart[item] === '1' && items.includes(item), item);
}

const checks = {
  ioredis_cart_failover: () => checkCartThroughFailover(
    urls.map(url => new (require('ioredis'))(url, {retryStrategy: null}).on('error', () => {})), {
      add: async (client, item) => (await client.multi().hincrby('cart', 'total', 1).hset('cart', item, 1).sadd('items', item).exec())[0][1],
      read: client => Promise.all([client.hgetall('cart'), client.smembers('items')]),
    }),

  node_redis_cart_failover: async () => checkCartThroughFailover(
    await Promise.all(urls.map(url => require('redis').createClient({url, RESP: 3, socket: {reconnectStrategy: false}})
      .on('error', () => {}).connect())), {
      add: async (client, item) => (await client.multi().hIncrBy('cart', 'total', 1).hSet('cart', item, 1).sAdd('items', item).exec())[0],
      read: client => Promise.all([client.hGetAll('cart'), client.sMembers('items')]),
    }),

  // A cluster is one Redis to Redlock, so each instance gets one client.
  async redlock() {
    const Redlock = require('redlock');
    const clients = ioredisClients();
    const [first, second] = clients.map(client => new Redlock([client], {retryCount: 0}));
    const lock = await first.lock(['a', 'b'], 60000);
    await assert.rejects(second.lock('b', 60000), {name: 'LockError'});
    await lock.extend(600000);
    assert.ok(await clients[2].pttl('a') > 60000);
    await lock.unlock();
    assert.equal(await clients[2].exists('a', 'b'), 0);
    const patient = clients.map(client => new Redlock([client], {retryCount: -1, retryDelay: 20, retryJitter: 10}));
    await checkExclusion(clients, async (node, work) => {
      const held = await patient[node].lock('lock', 60000);
      await work();
      await held.unlock();
    });
  },

  redlock_5: () => checkRedlock5(require('redlock5').default),
  redlock_sesamecare: () => checkRedlock5(require('@sesamecare-oss/redlock').Redlock),

  async redis_semaphore_mutex() {
    const {Mutex} = require('redis-semaphore');
    const clients = ioredisClients();
    const held = new Mutex(clients[0], 'job', {lockTimeout: 60000, refreshInterval: 50});
    await held.acquire();
    assert.equal(await new Mutex(clients[1], 'job', {acquireAttemptsLimit: 1}).tryAcquire(), false);
    const expiry = await clients[2].pexpiretime('mutex:job');
    for (let tries = 0; await clients[2].pexpiretime('mutex:job') < expiry + 100; ++tries) {
      assert.ok(tries < 3000, 'the lock is refreshed');
      await sleep(10);
    }
    await held.release();
    assert.equal(await clients[2].exists('mutex:job'), 0);
    await checkExclusion(clients, async (node, work) => {
      const mutex = new Mutex(clients[node], 'job', {lockTimeout: 60000, acquireTimeout: 60000});
      await mutex.acquire();
      await work();
      await mutex.release();
    });
  },

  async rate_limiter_flexible() {
    const {RateLimiterRedis} = require('rate-limiter-flexible');
    for (const [clients, useRedisPackage] of [[ioredisClients(), false], [await nodeRedisClients(), true]]) {
      const limiters = clients.map(storeClient => new RateLimiterRedis({storeClient, useRedisPackage, points: 100, duration: 3600}));
      const allowed = await concurrently(400, number => limiters[number % 3].consume('ann').then(() => true, refusal => {
        if (refusal instanceof Error) throw refusal;
        return false;
      }));
      assert.equal(allowed.filter(Boolean).length, 100);
      const state = await limiters[0].get('ann');
      assert.ok(state.consumedPoints === 400 && state.msBeforeNext > 0 && state.msBeforeNext <= 3600000);
      assert.equal((await limiters[1].reward('ann', 350)).remainingPoints, 50);
      await limiters[2].block('ann', 60);
      await assert.rejects(limiters[0].consume('ann'), refusal => refusal.remainingPoints === 0);
      assert.equal(await limiters[1].delete('ann'), true);
      assert.equal(await limiters[2].get('ann'), null);
    }
  },

  async rate_limit_redis() {
    const {rateLimit} = require('express-rate-limit');
    const {RedisStore} = require('rate-limit-redis');
    const servers = await Promise.all((await nodeRedisClients()).map(client => {
      const store = new RedisStore({sendCommand: (...words) => client.sendCommand(words)});
      return listen(express().use(rateLimit({windowMs: 3600000, limit: 20, store})).get('/', (_, response) => response.end()));
    }));
    const statuses = await concurrently(60, async number => (await fetch(servers[number % 3])).status);
    assert.deepEqual(statuses.sort(), [...Array(20).fill(200), ...Array(40).fill(429)]);
  },

  async fastify_rate_limit() {
    const apps = await Promise.all(ioredisClients().map(async redis => {
      const app = require('fastify')();
      await app.register(require('@fastify/rate-limit'), {redis, max: 20, timeWindow: 3600000});
      return app.get('/', async () => 'hello');
    }));
    const statuses = await concurrently(60, async number => (await apps[number % 3].inject('/')).statusCode);
    assert.deepEqual(statuses.sort(), [...Array(20).fill(200), ...Array(40).fill(429)]);
  },

  // Its script stores a fraction, because the rate does not divide the period.
  async redis_gcra() {
    const limiters = ioredisClients().map(redis => require('redis-gcra')({redis, burst: 20, rate: 7, period: 86400000}));
    const results = await concurrently(60, number => limiters[number % 3].limit({key: 'ann', cost: 3}));
    assert.equal(results.filter(result => !result.limited).length, 6);
    assert.equal((await limiters[0].peek({key: 'ann'})).remaining, 2);
    assert.equal(await limiters[1].reset({key: 'ann'}), true);
    assert.equal((await limiters[2].limit({key: 'ann', cost: 3})).limited, false);
  },

  async express_session() {
    const session = require('express-session');
    const {RedisStore} = await import('connect-redis');
    const clients = await nodeRedisClients();
    const stores = clients.map(client => new RedisStore({client}));
    const servers = await Promise.all(stores.map(store => listen(express()
      .use(session({store, secret: 'test', resave: false, saveUninitialized: false, rolling: true, cookie: {maxAge: 600000}}))
      .get('/login', (request, response) => response.json(request.session.user = 'ann'))
      .get('/user', (request, response) => response.json(request.session.user ?? null))
      .get('/logout', (request, response) => request.session.destroy(error => response.json(error ?? 'bye'))))));
    const login = await fetch(servers[0] + '/login');
    assert.equal(await login.json(), 'ann');
    const headers = {cookie: login.headers.get('set-cookie').split(';')[0]};
    const visit = async (node, path) => (await fetch(servers[node] + path, {headers})).json();
    for (const node of [1, 2]) await settle(() => visit(node, '/user'), 'ann');

    // express-session does not report a failed refresh to the browser, so the TTL is checked.
    const key = 'sess:' + (await stores[0].ids())[0];
    await clients[1].expire(key, 100);
    assert.equal(await visit(1, '/user'), 'ann');
    await settle(async () => await clients[0].ttl(key) > 100, true);

    const [farewell] = await Promise.all([visit(2, '/logout'), concurrently(20, number => visit(number % 2, '/user'))]);
    assert.equal(farewell, 'bye');
    for (const node of [0, 1, 2]) await settle(() => visit(node, '/user'), null);
  },

  // Node 3 serves ten users while it is partitioned for longer than their sessions' TTL, and then returns.
  async express_session_outage() {
    const session = require('express-session');
    const {RedisStore} = await import('connect-redis');
    const clients = await nodeRedisClients();
    const [one, , three] = clients;
    const retry = async (client, ...command) => {
      for (const until = Date.now() + 30000; ; await sleep(100)) {
        try {
          if ((await client.sendCommand(command)) === 'OK' || command[1] === 'default') return;
        } catch (error) {
          if (Date.now() > until) throw error;
        }
      }
    };
    const ttlMs = 6000;
    const servers = await Promise.all([three, one].map(client => listen(express()
      .use(session({store: new RedisStore({client}), secret: 'test', resave: false, saveUninitialized: false, rolling: true,
        cookie: {maxAge: ttlMs}}))
      .get('/login', (request, response) => response.json(request.session.user = 'ann'))
      .get('/user', (request, response) => response.json(request.session.user ?? null)))));
    const login = async () => ({cookie: (await fetch(servers[0] + '/login')).headers.get('set-cookie').split(';')[0]});
    const users = [];
    const visitAll = async server => {
      for (const headers of users) {
        const response = await fetch(server + '/user', {headers});
        if (response.ok) assert.equal(await response.json(), 'ann');
        else return false;
      }
      return true;
    };
    const keepVisiting = async ms => {
      for (const until = Date.now() + ms; Date.now() < until; await sleep(200)) await visitAll(servers[0]);
    };

    if (mode === 'strong') await retry(one, 'NS.FALLBACK', 'default', 'ALLOW', 'AFTER', '100');
    users.push(...await concurrently(5, login));
    await keepVisiting(1000);
    await three.sendCommand(['CLUSTER.CUT', '1', '2']);
    await Promise.all([keepVisiting(3000), mode === 'eventual' && retry(one, 'NS.MODE', 'eventual', 'strong', 'WITHOUT', '3')]);
    users.push(...await concurrently(5, login));
    await keepVisiting(ttlMs + 1000);
    assert.ok(await visitAll(servers[0]));
    await three.sendCommand(['CLUSTER.CUT']);
    await keepVisiting(3000);
    assert.ok(await visitAll(servers[1]));
  },

  async keyv() {
    const {Keyv} = require('keyv');
    const KeyvRedis = require('@keyv/redis').default;
    for (const namespace of ['cache', undefined]) {
      const [first, second, third] = urls.map(url => {
        const store = new KeyvRedis(url, {throwOnErrors: true, noNamespaceAffectsAll: true});
        const keyv = new Keyv({store, namespace, throwOnErrors: true});
        return keyv.on('error', error => assert.fail(error));
      });
      assert.equal(await first.set('user', {name: 'ann'}, 600000), true);
      await first.setMany([{key: 'a', value: 1, ttl: 600000}, {key: 'b', value: 2}]);
      await settle(() => second.get(['user', 'a', 'b', 'c']), [{name: 'ann'}, 1, 2, undefined]);
      assert.deepEqual(await second.hasMany(['a', 'c']), [true, false]);
      assert.deepEqual(await second.deleteMany(['a', 'b']), [true, true]);
      await settle(async () => {
        const keys = [];
        for await (const [key] of third.iterator()) keys.push(key);
        return keys;
      }, ['user']);
      await third.clear();
      await settle(() => first.has('user'), false);
    }
  },

  async cache_manager() {
    const {createCache} = require('cache-manager');
    // cache-manager 7 works only with version 5 of Keyv and of its adapter.
    const {Keyv} = require('keyv5');
    const KeyvRedis = require('keyv-redis5').default;
    const options = {namespace: 'pages', useKeyPrefix: false, throwOnErrors: true};
    const [first, second, third] = urls.map(url => createCache({stores: [new Keyv({store: new KeyvRedis(url, options), ...options})]}));
    assert.equal(await first.wrap('home', () => 'computed', 600000), 'computed');
    await settle(() => second.get('home'), 'computed');
    assert.equal(await second.wrap('home', () => 'computed again'), 'computed');
    await second.mset([{key: 'a', value: 1}, {key: 'b', value: 2}]);
    await settle(() => third.mget(['home', 'a', 'b']), ['computed', 1, 2]);
    await third.mdel(['home', 'a']);
    await settle(() => first.mget(['home', 'a', 'b']), [undefined, undefined, 2]);
  },
};

await checks[check]();
process.exit(0);
