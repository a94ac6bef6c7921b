// A check predicts what a deployment does to work that has not started, and leaves out the work of other releases.
import { agent, capability, type Offer, workflow } from 'muster';
import { checkWorkflows } from 'muster/testing';
import { z } from 'zod';
import { redactSurvey } from '../../../src/core/workflows/histories/redact-record.js';
import { DAY, offer, outcome, start, useManualWorld, world } from '../../core/worker/manual-workflows.js';

useManualWorld();

const check = (code: Offer, options = {}) => checkWorkflows(agent('next', code), { from: world.client, ...options });
const before = z.object({ item: z.string() });
const after = z.object({ item: z.string().refine((item) => item !== 'old'), region: z.string() });
const order = (input: z.ZodType, options = {}) =>
  workflow(capability('order', { input }), (_, flow) => flow.step('book', () => 1), options);
const INPUTS = [{ item: 'a' }, { item: 'a' }, { item: 'a', region: 'eu' }, { item: 'old', region: 'eu' }, { item: 7 }];

it.each([
  ['the same schema', order(before), 1],
  ['a stricter schema', order(after), 4],
  ['a new version', order(after, { version: '2', previous: [order(before)] }), 1],
])('finds exactly the queued workflows that die of %s', async (_, code, dying) => {
  const ids = [];
  for (const input of INPUTS) ids.push(await start('order', input));
  const report = await check(code);
  await offer(code);
  const dead = [];
  for (const id of ids) if ((await outcome(id)).status === 'dead') dead.push(id);
  expect(dead).toHaveLength(dying);
  expect(report.findings.flatMap(({ examples }) => examples).sort()).toEqual(dead.sort());
  expect(report).toMatchObject({ fits: INPUTS.length - dying, unsafe: dying, unchecked: 0 });
});

it('tries the inputs of schedules and of plain handlers', async () => {
  const task = { capability: 'order', parameters: { item: 'a' } };
  await world.until(world.client.schedules.add({ name: 'night', every_ms: DAY, task }));
  await start('mail', { item: 'a' });
  const mail = capability('mail', { input: after }).handle(() => null);
  const { findings } = await checkWorkflows(agent('next', [order(after), mail]), { from: world.client });
  expect(findings.map(({ kind, of, type }) => [kind, of, type]).sort()).toEqual([
    ['input', 'schedule', 'order'],
    ['input', 'task', 'mail'],
  ]);
});

it('leaves out pinned work, unless the code is deployed as its release or the work is named', async () => {
  const release = (version: string) =>
    workflow('order', (_, flow) => flow.step('book', () => 1).then(() => flow.approval('ok')), { version });
  const old = await agent('old', release('1'), { release: 'r1' }).start(world.client);
  const id = await start('order');
  const report = await check(release('2'));
  expect(report).toMatchObject({ safe: true, complete: true, pinned: { r1: 1 } });
  expect(report.text).toContain("pinned to release 'r1'");
  for (const options of [{ release: 'r1' }, { ids: [id] }])
    expect((await check(release('2'), options)).safe).toBe(false);
  await world.until(old.stop());
});

it('hides the inputs with secrets from a viewer', () => {
  const inputs = [
    { id: 'a', input: { item: 'a' } },
    { id: 'b', input: { password: 'hunter2' } },
  ];
  const { work } = redactSurvey({ work: [{ of: 'task', type: 'order', count: 2, examples: [], inputs }] });
  expect(work).toMatchObject([{ count: 2, inputs: [{ id: 'a' }] }]);
});
