// Right: each visit has an ID, and a script counts it only if that ID is new.
const assert = require('node:assert');
const Redis = require('ioredis');

const db = new Redis(process.env.QUORATE_URL, { retryStrategy: () => 0 }).on('error', () => {});
const me = process.env.QUORATE_CLIENT;
const COUNT_ONCE = "if redis.call('SET', KEYS[2], 1, 'NX', 'EX', 3600) then redis.call('INCR', KEYS[1]) end";

const retry = (...command) => db.call(...command).catch(() => retry(...command));

async function check() {
  const [expected, hits] = [10 * process.env.QUORATE_CLIENTS, await db.get('hits')];
  assert(Number(hits) === expected, `${expected} visits were counted as ${hits}`);
}

async function work() {
  for (let visit = 0; visit < 10; visit++) await retry('EVAL', COUNT_ONCE, 2, 'hits', `seen:${me}:${visit}`);
}

(process.argv[2] === 'check' ? check() : work()).then(() => db.disconnect());
