// The promises of task intake: order, reserved slots, no hoarding, pauses, drains and breakers.
import * as fc from 'fast-check';
import type { RunningAgent } from '../../../src/app/agent/agent.js';
import { NEW_CLASS_ORDER, nextClass } from '../../../src/core/tasks/rules/class-order.js';
import type { AgentOptions } from '../../../src/core/worker/agent-options.js';
import { caseCount } from '../../support/seeds.js';
import { Fleet, type Job, LATENCY_MS, PRIORITIES, times } from './intake-fleet.js';

it('keeps 1,000 slots busy, and does not poll the empty queues of 20 capabilities for each task', async () => {
  const fleet = await new Fleet(20).open();
  await fleet.submit(times(4000, { ms: 2000 }));
  await fleet.join('ann', { concurrency: 1000 });
  const from = fleet.clock.monotonic();
  await fleet.advance(6000);
  expect(fleet.utilisation(1000, from, 6000)).toBeGreaterThan(0.95);
  expect(fleet.gets).toBeLessThan(fleet.started.length * 1.2);
});

it('does not mistake a mixed load for a short one because its short tasks end first', async () => {
  const fleet = await new Fleet().open();
  await fleet.submit(Array.from({ length: 600 }, (_, i) => ({ ms: [10, 20, 3000, 30_000][i % 4]! })));
  await fleet.join('ann', { concurrency: 100 });
  await fleet.advance(4000, () => expect(fleet.unacknowledged).toBeLessThanOrEqual(100));
  expect(fleet.unacknowledged).toBe(100);
});

it('starts a backlog in the order of the class rule, and never fetches more than it has slots', async () => {
  const job = fc.record({
    ms: fc.constantFrom(1000, 1007, 1100),
    capability: fc.nat(2),
    priority: fc.constantFrom(0, 0, 1, 1, 2, 3),
  });
  const backlog = fc.array(job, { minLength: 1, maxLength: 90, size: 'max' });
  const property = fc.property(backlog, fc.constantFrom(3, 8, 40, 200), async (jobs, concurrency) => {
    const fleet = await new Fleet(3).open();
    await fleet.submit(jobs);
    await fleet.join('ann', { concurrency });
    await fleet.advance(1300 * Math.ceil(jobs.length / concurrency), () =>
      expect(fleet.unacknowledged).toBeLessThanOrEqual(concurrency),
    );

    const left = PRIORITIES.map((_, priority) => jobs.filter((one) => one.priority === priority).length);
    let order = NEW_CLASS_ORDER;
    const expected = jobs.map(() => {
      const choice = nextClass(
        order,
        left.map((count) => count > 0),
      )!;
      order = choice.state;
      left[choice.class]! -= 1;
      return PRIORITIES[choice.class];
    });
    expect(fleet.started.map(({ priority }) => priority)).toEqual(expected);
  });
  await fc.assert(property, { numRuns: caseCount(15), endOnFailure: true });
});

describe('an agent whose slots turn over quickly', () => {
  /**
   * Its 20 slots are taken, and one becomes free every 25 ms for about two seconds. Then long tasks take all of them.
   */
  async function busyFleet(options: AgentOptions = {}): Promise<Fleet> {
    const fleet = await new Fleet().open();
    const staggered = Array.from({ length: 20 }, (_, i) => ({ ms: 500 + 25 * i }));
    await fleet.submit([...staggered, ...times(60, { ms: 500 }), ...times(40, { ms: 60_000 })]);
    await fleet.join('ann', { concurrency: 20, ...options });
    await fleet.advance(1200);
    return fleet;
  }

  it('fetches the next task while it stores a result', async () => {
    const fleet = await busyFleet();
    fleet.settleMs = 2 * LATENCY_MS;
    const before = fleet.started.length;
    await fleet.advance(300, () => expect(fleet.running).toBeLessThanOrEqual(20));
    const ends = fleet.started.map(({ at, ms }) => at + ms);
    const gaps = fleet.started.slice(before + 1).map(({ at }) => at - Math.max(...ends.filter((end) => end <= at)));
    expect(new Set(gaps)).toEqual(new Set([fleet.settleMs]));
  });

  it('returns the tasks that it fetched early if the store stops responding', async () => {
    const fleet = await busyFleet();
    fleet.settleMs = 60_000;
    await fleet.advance(1500);
    const { gets } = fleet;
    await fleet.advance(3000);
    expect(fleet).toMatchObject({ unacknowledged: 20, gets });
  });

  it('gives its next slot to an urgent task', async () => {
    const fleet = await busyFleet();
    const before = fleet.started.length;
    const [urgent] = await fleet.submit([{ ms: 10, priority: 0 }]);
    await fleet.advance(100);
    expect(fleet.started[before]?.id).toBe(urgent);
  });

  it('starts an urgent task first when its slots become free together after a pause', async () => {
    const fleet = await new Fleet(3).open();
    await fleet.submit(times(200, { ms: 1000 }));
    await fleet.join('ann', { concurrency: 40 });
    await fleet.advance(1800);
    const before = fleet.started.length;
    const [urgent] = await fleet.submit([{ ms: 10, priority: 0, capability: 2 }]);
    await fleet.advance(50);
    expect(fleet.unacknowledged).toBe(40);
    await fleet.advance(500);
    expect(fleet.started[before]?.id).toBe(urgent);
  });

  it('keeps a reserved slot for P0', async () => {
    const fleet = await busyFleet({ reserveP0: 2 });
    await fleet.advance(3000, () => expect(fleet.unacknowledged).toBeLessThanOrEqual(18));
    const [urgent] = await fleet.submit([{ ms: 10, priority: 0 }]);
    await fleet.advance(50);
    expect(fleet.started.at(-1)?.id).toBe(urgent);
  });

  it('returns a waiting message within a second when the slots stop turning over', async () => {
    const fleet = await busyFleet();
    while (fleet.started.length < 100) await fleet.advance(5);
    await fleet.submit([{ ms: 10, priority: 0 }]);
    await fleet.advance(10);
    expect(fleet.unacknowledged).toBe(21);
    await fleet.advance(1000);
    expect(fleet.unacknowledged).toBe(20);
    expect(fleet.world.broker.messagesIn('intake.task.c0.p0')).toHaveLength(1);
  });
});

it('does not pass a task among full agents until it reaches the delivery limit', async () => {
  const fleet = await new Fleet().open();
  for (let i = 0; i < 30; i++) await fleet.join(`agent-${i}`, { concurrency: 1 });
  await fleet.advance(200);
  await fleet.submit(times(30, { ms: 5000 }));
  await fleet.advance(200);
  const [last] = await fleet.submit([{ ms: 10 }]);
  await fleet.advance(2000);
  expect(fleet.world.broker.messagesIn('intake.task.c0.p2')).toHaveLength(1);
  await fleet.advance(3500);
  expect(fleet.started.at(-1)?.id).toBe(last);
});

it('serves its other queues while one fails, and resumes that queue when it recovers', async () => {
  const fleet = await new Fleet(2).open();
  const [blocked] = await fleet.submit([{ ms: 500, capability: 1, priority: 0 }]);
  await fleet.submit(times(8, { ms: 500 }));
  fleet.broken = 'intake.task.c1.p0';
  await fleet.join('ann', { concurrency: 2 });
  await fleet.advance(2500);
  expect(fleet.started).toHaveLength(8);
  expect(fleet.failures).toEqual([expect.stringContaining('the queue has no leader')]);
  fleet.broken = undefined;
  await fleet.advance(1100);
  expect(fleet.started.at(-1)?.id).toBe(blocked);
});

it('serves its other queues while one does not respond, and resumes that queue when it does', async () => {
  const fleet = await new Fleet(2).open();
  const [blocked] = await fleet.submit([{ ms: 500, capability: 1, priority: 0 }]);
  await fleet.submit(times(8, { ms: 500 }));
  fleet.slow = 'intake.task.c1.p0';
  await fleet.join('ann', { concurrency: 2 });
  await fleet.advance(3000);
  expect(fleet.started).toHaveLength(8);
  await fleet.advance(9000);
  expect(fleet.started.at(-1)?.id).toBe(blocked);
});

it('does not wait for an unresponsive queue before each task', async () => {
  const fleet = await new Fleet(2).open();
  await fleet.submit(times(10, { ms: 1000 }));
  fleet.slow = 'intake.task.c1.p0';
  await fleet.join('ann', { concurrency: 1 });
  await fleet.advance(10_500);
  expect(fleet.started).toHaveLength(10);
});

describe.each(['pull', 'push'] as const)('in %s mode', (fetchMode) => {
  it('does not let P0 tasks in a reserved slot reset the wait of P3', async () => {
    const fleet = await new Fleet().open();
    const [low] = await fleet.submit([{ ms: 100, priority: 3 }]);
    await fleet.submit(times(200, { ms: 100 }));
    await fleet.join('ann', { concurrency: 2, reserveP0: 1, fetchMode });
    while (fleet.started.length < 70) {
      await fleet.advance(1030);
      await fleet.submit([{ ms: 1, priority: 0 }]);
    }
    expect(fleet.started.map(({ id }) => id)).toContain(low);
  });

  it('does not starve other classes behind a P0 backlog, although a slot is reserved', async () => {
    const fleet = await new Fleet().open();
    await fleet.submit(Array.from({ length: 80 }, (_, i) => ({ ms: 100 + 7 * i, priority: 0 })));
    const [usual] = await fleet.submit([{ ms: 100 }]);
    await fleet.join('ann', { concurrency: 3, reserveP0: 1, fetchMode });
    while (fleet.started.length < 20) await fleet.advance(100);
    expect(fleet.started.map(({ id }) => id)).toContain(usual);
  });

  it('starts an addressed P0 task in a reserved slot, and no other addressed task', async () => {
    const fleet = await new Fleet().open();
    await fleet.join('ann', { concurrency: 2, reserveP0: 1, fetchMode });
    await fleet.submit([{ ms: 5000 }]);
    await fleet.advance(200);
    const urgent = await fleet.submit(times(2, { ms: 10, priority: 0, to: 'ann' }));
    const [usual] = await fleet.submit([{ ms: 10, to: 'ann' }]);
    await fleet.advance(1000);
    const requests = fleet.gets + fleet.subscriptions;
    await fleet.advance(3000);
    expect(fleet.started.slice(1).map(({ id }) => id)).toEqual(urgent);
    expect(fleet.gets + fleet.subscriptions).toBe(requests);
    await fleet.advance(1000);
    expect(fleet.started.at(-1)?.id).toBe(usual);
  });

  /** The breaker of c1 is open, and a task of c1 waits. */
  async function openBreaker(): Promise<{ fleet: Fleet; agent: RunningAgent; probe: string }> {
    const fleet = await new Fleet(2).open();
    const agent = await fleet.join('ann', { concurrency: 1, fetchMode });
    await fleet.submit(times(2, { ms: 10, capability: 1, fails: true }));
    await fleet.advance(500);
    const [probe] = await fleet.submit([{ ms: 3000, capability: 1 }]);
    await fleet.advance(100);
    expect(fleet.started).toHaveLength(2);
    return { fleet, agent, probe: probe! };
  }

  it('probes an open breaker without waiting for the backlog of another capability', async () => {
    const { fleet, probe } = await openBreaker();
    await fleet.submit(times(10, { ms: 3333 }));
    await fleet.advance(11_000, () => expect(fleet.running).toBeLessThanOrEqual(1));
    expect(fleet.started.map(({ id }) => id)).toContain(probe);
  });

  it('probes an open breaker although a more urgent queue of the capability has no leader', async () => {
    const { fleet, probe } = await openBreaker();
    fleet.broken = 'intake.task.c1.p0';
    await fleet.advance(5000);
    expect(fleet.started[2]?.id).toBe(probe);
  });

  it('starts no probe after it has been drained', async () => {
    const { fleet, agent } = await openBreaker();
    const drained = agent.drain();
    await fleet.advance(10_000);
    await fleet.until(drained);
    expect(fleet.started).toHaveLength(2);
    expect(fleet.unacknowledged).toBe(0);
  });

  it('keeps taking tasks while it holds redelivered messages of tasks that run elsewhere', async () => {
    const fleet = await new Fleet().open();
    await fleet.submit(times(20, { ms: 60_000 }));
    const ann = await fleet.join('ann', { concurrency: 20 });
    await fleet.advance(200);
    await fleet.join('bob', { concurrency: 2, fetchMode });
    fleet.world.broker.disconnect(ann.instance.ports.bus);
    await fleet.submit(times(10, { ms: 100 }));
    await fleet.advance(2000);
    expect(fleet.started).toHaveLength(30);
    expect(fleet.unacknowledged).toBe(2);
  });

  it('declares a queue again that was deleted during a drain', async () => {
    const fleet = await new Fleet().open();
    const agent = await fleet.join('ann', { concurrency: 1, fetchMode });
    await fleet.until(agent.drain());
    fleet.world.broker.removeQueue('intake.task.c0.p2');
    agent.resume();
    await fleet.advance(100);
    expect(fleet.failures).toEqual([]);
    expect(fleet.world.broker.hasQueue('intake.task.c0.p2')).toBe(true);
  });
});

describe('a task whose grant is still on its way to the agent', () => {
  /** The store has granted the task, and the agent receives the response in 200 to 300 ms. */
  const grants = {
    async claim(fleet: Fleet): Promise<{ id: string; agent: RunningAgent }> {
      const [id] = await fleet.submit([{ ms: 60_000 }]);
      fleet.responseMs = 300;
      const agent = await fleet.join('ann', { concurrency: 1 });
      await fleet.advance(100);
      return { id: id!, agent };
    },
    async settlement(fleet: Fleet): Promise<{ id: string; agent: RunningAgent }> {
      const agent = await fleet.join('ann', { concurrency: 1, fetchMode: 'push' });
      const [first] = await fleet.submit([{ ms: 5000 }]);
      await fleet.advance(100);
      const { id } = await fleet.until(fleet.client.submit('c0', { ms: 60_000 }, { after: [first!] }));
      fleet.responseMs = 300;
      while (fleet.running > 0) await fleet.advance(100);
      return { id, agent };
    },
    async pick(fleet: Fleet): Promise<{ id: string; agent: RunningAgent }> {
      const agent = await fleet.join('ann', { concurrency: 1 });
      await fleet.submit([{ ms: 5000 }]);
      await fleet.advance(100);
      const [id] = await fleet.submit([{ ms: 60_000, route: 'least-connections' }]);
      fleet.responseMs = 300;
      while ((await fleet.client.task(id!))!.status !== 'running') await fleet.advance(100);
      return { id: id!, agent };
    },
  };

  describe.each(['claim', 'settlement', 'pick'] as const)('in the response to a %s', (how) => {
    async function granted(): Promise<{ fleet: Fleet; id: string; agent: RunningAgent; starts: () => string[] }> {
      const fleet = await new Fleet().open();
      const { id, agent } = await grants[how](fleet);
      fleet.responseMs = 0;
      const starts = () => fleet.started.filter((task) => task.id === id).map((task) => task.agent);
      expect(await agent.instance.ports.tasks.held(agent.instance.id)).toEqual([id]);
      expect(starts()).toEqual([]);
      return { fleet, id, agent, starts };
    }

    it('does not start if it is cancelled', async () => {
      const { fleet, id, agent, starts } = await granted();
      await fleet.until(fleet.client.cancel(id));
      await fleet.advance(1000);
      expect(starts()).toEqual([]);
      expect([agent.busy, fleet.unacknowledged]).toEqual([0, 0]);
    });

    it('starts only once if the agent loses its lease', async () => {
      const { fleet, agent, starts } = await granted();
      await fleet.until(fleet.client.instance.ports.agents.leave('ann', agent.instance.id, 'lease_expired'));
      await fleet.join('bob', { concurrency: 1 });
      await fleet.advance(10_000);
      expect(starts()).toHaveLength(1);
    });
  });
});

it.each(['pull', 'auto'] as const)(
  'does not hold a task back from other agents because P0 tasks turn over in its reserved slots (%s)',
  async (fetchMode) => {
    const fleet = await new Fleet().open();
    await fleet.submit([{ ms: 600_000 }]);
    await fleet.join('ann', { concurrency: 3, reserveP0: 2, fetchMode });
    const urgentFor = async (ms: number): Promise<void> => {
      for (let passed = 0; passed < ms; passed += 50) {
        await fleet.submit([{ ms: 10, priority: 0, to: 'ann' }]);
        await fleet.advance(50);
      }
    };
    await urgentFor(1000);
    const [usual] = await fleet.submit([{ ms: 10 }]);
    await urgentFor(10_000);
    await fleet.join('bob', { concurrency: 1 });
    await urgentFor(2500);
    expect(fleet.started.find(({ id }) => id === usual)?.agent).toBe('bob');
  },
);

it('does not hoard long tasks because short P0 tasks in its many reserved slots made it prefetch', async () => {
  const fleet = await new Fleet().open();
  await fleet.submit(times(180, { ms: 700 }));
  await fleet.join('ann', { concurrency: 30, reserveP0: 25 });
  for (let i = 0; i < 15; i++) {
    await fleet.submit(times(30, { ms: 1, priority: 0 }));
    await fleet.advance(100);
  }
  await fleet.join('bob', { concurrency: 180, fetchMode: 'pull' });
  await fleet.advance(2000);
  expect(fleet.started).toHaveLength(180 + 15 * 30);
});

it('does not return a message until it reaches the delivery limit, however often it is paused', async () => {
  const fleet = await new Fleet().open();
  const [, waiting] = await fleet.submit([{ ms: 5000 }, { ms: 10 }]);
  const { instance } = await fleet.join('ann', { concurrency: 1, fetchMode: 'push' });
  for (let i = 0; i < 50; i++) {
    await fleet.advance(20);
    await instance.ports.agents.setPaused('c0', i % 2 === 0);
  }
  await fleet.advance(5000);
  expect(fleet.started.at(-1)?.id).toBe(waiting);
});

it('recovers a task within a second after a reconnect if its assignment was lost', async () => {
  const fleet = await new Fleet().open();
  await fleet.join('ann', { concurrency: 1 });
  await fleet.advance(100);
  fleet.losesAssignments = true;
  const [lost] = await fleet.submit([{ ms: 10 }]);
  await fleet.advance(100);
  expect(fleet.started).toEqual([]);
  fleet.reconnect();
  await fleet.advance(1000);
  expect(fleet.started.map(({ id }) => id)).toEqual([lost]);
});

it('starts a burst in order if it arrives while the agent polls for a slot that has just become free', async () => {
  const fleet = await new Fleet().open();
  await fleet.join('ann', { concurrency: 1, fetchMode: 'pull' });
  await fleet.advance(200);
  await fleet.submit([{ ms: 1000 }]);
  await fleet.advance(100);
  while (fleet.running > 0) await fleet.advance(1);
  const burst = await fleet.submit(times(4, { ms: 1000 }));
  await fleet.advance(6000);
  expect(fleet.started.slice(1).map(({ id }) => id)).toEqual(burst);
});

it('keeps its invariants under generated loads, pauses and drains', async () => {
  const NAMES = ['ann', 'bob'] as const;
  /** A task that had a slot when the pause or drain began may still start. */
  const GRACE_MS = 1;
  /** An agent gives back within a second what it cannot start. */
  const MAX_IDLE_MS = 1600;
  const TURNOVER_MS = 100;
  const rarely = <T>(...values: T[]) => fc.constantFrom(...Array<undefined>(6 * values.length), ...values);
  const job = fc
    .record({
      ms: fc.constantFrom(1, 10, 10, 150, 700, 4000),
      capability: fc.nat(1),
      priority: fc.nat(3),
      to: rarely(...NAMES),
      limit: rarely('pair'),
    })
    // A pause defers an addressed task. With a limit it would then need a manager, which this fleet does not have.
    .filter(({ to, limit }) => to === undefined || limit === undefined);
  const step = fc.record({
    jobs: fc.array(job, { maxLength: 12, size: 'max' }),
    toggle: fc.constantFrom(undefined, undefined, 'c0', 'c1', ...NAMES),
    waitMs: fc.constantFrom(0, 3, 8, 120, 900, 3500),
  });
  const options = fc.record({
    concurrency: fc.constantFrom(2, 3, 8),
    reserveP0: fc.nat(1),
    fetchMode: fc.constantFrom('pull', 'push', 'auto'),
  });
  const steps = fc.array(step, { minLength: 2, maxLength: 8, size: 'max' });

  const property = fc.property(options, options, steps, async (ann, bob, steps) => {
    const fleet = await new Fleet(2).open();
    const settings = { ann, bob };
    const agents = { ann: await fleet.join('ann', ann), bob: await fleet.join('bob', bob) };
    await fleet.until(fleet.client.limits.set('pair', { concurrency: 2 }));
    const jobs = new Map<string, Job>();
    const waiting = new Set<string>();
    /** The paused capabilities and drained agents, and since when. */
    const stopped = new Map<string, number>();
    let idleSince = new Map<string, number>();
    let checked = 0;

    const check = (): void => {
      const now = fleet.clock.monotonic();
      for (const { id, agent, at } of fleet.started.slice(checked)) {
        if (!waiting.delete(id)) throw new Error(`${id} started twice`);
        for (const name of [agent, `c${jobs.get(id)!.capability}`])
          if (at > (stopped.get(name) ?? at) + GRACE_MS) throw new Error(`${id} started while ${name} was stopped`);
      }
      checked = fleet.started.length;
      const running = fleet.started.filter(({ at, ms }) => at + ms > now);
      if (running.filter(({ id }) => jobs.get(id)!.limit).length > 2) throw new Error('The limit is exceeded');
      const free = (name: (typeof NAMES)[number], priority: number): number => {
        const { concurrency, reserveP0 } = settings[name];
        const own = running.filter(({ agent }) => agent === name);
        const unreserved = concurrency - reserveP0 - own.filter((task) => task.priority !== 'P0').length;
        return Math.min(concurrency - own.length, priority === 0 ? concurrency : unreserved);
      };
      if (NAMES.some((name) => free(name, 1) < 0)) throw new Error('An agent runs more handlers than it has slots');

      const active = NAMES.filter((name) => !stopped.has(name));
      /** Push mode keeps the messages that an agent has received, and 'auto' may stay in it while its slots turn over. */
      const mayKeepMessages = (name: (typeof NAMES)[number]): boolean => {
        const { fetchMode } = settings[name];
        const isTurningOver = fleet.started.some(({ agent, at }) => agent === name && now - at < TURNOVER_MS);
        return fetchMode === 'push' || (fetchMode === 'auto' && isTurningOver);
      };
      const isOverdue = (id: string): boolean => {
        const { capability, priority, to, limit } = jobs.get(id)!;
        // These may also wait for a pause that has ended, or for their limit.
        if (to !== undefined || limit !== undefined || stopped.has(`c${capability}`)) return false;
        const isFree = (name: (typeof NAMES)[number]): boolean => free(name, priority!) > 0;
        return active.some(isFree) && active.every((name) => isFree(name) || !mayKeepMessages(name));
      };
      idleSince = new Map([...waiting].filter(isOverdue).map((id) => [id, idleSince.get(id) ?? now]));
      for (const [id, since] of idleSince)
        if (now - since > MAX_IDLE_MS) throw new Error(`A slot is idle while ${JSON.stringify(jobs.get(id))} waits`);
    };
    const toggle = async (name: string): Promise<void> => {
      const stops = !stopped.delete(name);
      const agent = agents[name as keyof typeof agents] as RunningAgent | undefined;
      if (agent === undefined) await fleet.client.instance.ports.agents.setPaused(name, stops);
      else if (stops) void agent.drain();
      else agent.resume();
      if (stops) stopped.set(name, fleet.clock.monotonic());
    };

    for (const step of steps) {
      for (const [i, id] of (await fleet.submit(step.jobs)).entries()) {
        jobs.set(id, step.jobs[i]!);
        waiting.add(id);
      }
      check();
      if (step.toggle !== undefined) await toggle(step.toggle);
      await fleet.advance(step.waitMs, check);
    }
    for (const name of [...stopped.keys()]) await toggle(name);
    for (let seconds = 0; waiting.size > 0 && seconds < 200; seconds++) await fleet.advance(1000, check);
    await fleet.advance(5000, check);
    expect([...waiting].map((id) => jobs.get(id))).toEqual([]);
    expect(fleet.unacknowledged).toBe(0);
    expect(fleet.failures).toEqual([]);
  });
  await fc.assert(property, { numRuns: caseCount(60), endOnFailure: true });
});
