// Zod checks that JSON Schema can only approximate: answers are checked strictly, and results leniently.
import { agent, capability, workflow } from 'muster';
import { ManualWorld } from 'muster/testing';
import { z } from 'zod';

const schema = z.object({ to: z.string().trim().email() });
const output = z.object({ count: z.string().transform(Number), code: z.string().regex(/^[a-z]+$/i) });
const lookUp = capability('look-up', { output });

let world: ManualWorld;
let running: { stop(): Promise<unknown> };
beforeAll(async () => {
  world = await ManualWorld.open();
  running = await agent('ann', [
    workflow('mail', (_, flow) => flow.decision('send', { schema })),
    workflow('report', (_, flow) => flow.task('look up', lookUp, {})),
    lookUp.handle(() => ({ count: '1', code: 'AB' })),
  ]).start(world.client);
});
afterAll(async () => {
  await world.until(running.stop());
  await world.close();
});

it('refuses an invalid answer to its sender, who can correct it', async () => {
  const task = await world.client.submit('mail');
  await world.advance(1000);
  await expect(world.client.approve(task, { data: { to: 'bob' } })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  await world.client.approve(task, { data: { to: 'bob@example.com' } });
  expect(await world.until(world.client.result(task))).toMatchObject({ data: { to: 'bob@example.com' } });
});

it("accepts a task's transformed result that matches a pattern with flags", async () => {
  const task = await world.client.submit('report');
  expect(await world.until(world.client.result(task))).toEqual({ count: 1, code: 'AB' });
});
