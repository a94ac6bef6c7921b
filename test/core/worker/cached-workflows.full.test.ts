// A large workflow resumes from its agent's memory, and nobody can tell that from a replay except by its cost.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import * as fc from 'fast-check';
import { agent, capability, type Flow, type SubmitOptions, workflow } from 'muster';
import { TASK } from '../../../src/core/policies/keys.js';
import { draws } from '../../support/draws.js';
import { dataOf, loseKeys } from '../../support/embedded.js';
import { caseCount, sampleOf } from '../../support/seeds.js';
import { DAY, delay, offer, outcome, result, stopAgents, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

const data = () => dataOf(world.client);
const task = async (id: string) => (await world.until(world.client.task(id)))!;
/** Longer than a workflow with 100 waits stays in memory before it is suspended. */
const GAP_MS = 8000;

const echo = capability('echo').handle((input) => input);
const KINDS = ['task', 'approval', 'refusal', 'event', 'sleep', 'expiry'] as const;
type Kind = (typeof KINDS)[number];

/** Begins a wait that end() ends. Sleeps and expiries end automatically at `at`. */
function begin(flow: Flow, name: string, kind: Kind, at: number): Promise<unknown> {
  if (kind === 'task') return flow.task(name, 'echo', name, { requiresApproval: true });
  if (kind === 'event') return flow.event(name);
  if (kind === 'sleep') return flow.sleep(name, new Date(at));
  return flow.approval(name, { question: `${name}?`, ...(kind === 'expiry' && { expiresMs: at % GAP_MS || 1 }) });
}

const childOf = (id: string, step: string): string =>
  [...data().tasks()].find(([, task]) => task.parent === id && task.step === step)![0];

async function end(id: string, name: string, kind: Kind): Promise<void> {
  const { client } = world;
  if (kind === 'task') expect(await client.approve(childOf(id, name))).toBe(true);
  if (kind === 'event') expect(await client.workflows.send(id, name, name)).toBe(true);
  if (kind === 'approval') expect(await client.approve(id, { key: name, question: `${name}?` })).toBe(true);
  if (kind === 'refusal') expect(await client.refuse(id, { key: name, reason: 'no' })).toBe(true);
}

/** What may happen while the workflow is suspended. Each may cost one replay. */
const DISTURBANCES: Record<string, (id: string, restart: () => Promise<void>) => Promise<unknown>> = {
  'a restart': (_, restart) => restart(),
  'a new priority': (id) => world.until(world.client.setPriority(id, 'P1')),
  'a pause': async (id) => {
    await world.until(world.client.workflows.pause(id));
    await world.until(world.client.workflows.resume(id));
  },
  'a holder that does not answer': async (id) => {
    data().server.execute(['HSET', data().keys.task(id), TASK.holder.stored, 'gone']);
  },
  'targets that differ in the store': async (id) =>
    void data().server.execute(['SADD', data().keys.open(id), '#event:never']),
  'an expired log': async () => loseKeys(data(), data().keys.endLog('')),
};

const plan = fc.record({
  branches: fc.array(fc.array(fc.constantFrom(...KINDS), { minLength: 1, maxLength: 2 }), {
    minLength: 70,
    maxLength: 75,
  }),
  choices: fc.array(fc.noBias(fc.nat(1000)), { minLength: 150, maxLength: 150 }),
  disturbances: fc.array(fc.tuple(fc.noBias(fc.nat(50)), fc.constantFrom(...Object.keys(DISTURBANCES))), {
    maxLength: 4,
  }),
  options: fc.constantFrom<SubmitOptions>({}, { locks: ['repo:main'] }, { limits: ['wide'] }, { timeoutMs: 5000 }),
});

it.each(draws(plan, caseCount(10)))('ends arrive once and in order, plan %#', async (draw) => {
  const { branches, choices, disturbances, options } = await draw();
  const startedAt = world.clock.now();
  const open = new Map<string, Kind>();
  const effects: string[] = [];
  let runs = 0;
  const wide = workflow('wide', async (_, flow) => {
    runs += 1;
    const received: [string, unknown][] = [];
    const follow = async (kinds: readonly Kind[], branch: number): Promise<void> => {
      for (const [i, kind] of kinds.entries()) {
        const name = `${branch}/${i}`;
        if (!effects.includes(name) && kind !== 'sleep' && kind !== 'expiry') open.set(name, kind);
        received.push([name, await begin(flow, name, kind, startedAt + choices[branch]! * 301)]);
        await flow.step(`after ${name}`, () => void effects.push(name));
      }
    };
    await Promise.all(branches.map(follow));
    return received;
  });
  const start = async (): Promise<void> => {
    await stopAgents();
    await offer(wide, echo);
    await offer(wide, echo);
  };
  await start();
  await world.until(world.client.limits.set('wide', { concurrency: 1 }));
  const { id } = await world.client.submit('wide', {}, options);
  const ended: string[] = [];
  for (await world.advance(GAP_MS); open.size > 0; await world.advance(GAP_MS)) {
    const { status, waiting_for } = await task(id);
    if (status === 'suspended') {
      const targets = [...open].map(([name, kind]) =>
        kind === 'task' ? childOf(id, name) : `#${kind === 'event' ? kind : 'approval'}:${name}`,
      );
      expect(waiting_for).toEqual(expect.arrayContaining(targets));
      for (const [at, name] of disturbances) if (at === ended.length) await DISTURBANCES[name]!(id, start);
    }
    const [name, kind] = [...open][choices[ended.length]! % open.size]!;
    ended.push(name);
    await world.until(end(id, name, kind));
    await world.advance(GAP_MS);
    expect(effects).toContain(name);
    open.delete(name);
  }

  const received = (await result(id)) as [string, unknown][];
  expect(received.map(([name]) => name).filter((name) => ended.includes(name))).toEqual(ended);
  for (const [name, value] of received) {
    const [branch, i] = name.split('/').map(Number);
    const expected = { task: name, event: name, approval: true, refusal: false, expiry: false, sleep: null };
    expect(value).toEqual(expected[branches[branch!]![i!]!]);
  }
  expect(effects.toSorted()).toEqual(received.map(([name]) => name).sort());
  expect(received).toHaveLength(branches.flat().length);
  expect(runs).toBeLessThanOrEqual(1 + disturbances.length);
  expect((await task(id)).suspensions).toBeGreaterThan(ended.length / 2);
});

/** Starts a workflow that is large enough to be cached, and lets it suspend. */
async function large(code: (flow: Flow) => Promise<unknown>, settings = {}) {
  const { instance } = world.client;
  Object.assign(instance, { config: { ...instance.config, ...settings } });
  const seen = { runs: 0, aborts: [] as unknown[] };
  await offer(
    echo,
    workflow('large', async (_, flow) => {
      const { signal } = flow.context;
      seen.runs += 1;
      signal.addEventListener('abort', () => seen.aborts.push(signal.reason.code));
      for (let n = 0; n < 64; n++) await flow.step(`step ${n}`, () => n);
      return code(flow);
    }),
  );
  const { id } = await world.client.submit('large');
  await world.advance(GAP_MS);
  expect((await task(id)).status).toBe('suspended');
  return { id, seen };
}
const send = (id: string, event: string) => world.until(world.client.workflows.send(id, event, event));

it.each(sampleOf([100, 1000]))(
  'the code of a sequence of %i slow results runs once after its history has grown',
  async (count) => {
    const { id, seen } = await large(async (flow) => {
      for (let n = 0; n < count; n++) await flow.inbox('results').receive();
      return flow.context.attempt;
    });
    for (let n = 0; n < count; n++) {
      await world.until(world.client.workflows.post(id, 'results', n));
      await world.advance(1100);
    }
    expect(await result(id)).toBe(count + 1);
    expect(seen.runs).toBe(1);
    expect(await task(id)).toMatchObject({ attempt: count + 1, suspensions: count, failed_attempts: 0 });
  },
);

it('its output continues, and its lock stays held', async () => {
  const { id, seen } = await large((flow) =>
    flow.context.lock('repo:main', async ({ token, signal }) => {
      for (const name of ['a', 'b']) {
        await flow.context.emit(`before ${name}`);
        await flow.step(`emit ${name}`, () => flow.context.emit(`in ${name}`));
        await flow.event(name);
      }
      return { token, isLost: signal.aborted };
    }),
  );
  for (const name of ['a', 'b']) {
    await expect(world.until(world.client.locks.acquire('repo:main', () => 0, { waitMs: 0 }))).rejects.toMatchObject({
      code: 'LOCK_HELD',
    });
    await send(id, name);
    await world.advance(GAP_MS);
  }
  expect(await result(id)).toMatchObject({ isLost: false });
  expect(seen.runs).toBe(1);
  const chunks: unknown[] = [];
  await world.until(
    (async () => {
      for await (const item of world.client.stream(id)) if (item.type === 'chunk') chunks.push(item.data);
    })(),
  );
  expect(chunks).toEqual(['before a', 'in a', 'before b', 'in b']);
});

it('a step that waits for its retry runs when the task has resumed', async () => {
  let tries = 0;
  const act = () => {
    if (++tries < 3) throw Object.assign(new Error('not yet'), { retryAfterMs: 60_000 });
    return tries;
  };
  const { id, seen } = await large((flow) => flow.step('flaky', act, { retry: { max_attempts: 3 } }));
  expect(await result(id)).toBe(3);
  expect(seen.runs).toBe(1);
});

it.each([
  ['a cancellation', (id: string) => world.until(world.client.cancel(id))],
  ['a stop of the agent', () => stopAgents()],
  ['a day without news', () => world.advance(DAY)],
])('%s ends the code', async (_, act) => {
  const { id, seen } = await large((flow) => flow.event('go'));
  expect(seen.aborts).toEqual([]);
  await act(id);
  await world.advance(10);
  expect(seen.aborts).toEqual(['SUSPENDED']);
  expect(data().task(id).cached).toBeUndefined();
});

it('a restore replays it', async () => {
  const { id, seen } = await large((flow) => flow.event('go'));
  await world.until(world.client.workflows.restoreCheckpoint(id, 'step 10'));
  await world.advance(GAP_MS);
  await send(id, 'go');
  expect(await result(id)).toBe('go');
  expect(seen.runs).toBe(2);
});

it('a branch that awaits something else begins no step while the task is suspended', async () => {
  const statuses: string[] = [];
  const { id, seen } = await large(async (flow) => {
    const late = async () => {
      await delay(flow.context.attempt === 1 ? 2 * GAP_MS : 0);
      await flow.step('late', async () => void statuses.push((await world.client.task(flow.id))!.status));
    };
    await Promise.all([flow.event('go'), late()]);
  });
  await world.advance(2 * GAP_MS);
  expect(seen.aborts).toEqual(['SUSPENDED']);
  await send(id, 'go');
  await result(id);
  expect(statuses).toEqual(['running']);
});

it('it occupies no slot, and needs one to continue', async () => {
  const order: string[] = [];
  const busy = capability('busy').handle(() => delay(1500).then(() => void order.push('busy')));
  const waiting = workflow('waiting', async (_, flow) => {
    order.push('run');
    for (let n = 0; n < 64; n++) await flow.step(`step ${n}`, () => n);
    await flow.event('go');
    await flow.step('last', () => void order.push('last'));
  });
  const one = await agent('one', [busy, waiting], { concurrency: 1, waiting: 1 }).start(world.client);
  const ids = [(await world.client.submit('waiting')).id, (await world.client.submit('waiting')).id];
  await world.advance(GAP_MS);
  expect(one.busy).toBe(0);
  await world.client.submit('busy');
  await world.advance(1000);
  await send(ids[0]!, 'go');
  await result(ids[0]!);
  expect(order).toEqual(['run', 'run', 'busy', 'last']);
  await world.until(one.stop());
});

describe('on an agent with one slot', () => {
  const PRIORITIES = ['P0', 'P2', 'P3'] as const;

  async function cachedOn(code: (flow: Flow) => Promise<unknown>, options: SubmitOptions) {
    const order: string[] = [];
    const busy = capability('busy').handle((ms) => {
      order.push('busy');
      return delay(ms as number);
    });
    const waiting = workflow('waiting', async (_, flow) => {
      order.push('run');
      for (let n = 0; n < 64; n++) await flow.step(`step ${n}`, () => n);
      await code(flow);
      await flow.step('last', () => void order.push('last'));
    });
    const one = await agent('one', [busy, waiting, echo], { concurrency: 1 }).start(world.client);
    const { id } = await world.client.submit('waiting', {}, options);
    await world.advance(GAP_MS);
    return { id, one, order, waiting };
  }

  const cases = (['task', 'approval', 'event'] as const).flatMap((kind) =>
    PRIORITIES.flatMap((priority) => [undefined, 60_000].map((timeoutMs) => ({ kind, priority, timeoutMs }))),
  );
  it.each(cases)('it moves to an idle agent if the slot stays taken: %j', async ({ kind, ...options }) => {
    const { id, one, order, waiting } = await cachedOn((flow) => begin(flow, 'go', kind, 0), options);
    await world.client.submit('busy', GAP_MS);
    await world.advance(100);
    await offer(waiting, echo);
    await world.until(end(id, 'go', kind));
    await world.advance(500);
    expect((await task(id)).status).toBe('suspended');
    await world.advance(1500);
    expect(order).toEqual(['run', 'busy', 'run', 'last']);
    await world.until(one.stop());
  });

  it.each([
    ['P3', 'P0', ['busy', 'last']],
    ['P2', 'P2', ['last', 'busy']],
    ['P0', 'P3', ['last', 'busy']],
  ] as const)('as %s it takes its turn beside a queued %s task', async (priority, other, expected) => {
    const { id, one, order } = await cachedOn((flow) => flow.event('go'), { priority });
    await world.client.submit('busy', 500);
    await world.advance(100);
    await world.client.submit('busy', 100, { priority: other });
    await send(id, 'go');
    await world.advance(GAP_MS);
    expect(order).toEqual(['run', 'busy', ...expected]);
    await world.until(one.stop());
  });

  it('it lends the slot again while it waits for further tasks', async () => {
    const both = (flow: Flow) => Promise.all(['a', 'b'].map((name) => begin(flow, name, 'task', 0)));
    const { id, one, order } = await cachedOn(both, {});
    for (const name of ['a', 'b']) {
      await world.until(end(id, name, 'task'));
      await world.advance(100);
    }
    expect(order).toEqual(['run', 'last']);
    await world.until(one.stop());
  });

  it('it frees the slot if the store does not let it continue', async () => {
    const { id, one, order } = await cachedOn((flow) => flow.event('go'), {});
    await world.until(world.client.setPriority(id, 'P1'));
    await send(id, 'go');
    await world.advance(100);
    expect(order).toEqual(['run', 'run', 'last']);
    expect(one.busy).toBe(0);
    await world.until(one.stop());
  });
});

it('an agent survives workflows whose variables exceed its heap', async () => {
  const program = ['-r', join(__dirname, '../../support/register.cjs'), join(__dirname, 'large-variables.ts')];
  const { stdout } = await promisify(execFile)(process.execPath, ['--max-old-space-size=256', ...program]);
  expect(JSON.parse(stdout)).toEqual(Array.from({ length: 24 }, (_, n) => n + 0.5));
}, 120_000);

it('a deadlock that a later wait closes is reported', async () => {
  await offer(capability('waits').handle((input, context) => context.result(input as string)));
  const { id } = await large(async (flow) => {
    const child = flow.task('child', 'waits', flow.id);
    await flow.event('go');
    await child;
  });
  await send(id, 'go');
  expect(JSON.stringify(await outcome(id))).toContain('WAIT_CIRCLE');
});

it('an agent drops the workflow that has been suspended for longest', async () => {
  const { id, seen } = await large((flow) => flow.event('go'), { MUSTER_WORKFLOW_CACHE: 1 });
  const second = await world.client.submit('large');
  await world.advance(GAP_MS);
  expect(seen).toEqual({ runs: 2, aborts: ['SUSPENDED'] });
  const sentAt = world.clock.now();
  for (const each of [second.id, id]) {
    await send(each, 'go');
    expect(await result(each)).toBe('go');
  }
  expect(seen.runs).toBe(3);
  expect(world.clock.now() - sentAt).toBeLessThan(1000);
});
