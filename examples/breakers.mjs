// During a bank outage the breaker opens. Tasks wait for it, and complete after the outage.
import { agent, capability, connect } from 'muster';

let down = true;
const bank = async (card) => {
  if (down) throw Object.assign(new Error('connection refused'), { code: 'ECONNREFUSED' });
  return `charged ${card}`;
};

const charge = capability('charge');
const charging = charge.handle(({ card }, context) => context.breaker('bank', () => bank(card)));

const client = await connect();
const cashier = await agent('cashier', charging).start(client);
const opened = Promise.withResolvers();
await client.subscribe('breaker.opened', opened.resolve);
const cards = Array.from({ length: 20 }, (_, n) => `card-${n + 1}`);
const tasks = await Promise.all(cards.map((card) => client.submit(charge, { card })));

await opened.promise;
console.log('the breaker opened');
down = false;
const results = await Promise.all(tasks.map((task) => client.result(task)));
console.log(`${results.length} tasks completed`);
const stored = await Promise.all(tasks.map((task) => client.task(task.id)));
console.log(`${stored.filter((task) => task.failed_attempts > 0).length} of them lost an attempt`);
await cashier.stop();
await client.close();
