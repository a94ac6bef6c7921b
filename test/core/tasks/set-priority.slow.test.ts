// Changing the priority of a waiting task, judged by the order of starts and by what handlers see.

import type { Client } from '../../../src/app/client/client.js';
import type { SubmitOptions } from '../../../src/core/tasks/client.js';
import { setPaused } from '../../../src/core/tasks/views/queues.js';
import { capability } from '../../../src/core/worker/capability.js';
import { workflow } from '../../../src/core/workflows/flow/workflow.js';
import { Fleet } from '../../support/either-fleet.js';
import { eventually } from '../../support/eventually.js';

let fleet: Fleet;
let client: Client;
let starts: string[];
beforeEach(async () => {
  fleet = await Fleet.open('in memory');
  client = fleet.client;
  starts = [];
});
afterEach(() => fleet.close());

const work = capability('work').handle((input, { priority }) => starts.push(`${input} ${priority}`));
const submit = async (names: string, options: SubmitOptions = {}): Promise<string[]> => {
  const ids: string[] = [];
  for (const name of names) ids.push((await client.submit('work', name, options)).id);
  return ids;
};

it('starts a queued task once, from the queue of its new class', async () => {
  const [a, b, c] = await submit('abc');
  await fleet.untilState('dispatched', a, b, c);
  expect(await client.setPriority(a!, 'low')).toBe('P2');
  await client.setPriority(c!, 'P1');
  expect(await client.setPriority(c!, 'P0')).toBe('P1');
  await fleet.untilState('dispatched', a, c);
  await fleet.join('ann', work);
  await fleet.untilState('completed', a, b, c);
  expect(starts).toEqual(['c P0', 'b P2', 'a P3']);
});

it('reorders the tasks of a paused capability', async () => {
  await setPaused(client.instance, 'work', true);
  const [a, b] = await submit('ab');
  await client.setPriority(b!, 'P0');
  await setPaused(client.instance, 'work', false);
  // An idle agent would start whichever message arrives first.
  await fleet.untilState('dispatched', a, b);
  await fleet.join('ann', work);
  await fleet.untilState('completed', a, b);
  expect(starts).toEqual(['b P0', 'a P2']);
});

it.each([
  ['one limit', { limits: ['api'] }],
  ['two limits', { limits: ['api', 'other'] }],
  ['a limit and a lock', { limits: ['api'], locks: ['repo:main'] }],
])('changes the class of tasks that wait for %s, and keeps their age', async (_, options) => {
  await client.limits.set('api', { concurrency: 0 });
  const [a, b, c, d, e] = await submit('abcde', options);
  await fleet.join('ann', work);
  await client.setPriority(a!, 'P3');
  await client.setPriority(e!, 'P0');
  await client.setPriority(c!, 'P1');
  await client.setPriority(c!, 'P2');
  await client.limits.set('api', { concurrency: 1 });
  await fleet.untilState('completed', a, b, c, d, e);
  // A limit invites the next class if a start takes 250 ms. priority-order.test.ts checks the order of the classes.
  expect(starts.toSorted()).toEqual(['a P3', 'b P2', 'c P2', 'd P2', 'e P0']);
  expect(starts.filter((start) => start.endsWith('P2'))).toEqual(['b P2', 'c P2', 'd P2']);
});

it.each([{}, { limits: ['api'] }])('keeps the position of a task at its lock, with %j', async (options) => {
  const [a] = await submit('a', { locks: ['repo:main'] });
  const [b] = await submit('b', { locks: ['repo:main'], ...options });
  const [c] = await submit('c', { locks: ['repo:main'] });
  for (const id of [a!, b!]) await client.setPriority(id, 'P1');
  await fleet.join('ann', work);
  await fleet.untilState('completed', a, b, c);
  expect(starts).toEqual(['a P1', 'b P1', 'c P2']);
});

it('applies to a blocked, a scheduled and a retrying task, none of which starts early', async () => {
  const flaky = capability('flaky').handle((_, { attempt, priority }) => {
    if (attempt === 1) throw Object.assign(new Error('once'), { retryAfterMs: 1500 });
    return priority;
  });
  await fleet.join('ann', [work, flaky]);
  const [blocked] = await submit('a', { requiresApproval: true });
  const [scheduled] = await submit('b', { notBefore: new Date(Date.now() + 3_600_000) });
  const retrying = await client.submit('flaky', {});
  await fleet.untilState('retrying', retrying);
  for (const id of [retrying.id, blocked!, scheduled!]) await client.setPriority(id, 'P0');
  expect(await client.task(scheduled!)).toMatchObject({
    status: 'scheduled',
    priority: 'P0',
    submitted_priority: 'P2',
  });
  expect(await client.task(retrying.id)).toMatchObject({ status: 'retrying' });
  expect(await client.result(retrying)).toBe('P0');
  await client.approve(blocked!);
  await fleet.untilState('completed', blocked);
  expect(starts).toEqual(['a P0']);
});

it('passes the new priority of a suspended handler on to its later subtasks', async () => {
  const plan = capability('plan').handle(async (_, context) => {
    await context.subtask('first', 'work', 'a');
    await context.client.result(await context.client.submit('work', 'b', { idempotencyKey: 'b' }));
    await context.approval('go');
    return context.subtask('second', 'work', 'c');
  });
  const flow = workflow('flow', async (_, flow) => {
    await flow.task('first', 'work', 'd');
    await flow.event('go');
    return flow.task('second', 'work', 'e');
  });
  await fleet.join('ann', [plan, flow, work], 4);
  for (const [name, resume] of [
    ['plan', (id: string) => client.approve(id)],
    ['flow', (id: string) => client.workflows.send(id, 'go')],
  ] as const) {
    const before = starts.length;
    const { id } = await client.submit(name, {}, { priority: 'P3' });
    await eventually(
      () => client.task(id),
      (task) =>
        task?.status === 'suspended' &&
        starts.length > before &&
        !task.waiting_for.some((target) => target.includes('first')),
    );
    await client.setPriority(id, 'P1');
    await resume(id);
    await client.result(id);
  }
  expect(starts).toEqual(['a P3', 'b P3', 'c P1', 'd P3', 'e P1']);
});

it('runs a published task once, and still recognizes a repeated submission', async () => {
  await (await fleet.join('ann', work)).stop();
  await fleet.publish('sent', { capability: 'work', parameters: 'a', priority: 'P2' });
  await fleet.untilState('dispatched', 'sent');
  const options = { idempotencyKey: 'b', priority: 'P2' } as const;
  const [b] = await submit('b', options);
  for (const id of ['sent', b!]) await client.setPriority(id, 'P3');
  expect(await submit('b', options)).toEqual([b]);
  const malformed = jest.fn();
  const ann = await fleet.join('ann', work);
  ann.client.instance.emitter.on(malformed, (name) => name === 'message.malformed');
  await fleet.untilState('completed', 'sent', b);
  expect(starts).toEqual(['a P3', 'b P3']);
  expect(malformed).not.toHaveBeenCalled();
});

it('refuses what cannot work', async () => {
  const refusal = (task: unknown) =>
    client.setPriority(String(task), 'P0').catch(({ code, message }) => `${code} ${message}`);
  await fleet.join(
    'ann',
    capability('self').handle((_, { id }) => refusal(id)),
  );
  const task = await client.submit('self', {});
  expect(await client.result(task)).toMatch(/^PRIORITY_FIXED .* an agent is running it/);
  expect(await refusal(task)).toMatch(/^PRIORITY_FIXED .* it is completed/);
  expect(await refusal('never')).toMatch(/^TASK_NOT_FOUND/);
  await expect(client.setPriority(task, 'P9' as never)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
});
