// A call of an exposed tool while its API process or its agent is killed.
import { StreamableHTTPClientTransport } from '@modelcontextprotocol/client';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';
import { callerOver, REVISIONS, type Revision } from './clients.js';

let fleet: World;
beforeEach(async () => {
  fleet = await world();
  await fleet.manager();
});
afterEach(() => fleet.close());

it.each(Object.keys(REVISIONS) as Revision[])('a client of %s gets the result of one task', async (revision) => {
  const [doomed, spare, agent] = await Promise.all([
    fleet.spawnApi(),
    fleet.spawnApi(),
    fleet.spawnAgent('first', { can: ['exposed'] }),
  ]);
  const [first, second] = await Promise.all(
    [doomed, spare].map(({ url }) => callerOver(new StreamableHTTPClientTransport(new URL(`${url}/mcp`)), revision)),
  );
  for (const { client } of [first!, second!])
    await eventually(
      () => client.listTools(),
      ({ tools }) => tools.length > 0,
    );
  const call = { name: 'exposed', arguments: { firstMs: 600_000, say: 'hi' }, _meta: { 'muster/idempotencyKey': 'k' } };
  const lost = first!.client.callTool(call).catch(() => 'lost');
  const { task } = await fleet.until('task.started');
  await doomed.kill();
  await first!.client.close();
  expect(await lost).toBe('lost');

  const repeated = second!.client.callTool(call);
  await agent.kill();
  expect((await second!.client.listTools()).tools[0]?.name).toBe('exposed');
  await fleet.spawnAgent('second', { can: ['exposed'] });
  expect((await repeated).structuredContent).toMatchObject({ task_id: task, result: { say: 'hi', agent: 'second' } });
  expect(await fleet.client.tasks({ capability: 'exposed' })).toHaveLength(1);
  await second!.client.close();
});
