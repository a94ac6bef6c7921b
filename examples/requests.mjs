import { agent, capability, connect } from 'muster';

const estimate = (hours) => capability('estimate').handle(() => hours);

await using client = await connect();
await agent('careful', estimate(8)).start(client);
await agent('hopeful', estimate(2)).start(client);

console.log(await client.request('hopeful', 'estimate', { change: '#42' }));
const { replies } = await client.gather('all', 'estimate', { change: '#42' }, { timeoutMs: 30_000 });
console.log(Math.max(...Object.values(replies)));
