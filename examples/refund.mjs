import { agent, connect, workflow } from 'muster';

const refund = workflow('refund', async ({ usd }, flow) => {
  await flow.step('reserve', () => console.log(`Reserved $${usd}`));
  if (!(await flow.approval('review', { question: `Refund $${usd}?` }))) return 'Refused';
  await flow.step('pay', () => console.log(`Paid $${usd}`));
  return 'Refunded';
});

await using client = await connect();
await agent('cashier', refund).start(client);
const task = await client.submit(refund, { usd: 200 }, { idempotencyKey: 'order-42' });
console.log(await client.result(task));
