// The tasks of runs, schedules and triggers take the options of submit(), and their errors name those options.

import { useManualWorld, world } from '../worker/manual-workflows.js';

useManualWorld();

const run = (task: object, whole = {}) => world.client.run({ ...whole, tasks: [{ capability: 'a', ...task }] });
const schedule = (task: object) =>
  world.client.schedules.add({ name: 's', every_ms: 60_000, task: { capability: 'a', ...task } });
const when = { capability: 'b' };
const trigger = (task: object) => world.client.triggers.set({ name: 't', when, task: { capability: 'a', ...task } });

it.each<[string, () => Promise<unknown>]>([
  ['tasks.0.timeoutMs: ', () => run({ timeoutMs: -1 })],
  ['tasks.0.timeoutMs: ', () => run({ timeoutMs: '60s' })],
  ['tasks.0.timeoutMs: must be at most 604800000', () => run({ timeoutMs: 1e12 })],
  ['tasks.0.expirationMs: ', () => run({ expirationMs: 0 })],
  ['tasks.0.constraints.timeout: ', () => run({ constraints: { timeout: -1 } })],
  ["unknown 'timeout' (did you mean 'timeoutMs'?)", () => run({ timeout: 5 })],
  ["unknown 'idempotencyKey' (set it on the run)", () => run({ idempotencyKey: 'k' })],
  ['timeoutMs, requiresApproval, risk', () => run({ colour: 'red' })],
  ["unknown 'timeoutMs' (set it on each task)", () => run({}, { timeoutMs: 5 })],
  ['task.timeoutMs: ', () => schedule({ timeoutMs: -1 })],
  ["unknown 'deadlineMs' (use 'timeoutMs'", () => schedule({ deadlineMs: 5 })],
  ['task.expirationMs: ', () => trigger({ expirationMs: 0 })],
])('reports %s', async (message, call) => {
  await expect(world.until(call())).rejects.toThrow(message);
});

it('stores the options of the task of a trigger', async () => {
  const task = { capability: 'a', timeoutMs: 1500, expirationMs: 5000 };
  expect(await world.until(world.client.triggers.set({ name: 't', when, task }))).toMatchObject({
    task: { constraints: { timeout: 1.5 }, expiration_ms: 5000 },
  });
});
