// An approver learns why a schema has rejected the data, and a developer why a schema cannot run.
import { capability, workflow } from 'muster';
import { z } from 'zod';
import { offer, outcome, result, start, useManualWorld, why, world } from './manual-workflows.js';

useManualWorld();

it('asks again with the reason, and names the fields in the suggested command', async () => {
  const schema = z.object({ usd: z.number().refine((usd) => usd % 5 === 0, 'must be a multiple of 5') });
  await offer(workflow('refund', async (_, flow) => (await flow.decision('amount', { schema })).data));
  const id = await start('refund');
  expect((await why(id)).hint).toBe(`muster task approve ${id} --key amount --data '{"usd":NUMBER}'`);
  await world.until(world.client.approve(id, { data: { usd: 7 } }));
  await world.advance(60_000);
  expect((await why(id)).sentence).toContain('must be a multiple of 5');
  expect(await world.until(world.client.approvals())).toMatchObject([
    { rejected: { amount: expect.stringMatching(/usd.*must be a multiple of 5/) } },
  ]);
  await world.until(world.client.approve(id, { data: { usd: 10 } }));
  expect(await result(id)).toEqual({ usd: 10 });
});

it.each([
  ['refinement', z.object({ to: z.string().refine(async () => true) })],
  ['transform', z.object({ to: z.string().transform(async (to) => to) })],
])('names an async %s as the cause of a failure', async (_, schema) => {
  await offer(
    capability('input', { input: schema }).handle(() => null),
    workflow('decision', (_, flow) => flow.decision('payee', { schema })),
  );
  const ids = [await start('input', { to: 'ann' }), await start('decision')];
  await world.until(world.client.approve(ids[1]!, { data: { to: 'ann' } }));
  for (const id of ids)
    expect((await outcome(id)).error).toMatchObject({
      code: 'NOT_SUPPORTED',
      message: expect.stringContaining('async refinement'),
    });
});
