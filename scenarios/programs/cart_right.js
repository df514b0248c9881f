// Right in an eventual namespace: each item has a key of its own, so no write depends on a read.
const assert = require('node:assert');
const Redis = require('ioredis');

const db = new Redis(process.env.QUORATE_URL, { retryStrategy: () => 0 }).on('error', () => {});
const me = process.env.QUORATE_CLIENT;

const retry = (...command) => db.call(...command).catch(() => retry(...command));

async function check() {
  for (const [, client, item] of await db.call('SIM.EVENTS')) {
    assert(await db.exists(`cart:${client}:${item}`), `the cart of client ${client} has lost ${item}`);
  }
}

async function work() {
  for (let n = 0; n < 10; n++) {
    await retry('SET', `cart:${me}:item${n}`, 1);
    await retry('SIM.EVENT', `item${n}`);
  }
}

(process.argv[2] === 'check' ? check() : work()).then(() => db.disconnect());
