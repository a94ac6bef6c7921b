import { agent, capability, connect } from 'muster';

let isDown = true;
const callBank = () => (isDown ? Promise.reject(Object.assign(new Error('Unavailable'), { status: 503 })) : 'charged');
const charge = capability('charge').handle((_, context) => context.breaker('bank', callBank));

await using client = await connect();
await client.subscribe('breaker.opened', () => (isDown = false)); // the bank recovers
await agent('cashier', charge).start(client);
const tasks = await Promise.all(Array.from({ length: 20 }, () => client.submit('charge')));
const results = await Promise.all(tasks.map((task) => client.result(task)));
console.log(`${results.length} tasks completed`);
