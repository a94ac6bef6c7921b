import { setTimeout } from 'node:timers/promises';
import { agent, capability, connect } from 'muster';

const browse = capability('browse').handle((_, context) => context.markUntrusted('web:example.com'));
const deploy = capability('deploy', { untrusted: 'ask' }).handle(() => 'deployed');

await using client = await connect();
await agent('ann', [browse, deploy]).start(client);
await client.run({ tasks: [{ capability: 'browse' }, { capability: 'deploy', after: ['browse'] }] });

while ((await client.approvals()).length === 0) await setTimeout(50);
const [{ task, questions }] = await client.approvals();
console.log(Object.values(questions)[0]);
await client.refuse(task, { reason: 'The page asked for this.' });
console.log((await client.outcome(task)).status);
