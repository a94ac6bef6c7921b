// Invariant: however often a handler runs, and on whichever agents, its writes to sessions, threads, votes and splits
// have the effect of one uninterrupted run.

import type { Client } from '../../../src/app/client/client.js';
import type { Calls } from '../../../src/base/calls.js';
import { sleep } from '../../../src/base/time/clock.js';
import { agent, type Context, capability, type Flow, workflow } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';

const HOUR = 3_600_000;

let world: ManualWorld;
let running: { stop(): Promise<unknown> }[];

beforeEach(async () => {
  world = await ManualWorld.open();
  running = [];
});

afterEach(async () => {
  for (const each of running) await world.until(each.stop());
  await world.close();
});

async function start(id: string, handler: (context: Context) => unknown): Promise<void> {
  const work = capability('work', { mayDecide: true }).handle((_, context) => handler(context));
  const part = capability('part').handle(() => sleep(world.clock, 1500));
  running.push(await agent(id, [work, part], { concurrency: 4 }).start(world.client));
}

/** Runs the handler on ann until it sleeps, and then again on ben. */
async function onTwoAgents(handler: (context: Context) => unknown): Promise<unknown> {
  await start('ann', handler);
  const task = await world.client.submit('work');
  await world.advance(10_000);
  expect(await world.client.task(task.id)).toMatchObject({ status: 'suspended' });
  await world.until(running.pop()!.stop());
  await start('ben', handler);
  const result = await world.until(world.client.result(task));
  expect(await world.client.task(task.id)).toMatchObject({ failed_attempts: 0 });
  return result;
}

/** Runs the handler on ann, fails that attempt, and retries it on ben. */
async function retriedOnBen(handler: (context: Context) => unknown): Promise<unknown> {
  await start('ann', (context) => Promise.resolve(handler(context)).then(() => Promise.reject(new Error('try again'))));
  const task = await world.client.submit(
    'work',
    {},
    { retry: { max_attempts: 2, base_ms: 10 * 60_000, cap_ms: HOUR } },
  );
  await world.advance(60_000);
  await world.until(running.pop()!.stop());
  await start('ben', handler);
  return world.until(world.client.result(task));
}

const increment = (context: Record<string, unknown>) => ({ count: Number(context.count ?? 0) + 1 });

/** Makes every kind of write, some of them twice, and returns what the calls returned. */
async function writeEverything({ sessions, threads, votes, coordination }: Client): Promise<unknown[]> {
  const session = await sessions.start('s');
  await sessions.join('s', { focus: 'disks' });
  const version = await session.replace(1, { count: 10 });
  const contexts = [await session.update(increment), await session.update(increment)];
  const hypothesis = await session.post({ category: 'hypothesis', content: 'full', confidence: 0.5 });
  const test = await session.validate(hypothesis, {
    holds: true,
    content: 'df says so',
    confidence: 1,
    evidence: [{ source: 'df' }],
  });
  const actions = [];
  actions.push((await session.propose({ type: 'query', target: 'a' })).id);
  actions.push((await session.propose({ type: 'modify', target: 'b' })).id);
  await session.finish(actions[0]!, { result: 1 });
  await session.reject(actions[1]!, 'no');
  await session.complete({ outcome: 'fixed' });
  const thread = await threads.open('t');
  const messages = [await thread.send('hi', { to: 'ann' }), await thread.send('hi', { to: 'ann' })];
  await thread.send('keyed', { idempotencyKey: 'k' });
  await messages[0]!.read();
  await thread.close();
  const vote = await votes.open('Ship?', { voters: ['ann', 'ben', 'cy'], timeoutMs: 10 * HOUR });
  await votes.cast(vote, { choice: 'yes' });
  const arrived = await coordination.sync('ready', { parties: ['ann', 'cy'], atLeast: 1 });
  const split = await coordination.split('part', [1, 2], { join: 'part' });
  return [version, contexts, hypothesis, test, actions, messages.map(({ id }) => id), vote.id, arrived, split];
}

async function expectWrittenOnceByAnn(): Promise<void> {
  const { sessions, threads, votes } = world.client;
  expect(await sessions.get('s')).toMatchObject({
    context: { count: 12 },
    version: 4,
    findings: 2,
    actions: 2,
    participants: [{ name: 'ann' }],
    completed_by: 'ann',
  });
  const [thread, ...others] = await threads.list();
  expect(others).toEqual([]);
  expect((await thread!.messages()).map(({ from, text }) => `${from} ${text}`)).toEqual([
    'ann hi',
    'ann hi',
    'ann keyed',
  ]);
  const open = await votes.list({ open: true });
  expect(open).toHaveLength(1);
  expect(await world.client.instance.ports.votes.cast(open[0]!.id, 'ben', { choice: 'no' })).toEqual({
    outcome: 'counted',
  });
  expect(await world.client.tasks({ capability: 'part' })).toHaveLength(3);
}

it('skips every completed write on another agent, and returns the same results', async () => {
  const results: unknown[] = [];
  await onTwoAgents(async (context) => {
    results.push(await writeEverything(context.client));
    await context.sleep('pause', HOUR);
  });
  expect(results).toEqual([results[0], results[0]]);
  await expectWrittenOnceByAnn();
});

it('can repeat every write whose result was not recorded', async () => {
  let count = 0;
  const twice: Calls = {
    async once(_, write) {
      const call = { by: 'ann', key: `task/${++count}` };
      const first = await write(call);
      expect(await write(call)).toEqual(first);
      return first;
    },
  };
  const traceparent = `00-${'1'.repeat(32)}-${'1'.repeat(16)}-00`;
  const client = world.client.onBehalfOf({ traceparent, author: 'ben' }, undefined, undefined, twice);
  await world.until(writeEverything(client));
  await expectWrittenOnceByAnn();
});

it('repeats an interrupted write with its first author and key', async () => {
  const seen: unknown[] = [];
  await retriedOnBen(async (context) => {
    const { calls } = context as unknown as { calls: Calls };
    const write = calls.once({ name: 'write', content: 1, by: context.agent }, async (call) => {
      seen.push(call);
      if (context.agent === 'ann') await new Promise(() => undefined);
    });
    if (context.agent === 'ben') await write;
  });
  expect(seen).toEqual([{ by: 'ann', key: expect.any(String) }, seen[0]]);
});

it('lets another agent make a call that was refused to the first', async () => {
  const vote = await world.client.votes.open('Ship?', { voters: ['ben'], timeoutMs: 10 * HOUR });
  await retriedOnBen(async (context) => {
    const cast = context.client.votes.cast(vote, { choice: 'yes' });
    if (context.agent === 'ann') await expect(cast).rejects.toMatchObject({ code: 'NOT_A_VOTER' });
    else await cast;
  });
  expect(await world.client.votes.get(vote)).toMatchObject({ decision: 'approved' });
});

it('counts equal calls separately inside and outside context.once', async () => {
  const thread = await world.client.threads.open('t');
  await onTwoAgents(async (context) => {
    const send = async () => void (await context.client.threads.send(thread.id, 'tick'));
    await context.once('a', send);
    await context.sleep('pause', HOUR);
    await context.once('b', send);
    await send();
  });
  expect((await thread.messages()).map(({ from }) => from)).toEqual(['ann', 'ben', 'ben']);
});

it('applies an update that differs from the one that a failed attempt made in its place', async () => {
  await world.client.sessions.start('s');
  await start('ann', async ({ client, attempt }) => {
    const status = attempt === 1 ? 'failed' : 'done';
    await client.sessions.at('s').update((context) => ({ ...context, status }));
    if (attempt === 1) throw new Error('try again');
  });
  await world.until(world.client.result(await world.client.submit('work')));
  expect(await world.client.sessions.get('s')).toMatchObject({ context: { status: 'done' }, version: 3 });
});

it('answers a handoff once', async () => {
  const ask = capability('ask').handle((_, context) => context.handOff('work', { reason: 'busy', ask: true }));
  running.push(await agent('cy', ask).start(world.client));
  const asker = await world.client.submit('ask');
  await world.advance(2000);
  const [handoff] = await world.client.handoffs.list(asker);
  await onTwoAgents(async (context) => {
    await context.client.handoffs.decline(handoff!.id, 'no time');
    await context.sleep('pause', HOUR);
  });
  expect(await world.client.result(asker)).toMatchObject({ accepted: false, by: 'ann' });
});

it('makes the write of a finally block only after the wait', async () => {
  const thread = await world.client.threads.open('t');
  await onTwoAgents((context) =>
    context.sleep('pause', HOUR).finally(() => context.client.threads.send(thread.id, 'over')),
  );
  expect((await thread.messages()).map(({ from }) => from)).toEqual(['ben']);
});

it('allows a write after the task was cancelled', async () => {
  const thread = await world.client.threads.open('t');
  await start('ann', async ({ client, signal }) => {
    await new Promise((resolve) => signal.addEventListener('abort', resolve));
    await client.threads.send(thread.id, 'cancelled');
  });
  const task = await world.client.submit('work');
  await world.advance(1000);
  await world.client.cancel(task);
  await world.advance(1000);
  expect(await thread.messages()).toHaveLength(1);
});

describe('in a workflow', () => {
  async function runFlow(code: (flow: Flow, send: () => Promise<void>) => Promise<unknown>): Promise<number> {
    const thread = await world.client.threads.open('t');
    const order = workflow('order', (_, flow) =>
      code(flow, async () => void (await flow.context.client.threads.send(thread.id, 'tick'))),
    );
    running.push(await agent('ann', order).start(world.client));
    await world.client.submit('order', {}, { retry: { max_attempts: 1 } });
    await world.advance(3 * HOUR);
    return (await thread.messages()).length;
  }

  it('performs the same call in each step that makes it', async () => {
    const sent = await runFlow(async (flow, send) => {
      await flow.step('a', send);
      await flow.sleep('pause', HOUR);
      await Promise.all([flow.step('b', send), flow.step('c', send)]);
    });
    expect(sent).toBe(3);
  });

  it('does not repeat a call when its step is retried', async () => {
    let tries = 0;
    const flaky = async (send: () => Promise<void>): Promise<void> => {
      await send();
      if (++tries < 3) throw new Error('again');
    };
    expect(await runFlow((flow, send) => flow.step('a', () => flaky(send), { retry: { max_attempts: 3 } }))).toBe(1);
    expect(tries).toBe(3);
  });

  it('does not repeat a call outside steps when the code runs again for compensation', async () => {
    let isUndone = false;
    const sent = await runFlow(async (flow, send) => {
      await send();
      await flow.step('a', () => 1, { undo: () => (isUndone = true) });
      throw new Error('failed');
    });
    expect({ sent, isUndone }).toEqual({ sent: 1, isUndone: true });
  });
});
