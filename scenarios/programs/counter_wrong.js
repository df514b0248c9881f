// Wrong: an INCR whose reply is lost may have been applied. ioredis sends it again by itself, and it counts twice.
const assert = require('node:assert');
const Redis = require('ioredis');

const db = new Redis(process.env.QUORATE_URL, { retryStrategy: () => 0 }).on('error', () => {});
const me = process.env.QUORATE_CLIENT;

const retry = (...command) => db.call(...command).catch(() => retry(...command));

async function check() {
  const [expected, hits] = [10 * process.env.QUORATE_CLIENTS, await db.get('hits')];
  assert(Number(hits) === expected, `${expected} visits were counted as ${hits}`);
}

async function work() {
  for (let visit = 0; visit < 10; visit++) await retry('INCR', 'hits');
}

(process.argv[2] === 'check' ? check() : work()).then(() => db.disconnect());
