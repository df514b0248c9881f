// Right: each holder takes a higher fencing token, and the ledger refuses a write with an older one.
const assert = require('node:assert');
const { randomUUID } = require('node:crypto');
const Redis = require('ioredis');

const db = new Redis(process.env.QUORATE_URL, { retryStrategy: () => 0 }).on('error', () => {});
const me = process.env.QUORATE_CLIENT;
const RELEASE = "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end";
const WRITE = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('SET', KEYS[2], ARGV[2]) end";

const retry = (...command) => db.call(...command).catch(() => retry(...command));

async function check() {
  const ledger = ((await db.get('ledger')) ?? '').split(' ');
  for (const [, , entry] of await db.call('SIM.EVENTS')) assert(ledger.includes(entry), `the ledger has lost ${entry}`);
}

async function work() {
  for (const entry of [`${me}-0`, `${me}-1`, `${me}-2`]) {
    const token = randomUUID();
    while (!(await retry('SET', 'lock', token, 'NX', 'PX', 1000))) await retry('SIM.SLEEP', 100);
    const fence = await retry('INCR', 'fence');
    const ledger = (await retry('GET', 'ledger')) ?? '';
    if (await retry('EVAL', WRITE, 2, 'fence', 'ledger', fence, `${ledger} ${entry}`)) await retry('SIM.EVENT', entry);
    await retry('EVAL', RELEASE, 1, 'lock', token);
  }
}

(process.argv[2] === 'check' ? check() : work()).then(() => db.disconnect());
