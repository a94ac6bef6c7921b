// Handoffs: immediate or on acceptance, with everything that the handler recorded.

import type { Context } from '../../../../src/core/worker/attempt/context.js';
import { capability } from '../../../../src/core/worker/capability.js';
import type { Message } from '../../../../src/modules/collaboration/threads/client.js';
import { VirtualWorld } from '../../../core/virtual-world.js';

let w: VirtualWorld;
beforeEach(async () => {
  w = await VirtualWorld.open({ settings: { MUSTER_MAX_HOPS: 4 } });
  await w.manager();
});
afterEach(() => w.close());

const finish = capability('finish').handle(async (_, context) => {
  const [last] = (await context.handoffs()).slice(-1);
  return {
    agent: context.agent,
    noted: await context.once('risk', () => 'again'),
    from: last?.from,
    context: last?.context,
  };
});

it('hands a task off immediately with its id, recorded effects, reason and context', async () => {
  const begin = capability('begin').handle(async (_, context) => {
    await context.once('risk', () => 0.9);
    return context.handOff(finish, { reason: 'touches the login', context: { file: 'login.ts' } });
  });
  await w.join('ann', [begin]);
  await w.join('ben', [finish]);
  const task = await w.client.submit('begin');
  expect(await w.client.result(task)).toEqual({ agent: 'ben', noted: 0.9, from: 'ann', context: { file: 'login.ts' } });
  expect(await w.client.task(task.id)).toMatchObject({ capability: 'finish', failed_attempts: 0, lost_attempts: 0 });
  expect(await w.client.handoffs.list(task)).toMatchObject([
    { id: `${task.id}:1`, from: 'ann', capability: 'finish', status: 'accepted', reason: 'touches the login' },
  ]);
});

it('offers a task that one agent declines and another accepts, and lets only the recipient answer', async () => {
  const begin = capability('begin').handle(async (_, context) => {
    const first = await context.handOff('finish', { agent: 'ben', reason: 'busy', ask: true });
    await context.once('risk', () => first.reason ?? '');
    return context.handOff('finish', { agent: 'cid', reason: 'busy', ask: true });
  });
  await w.join('ann', [begin]);
  await w.join('ben', [finish]);
  await w.join('cid', [finish]);
  const task = await w.client.submit('begin');
  const as = (agent: string) => w.client.onBehalfOf({ traceparent: '', author: agent } as never);
  await w.until('task.suspended', { task: task.id, waiting_for: '#handoff:1' });
  await expect(as('cid').handoffs.accept(`${task.id}:1`)).rejects.toMatchObject({ code: 'NOT_ASKED' });
  const [message] = await as('ben').threads.unread();
  expect(message).toMatchObject({ from: 'ann', text: 'busy', type: 'handoff', metadata: { handoff: `${task.id}:1` } });
  await as('ben').handoffs.decline(`${task.id}:1`, 'on holiday');
  await w.until('task.suspended', { task: task.id, waiting_for: '#handoff:2' });
  await as('cid').handoffs.accept(`${task.id}:2`);
  await expect(as('cid').handoffs.accept(`${task.id}:2`)).rejects.toMatchObject({ code: 'HANDOFF_OVER' });
  expect(await w.client.result(task)).toMatchObject({ agent: 'cid', noted: 'on holiday', from: 'ann' });
});

it('continues on the original agent if the offer times out', async () => {
  const begin = capability('begin').handle((_, context) =>
    context.handOff('finish', { reason: 'busy', ask: true, expiresMs: 300 }),
  );
  await w.join('ann', [begin]);
  expect(await w.client.result(await w.client.submit('begin'))).toEqual({
    accepted: false,
    reason: 'nobody answered in time',
  });
});

it('stops two agents that hand a task back and forth, and shows the path', async () => {
  const pass = (to: string) => (_: unknown, context: Context) => context.handOff(to, { reason: 'not mine' });
  await w.join('ann', [capability('ping').handle(pass('pong'))]);
  await w.join('ben', [capability('pong').handle(pass('ping'))]);
  const task = await w.client.submit('ping');
  const outcome = await w.client.outcome(task);
  expect(outcome).toMatchObject({ status: 'dead', error: { code: 'TOO_MANY_HANDOFFS' } });
  expect(outcome.error?.message).toContain('ann -> ben -> ann -> ben -> ann');
});

it('accepts an answer that arrives before the task is suspended', async () => {
  const begin = capability('begin').handle(async (_, context) => {
    const first = await context.handOff('finish', { agent: 'ben', reason: 'busy', ask: true });
    await context.once('risk', () => first.reason ?? '');
    return context.handOff('finish', { agent: 'cid', reason: 'busy', ask: true });
  });
  await w.join('ann', [begin]);
  const [ben, cid] = [await w.join('ben', [finish]), await w.join('cid', [finish])];
  const handoffOf = ({ metadata }: Message): string => (metadata as { handoff: string }).handoff;
  await ben.client.threads.listen((message) => ben.client.handoffs.decline(handoffOf(message), 'on holiday'));
  await cid.client.threads.listen((message) => cid.client.handoffs.accept(handoffOf(message)));
  const tasks = await Promise.all([1, 2, 3].map(() => w.client.submit('begin')));
  const results = await Promise.all(tasks.map((task) => w.client.result(task)));
  expect(results).toEqual(tasks.map(() => expect.objectContaining({ agent: 'cid', noted: 'on holiday' })));
});

it('rejects an invalid timeout, and accepts names of maximum length', async () => {
  const [capabilityName, agentName] = ['c'.repeat(63), 'a'.repeat(63)];
  const begin = capability('begin').handle((input, context) =>
    context.handOff(capabilityName, {
      agent: agentName,
      reason: 'busy',
      ask: true,
      ...(input as { expiresMs: number }),
    }),
  );
  await w.join('ann', [begin]);
  const outcome = async (expiresMs: unknown) => w.client.outcome(await w.client.submit('begin', { expiresMs }));
  expect(await outcome('300')).toMatchObject({ status: 'dead', error: { code: 'INVALID_INPUT' } });
  expect(await outcome(300)).toMatchObject({ output: { accepted: false, reason: 'nobody answered in time' } });
});

it('hands a task off after an unanswered offer', async () => {
  const begin = capability('begin').handle(async (_, context) => {
    const asked = await context.handOff(finish, { reason: 'please', ask: true, expiresMs: 300 });
    return asked.accepted || context.handOff(finish, { reason: 'nobody answered' });
  });
  await w.join('ann', [begin]);
  await w.join('ben', [finish]);
  expect(await w.client.result(await w.client.submit('begin'))).toMatchObject({ agent: 'ben', from: 'ann' });
});
