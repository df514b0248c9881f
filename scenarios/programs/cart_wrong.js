// Wrong in an eventual namespace: after a reconnect, the cart is read from a node that lacks its last items.
const assert = require('node:assert');
const Redis = require('ioredis');

const db = new Redis(process.env.QUORATE_URL, { retryStrategy: () => 0 }).on('error', () => {});
const me = process.env.QUORATE_CLIENT;

const retry = (...command) => db.call(...command).catch(() => retry(...command));

async function check() {
  for (const [, client, item] of await db.call('SIM.EVENTS')) {
    assert((await db.get(`cart:${client}`)).split(' ').includes(item), `the cart of client ${client} has lost ${item}`);
  }
}

async function work() {
  for (let n = 0; n < 10; n++) {
    const cart = (await retry('GET', `cart:${me}`)) ?? '';
    await retry('SET', `cart:${me}`, `${cart} item${n}`);
    await retry('SIM.EVENT', `item${n}`);
  }
}

(process.argv[2] === 'check' ? check() : work()).then(() => db.disconnect());
