// Processes that die or pause exactly between two steps: between commit and publish, between settlement and ack, or
// during a rescue. Each victim signals itself at its crash point, and the other processes must recover.

import { readFileSync } from 'node:fs';
import type { RunSpec, TaskSpec } from '../../src/core/tasks/contract.js';
import { capability } from '../../src/core/worker/capability.js';
import { expectAllDoneOnce } from '../support/at-rest.js';
import type { CrashPoint } from '../support/crash-point.js';
import { eventually } from '../support/eventually.js';
import type { TaskStep } from '../support/fleet-process.js';
import { IS_FULL_RUN } from '../support/seeds.js';
import { type Spawned, type World, world } from '../support/world.js';

jest.setTimeout(400_000);

let w: World;
beforeEach(async () => {
  w = await world({ settings: { MUSTER_LEASE_MS: 6000 } });
});
afterEach(() => w.close(), 60_000);

type Point = Omit<CrashPoint, 'how'>;
const HOW = ['kill', 'pause'] as const;
/**
 * Half of the points use a kill, and the others a pause. CRASH_HOW=both uses both at every point.
 * Each point costs a process, so only the full run has those before a step.
 * CRASH_POINT='script settle' runs only the points with that name, to isolate a failure.
 */
const chosen = (points: readonly Point[]): readonly CrashPoint[] =>
  points
    .flatMap((point, i) => {
      const isKilled = [0, 3].includes(i % 4);
      const ways = process.env.CRASH_HOW === 'both' ? HOW : [isKilled ? HOW[0] : HOW[1]];
      return ways.map((how) => ({ ...point, how }));
    })
    .filter(({ at, when }) => at.startsWith(process.env.CRASH_POINT ?? '') && (IS_FULL_RUN || when === 'after'));

interface Victim {
  readonly process: Spawned;
  readonly point: CrashPoint;
  struck: boolean;
}

/** The process has exited or is paused. */
function hasStruck({ process: { pid } }: Victim): boolean {
  try {
    return /^\d+ \(.*\) [TZX]/.test(readFileSync(`/proc/${pid}/stat`, 'latin1'));
  } catch {
    return true;
  }
}

/** Provides work until every victim has reached its crash point. */
async function untilAllStruck(victims: readonly Victim[], provide: (round: number) => Promise<unknown>): Promise<void> {
  let round = 0;
  await eventually(
    async () => {
      for (const victim of victims) victim.struck ||= hasStruck(victim);
      const waiting = victims.filter((victim) => !victim.struck).map(({ point }) => `${point.when} ${point.at}`);
      if (waiting.length > 0) await provide(round++);
      return waiting;
    },
    (waiting) => waiting.length === 0,
    { withinMs: 120_000, everyMs: 250 },
  );
}

const resume = (victims: readonly Victim[]): void => {
  for (const victim of victims) victim.process.signal('SIGCONT');
};

/** A task and its dependents. Those that find no free agent are published by the agent that released them. */
const fork = (dependents: number, step: TaskStep = {}, capability = 'work'): TaskSpec[] =>
  Array.from({ length: 1 + dependents }, (_, i) => ({
    key: `t${i}`,
    capability,
    parameters: { ms: 2, ...step } as never,
    retry: { base_ms: 50 },
    after: i === 0 ? [] : ['t0'],
  }));

/** Submits until the task is accepted or known to exist. Call it for everything that a victim was asked to submit. */
async function submitSurely(spec: RunSpec): Promise<readonly string[]> {
  return (await w.client.run(spec)).tasks;
}

describe('[describe] a crash or pause of a client', () => {
  const points: readonly Point[] = [
    { at: 'script submit-run', when: 'before', nth: 2 },
    { at: 'script submit-run', when: 'after', nth: 2 },
    { at: 'publish task', when: 'before', nth: 2 },
    { at: 'publish task', when: 'after', nth: 2 },
    { at: 'script dispatched', when: 'before' },
    { at: 'script dispatched', when: 'after' },
  ];

  it('between storing, publishing and recording: each task runs once, even if it is resubmitted', async () => {
    await Promise.all([w.spawnManager(), w.spawnAgent('hand')]);
    const victims = await Promise.all(
      chosen(points).map(async (point) => ({
        process: await w.spawnClient({ crash: point }),
        point,
        struck: false,
      })),
    );
    const specs: RunSpec[] = [];
    await untilAllStruck(victims, async (round) => {
      for (const [i, victim] of victims.entries()) {
        if (victim.struck) continue;
        // A task is assigned if an agent is free. Otherwise it is published, and recorded as published shortly
        // afterwards.
        const capability = victim.point.at === 'script submit-run' ? 'work' : 'later';
        const spec = { idempotency_key: `${w.prefix}-${i}-${round}`, tasks: fork(2, {}, capability) };
        specs.push(spec);
        victim.process.send(spec);
      }
    });
    await w.spawnAgent('late', { can: ['later'], options: { concurrency: 16 } });
    const tasks = (await Promise.all(specs.map(submitSurely))).flat();
    expect(new Set(tasks).size).toBe(specs.length * 3);
    await eventually(
      () => w.client.instance.ports.tasks.counts(),
      ({ running, ready }) => running + ready.reduce((sum, n) => sum + n, 0) === 0,
      { withinMs: 60_000 },
    );
    resume(victims);
    await expectAllDoneOnce(w, tasks);
  });
});

describe.each(HOW)('%s of a client between the chunks of a run', (how) => {
  it('leaves an unaccepted run of which nothing starts, or a complete run if the client resumes', async () => {
    const victim = await w.spawnClient({ crash: { at: 'script submit-run', when: 'after', how } });
    const tasks = Array.from({ length: 501 }, (_, i) => ({ key: `t${i}`, capability: 'work' }));
    const spec: RunSpec = { id: `${w.prefix}-run`, tasks };
    const point: Victim = { process: victim, point: { at: 'script submit-run', when: 'after', how }, struck: false };
    victim.send(spec);
    await untilAllStruck([point], async () => undefined);
    expect(await w.client.runState(spec.id!)).toMatchObject({ status: 'open' });
    await expect(w.client.run(spec)).rejects.toMatchObject({ code: 'SUBMISSION_IN_PROGRESS', retryable: true });
    expect(await w.client.instance.ports.tasks.counts()).toMatchObject({ ready: [0, 0, 0, 0], running: 0 });
    if (how === 'kill') return;
    resume([point]);
    await eventually(
      () => w.client.runState(spec.id!),
      (run) => run?.status === 'running' && run.total === 501,
    );
    expect(await w.client.cancelRun(spec.id!)).toBe(501);
  });
});

describe('[describe] a crash or pause of an agent', () => {
  const points: readonly Point[] = [
    { at: 'script claim', when: 'before' },
    { at: 'script claim', when: 'after' },
    { at: 'script settle', when: 'before' },
    { at: 'script settle', when: 'after' },
    { at: 'publish task', when: 'before' },
    { at: 'publish task', when: 'after' },
    { at: 'ack', when: 'before' },
    { at: 'ack', when: 'after' },
  ];

  it('between claiming, settling, publishing dependents and acking: every task is settled once', async () => {
    // This agent never stops, so that the last victim has an agent to send tasks to.
    await Promise.all([w.spawnManager(), w.spawnAgent('hand', { options: { concurrency: 1 } })]);
    const victims = await Promise.all(
      chosen(points).map(async (point, i) => ({
        process: await w.spawnAgent(`victim-${i}`, {
          crash: point,
          options: { concurrency: 1, fetchMode: 'push' },
        }),
        point,
        struck: false,
      })),
    );
    const tasks: string[] = [];
    await untilAllStruck(victims, async (round) => {
      // Dependents are assigned if an agent is free, and published otherwise.
      const dependents = [...fork(victims.length + 2), { key: 'later', capability: 'later', after: ['t0'] }];
      tasks.push(...(await w.client.run({ tasks: dependents })).tasks);
      // All other tasks are assigned to agents with short tasks. These go through the queue, so that there is something
      // to claim and ack.
      const queued = [1, 2, 3].map((n) => ({ key: `${round}-${n}`, for: 'until_started' }) as const);
      const submitted = queued.map((unique) => w.client.submit('work', { ms: 2 }, { unique }));
      tasks.push(...(await Promise.all(submitted)).map(({ id }) => id));
    });
    await w.spawnAgent('late', { can: ['later'], options: { concurrency: 16 } });
    // The paused agents lose their leases first, so their reports after resuming are too late.
    const paused = victims.flatMap(({ point }, i) => (point.how === 'pause' ? [`victim-${i}`] : []));
    await Promise.all(paused.map((agent) => w.until('agent.stale', { agent }, 60_000)));
    resume(victims);
    await expectAllDoneOnce(w, tasks);
  });
});

it('a retry runs if its agent is killed right after recording it, whatever the queue depth', async () => {
  await w.manager();
  const victim = await w.spawnAgent('victim', {
    crash: { at: 'script settle', when: 'after', how: 'kill' },
    options: { concurrency: 1, fetchMode: 'push' },
  });
  const retried = await w.client.submit('work', { failFirst: true }, { retry: { base_ms: 100 } });
  await victim.gone;
  // No agent consumes these, so the queue looks like one with an ordinary backlog.
  const others = await Promise.all(Array.from({ length: 3 }, () => w.client.submit('work')));
  await w.until('agent.stale', { agent: 'victim' }, 60_000);
  await w.spawnAgent('hand');
  await expectAllDoneOnce(w, [retried.id, ...others.map(({ id }) => id)]);
});

describe('[describe] a crash or pause of a manager', () => {
  const points: readonly Point[] = [
    { at: 'script due', when: 'after', fruitful: true },
    { at: 'publish task', when: 'before' },
    { at: 'publish task', when: 'after' },
    { at: 'script release', when: 'after', fruitful: true },
    { at: 'script rescue', when: 'before' },
    { at: 'script rescue', when: 'after', fruitful: true },
    { at: 'script submit-run', when: 'before' },
    { at: 'script submit-run', when: 'after' },
    { at: 'ack', when: 'before' },
  ];

  it('between its duties and their effects: another manager completes them once', async () => {
    const spawn = (some: readonly CrashPoint[]): Promise<Victim[]> =>
      Promise.all(
        some.map(async (point) => ({ process: await w.spawnManager({ crash: point }), point, struck: false })),
      );
    await w.spawnAgent('hand', { options: { concurrency: 4 } });
    const tasks: string[] = [];
    const isRescuer = ({ at }: Point): boolean => at === 'script rescue';
    // No other manager runs, since it would perform the rescue instead.
    const rescuers = await spawn(chosen(points).filter(isRescuer));
    await untilAllStruck(rescuers, async (round) => {
      // An agent that dies mid-task. Managers detect it a few rounds later.
      if (round % 20 > 0) return;
      const dying = await w.spawnAgent(`dying-${round}`, { can: [`d${round}`], options: { concurrency: 1 } });
      const lost = await w.client.submit(`d${round}`, { firstMs: 60_000 });
      await w.until('task.started', { task: lost.id }, 60_000);
      await dying.kill();
      await w.join(
        `after-${round}`,
        capability(`d${round}`).handle(() => null),
      );
      tasks.push(lost.id);
    });
    const others = await spawn(chosen(points).filter((point) => !isRescuer(point)));
    // For the relays: stored but never published. No agent offers these tasks yet, so none is assigned.
    const hurried = await w.connect('hurried');
    hurried.instance.dispatcher.dispatch = () => {};
    const channel = await (await w.amqp()).createChannel();
    await untilAllStruck(others, async (round) => {
      tasks.push((await hurried.submit('later', { ms: 2 })).id);
      // For the timers: briefly delayed.
      tasks.push((await w.client.submit('work', { ms: 2 }, { notBefore: new Date(Date.now() + 200) })).id);
      tasks.push(...(await w.client.run({ tasks: fork(2, { failFirst: true }) })).tasks);
      // For the gateways: from a bus-only client.
      const spec: RunSpec = { id: `${w.prefix}-${round}`, tasks: fork(2) };
      channel.publish(`${w.prefix}.submit`, 'run', Buffer.from(JSON.stringify(spec)), { persistent: true });
      tasks.push(...fork(2).map(({ key }) => `${spec.id}.${key}`));
    });
    await Promise.all([w.spawnManager(), w.spawnAgent('late', { can: ['later'], options: { concurrency: 16 } })]);
    resume([...rescuers, ...others]);
    await expectAllDoneOnce(w, tasks, { withinMs: 120_000 });
    await channel.close();
  });
});
