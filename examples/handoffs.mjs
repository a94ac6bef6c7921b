// A reviewer hands risky changes off to an auditor.
import { agent, capability, connect } from 'muster';

const audit = capability('audit').handle(async ({ pr }, context) => {
  const [last] = (await context.handoffs()).slice(-1);
  const risk = await context.once('risk', () => 'unknown');
  return `${context.agent} audited #${pr}, risk ${risk}: ${last.from} said it ${last.reason}`;
});
const review = capability('review').handle(async ({ pr }, context) => {
  const risk = await context.once('risk', () => (pr > 40 ? 0.9 : 0.1));
  if (risk > 0.7) return context.handOff('audit', { reason: 'touches the login' });
  return `${context.agent} approved #${pr}`;
});

await using client = await connect();
await agent('ann', review).start(client);
await agent('ben', audit).start(client);
console.log(await client.result(await client.submit('review', { pr: 7 })));
console.log(await client.result(await client.submit('review', { pr: 42 })));
