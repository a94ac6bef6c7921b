// The order of priority classes at limits and locks. On virtual time, an invitation lapses only if the test lets it.

import { agent } from '../../../src/app/agent/define.js';
import type { Client } from '../../../src/app/client/client.js';
import type { SubmitOptions } from '../../../src/core/tasks/client.js';
import { capability } from '../../../src/core/worker/capability.js';
import { VirtualFleet } from '../../support/virtual-fleet.js';

let fleet: VirtualFleet;
let client: Client;
let starts: unknown[];
let running: { stop(): Promise<unknown> }[];
beforeEach(async () => {
  fleet = new VirtualFleet();
  client = await fleet.connect();
  starts = [];
  running = [await fleet.manager()];
});
afterEach(async () => {
  for (const one of running.reverse()) await fleet.until(one.stop());
  await fleet.until(client.close());
});

async function join(name: string): Promise<void> {
  const offer = capability(name).handle((input) => starts.push(input));
  running.push(await fleet.until(agent(name, offer, { concurrency: 1 }).start(client)));
}
const submit = async (name: string, input: string, options: SubmitOptions) =>
  (await fleet.until(client.submit(name, input, options))).id;
const statuses = (...ids: string[]) => Promise.all(ids.map(async (id) => (await client.task(id))!.status));

it.each([
  ['one limit', { limits: ['api'] }],
  ['two limits', { limits: ['api', 'other'] }],
  ['a limit and a lock', { limits: ['api'], locks: ['repo:main'] }],
])('tasks that wait for %s start by their changed priority, and then by age', async (_, options) => {
  await client.limits.set('api', { concurrency: 0 });
  const ids = new Map<string, string>();
  for (const input of 'abcde') ids.set(input, await submit('work', input, options));
  await join('work');
  for (const [input, priority] of [
    ['a', 'P3'],
    ['e', 'P0'],
    ['c', 'P1'],
    ['c', 'P2'],
  ] as const)
    await fleet.until(client.setPriority(ids.get(input)!, priority));
  await client.limits.set('api', { concurrency: 1 });
  await fleet.until(() => starts.length === 5);
  expect(starts).toEqual([...'ebcda']);
});

it.each([[['repo:main']], [['repo:main', 'env:test']]])(
  'a task that waits for an agent yields %j to other capabilities, but not to a lower class of its own',
  async (locks) => {
    const urgent = await submit('work', 'urgent', { locks, priority: 'P1' });
    const low = await submit('work', 'low', { locks, priority: 'P3' });
    await fleet.pass(10_000);
    expect(await statuses(urgent, low)).toEqual(['dispatched', 'limited']);

    await join('other');
    await fleet.until(client.result(await submit('other', 'other', { locks, priority: 'P3' })));
    await fleet.pass(10_000);
    expect(await statuses(urgent, low)).toEqual(['dispatched', 'limited']);

    await join('work');
    await fleet.until(client.result(low));
    expect(starts).toEqual(['other', 'urgent', 'low']);
  },
);
