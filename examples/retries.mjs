import { agent, capability, connect } from 'muster';

const charge = capability('charge', { retry: { max_attempts: 5 } }).handle((_, { attempt }) => {
  if (attempt < 3) throw new Error('The card is locked');
  return `charged on attempt ${attempt}`;
});

await using client = await connect();
await agent('cashier', charge).start(client);
console.log(await client.result(await client.submit('charge')));
