import { setTimeout } from 'node:timers/promises';
import { agent, capability, connect } from 'muster';

async function rollOut() {
  console.log('begin');
  await setTimeout(20);
  console.log('end');
}
const deploy = capability('deploy').handle((_, context) => context.lock('env:production', rollOut));

await using client = await connect();
for (const id of ['ann', 'bob']) await agent(id, deploy).start(client);
await Promise.all([1, 2].map(async () => client.result(await client.submit('deploy'))));
