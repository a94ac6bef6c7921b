import { agent, capability, connect, workflow } from 'muster';

const test = capability('test').handle(({ pr }) => `#${pr} has passed`);
const ship = workflow('ship', async ({ pr }, flow) => {
  const report = await flow.task('run the tests', test, { pr });
  const server = await flow.step('book a server', () => 'server-7');
  await flow.sleep('let it start', 500);
  return `${report}, and runs on ${server}`;
});

await using client = await connect();
await agent('ops', [ship, test]).start(client);
console.log(await client.result(await client.submit(ship, { pr: 42 })));
