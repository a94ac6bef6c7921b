// One chaos run: a fleet works under planned load and faults. Then all faults are healed, the load stops, the backlog
// drains within a deadline, and the history of all processes is checked.
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { DeadLetters } from '../../src/modules/dead-letters/dead-letters.js';
import { audit } from '../../src/modules/views/audit/run.js';
import { residue } from '../support/at-rest.js';
import { type World, world } from '../support/world.js';
import { judge, type Verdict, type Violation } from './checker.js';
import { Fleet } from './fleet.js';
import { recall, remember } from './history.js';
import { Load } from './load.js';
import { type Injured, Nemesis } from './nemesis.js';
import { type FaultKind, type Plan, type PlanOptions, planOf } from './plan.js';
import { Register } from './register.js';
import { Servers } from './servers.js';

/** Most pauses are shorter, some longer. */
const LEASE_MS = 5000;
const DRAIN_MS = 240_000;
const REST_MS = 60_000;
/** Long enough for a dead task to get its dead letter, and for a keeper to poll twice. */
const MEND_MS = 180_000;

export interface ChaosReport {
  readonly seed: number;
  readonly ms: number;
  readonly everyMs: number;
  readonly operations: number;
  readonly verdict: Verdict;
  readonly faults: readonly Injured[];
  /** Processes that exited unexpectedly. Must be empty. */
  readonly crashes: readonly string[];
  /** From the end of the load to the end of the last task. */
  readonly drainedMs: number | undefined;
  readonly violations: readonly Violation[];
}

export interface ChaosOptions extends PlanOptions {
  readonly seed: number;
  readonly ms: number;
  /** For judge(). */
  readonly patienceMs?: number;
  readonly log?: (line: string) => void;
}

export async function chaos({ seed, ms, patienceMs, log = () => {}, ...choice }: ChaosOptions): Promise<ChaosReport> {
  const plan = planOf(seed, ms, choice);
  const servers = await Servers.start();
  const history = join(servers.directory, 'history');
  mkdirSync(history);
  process.env.MUSTER_TEST_HISTORY = history;
  let w: World | undefined;
  try {
    w = await world({
      amqpUrl: servers.amqp.url,
      redisUrl: servers.redis.url,
      settings: { MUSTER_LEASE_MS: LEASE_MS },
    });
    return await play(plan, w, servers, log, () => judge(recall(history), patienceMs));
  } finally {
    process.env.MUSTER_TEST_HISTORY = '';
    await w?.close();
    await servers.stop();
  }
}

async function play(
  plan: Plan,
  w: World,
  servers: Servers,
  log: (line: string) => void,
  verdictOf: () => Verdict,
): Promise<ChaosReport> {
  const fleet = await Fleet.start(w);
  const register = await Register.open();
  const load = new Load(w.client, w.prefix, register.port);
  w.client.instance.emitter.on((record) => remember({ what: 'event', record }));
  const nemesis = new Nemesis(w, fleet, servers);
  const began = performance.now();
  const sleepUntil = async (at: number): Promise<void> => {
    const left = began + at - performance.now();
    if (left > 0) await delay(left);
  };
  log(`seed ${plan.seed}: ${plan.operations.length} operations, ${plan.faults.length} faults in ${plan.ms / 1000} s`);
  const strikes = plan.faults.map(async (fault) => {
    await sleepUntil(fault.at);
    const injured = await nemesis.strike(fault);
    log(`${(fault.at / 1000).toFixed(1)} s ${fault.kind}: ${told(injured)}`);
    return injured;
  });
  await load.perform(plan, sleepUntil);
  // Records what delays work legitimately, to distinguish it from stuck work.
  for (const { at, breaker, trips } of w.seen('breaker.opened'))
    log(`breaker ${breaker} opened at ${at}, ${trips} in a row`);
  const faults = await Promise.all(strikes);
  nemesis.heal();
  const loadEnded = performance.now();
  const isDone = await drained(w, load);
  const drainedMs = isDone ? Math.round(performance.now() - loadEnded) : undefined;
  log(isDone ? `drained after ${drainedMs} ms` : `not drained within ${DRAIN_MS} ms`);
  for (const id of await redriveDead(w, load))
    remember({ what: 'residue', where: `dead and not repaired: ${id}`, count: 1 });
  await collect(w, load);
  fleet.stop();
  await register.close();
  const verdict = verdictOf();
  const { seed, ms, everyMs, operations } = plan;
  const crashed = fleet.crashes.map((text) => ({ rule: 'no crash', task: '', text: `${text} ended by itself` }));
  return {
    seed,
    ms,
    everyMs,
    operations: operations.length,
    verdict,
    faults,
    crashes: fleet.crashes,
    drainedMs,
    violations: [...verdict.violations, ...crashed],
  };
}

const told = ({ effective, detectedMs, recoveredMs }: Injured): string =>
  effective ? `detected after ${detectedMs ?? '-'} ms, over after ${recoveredMs ?? '-'} ms` : 'met nothing';

/** Waits until all submitted tasks have finished, except for those that the store does not know. */
async function drained(w: World, load: Load): Promise<boolean> {
  const deadline = performance.now() + DRAIN_MS;
  let open = [...load.tasks];
  while (open.length > 0) {
    if (performance.now() > deadline) return false;
    const unfinished: string[] = [];
    for (let from = 0; from < open.length; from += 200) {
      const some = open.slice(from, from + 200);
      const found = await Promise.all(some.map((id) => w.client.task(id)));
      for (const [i, task] of found.entries())
        if (task !== undefined && !['completed', 'dead', 'cancelled'].includes(task.status)) unfinished.push(some[i]!);
    }
    open = unfinished;
    await delay(200);
  }
  return true;
}

/** Redrives all recoverable tasks. Resolves to those that stayed dead. */
async function redriveDead(w: World, load: Load): Promise<string[]> {
  const deadline = performance.now() + MEND_MS;
  for (;;) {
    const dead = await load.mend();
    if (dead.length === 0 || performance.now() > deadline) return dead;
    await drained(w, load);
    await delay(500);
  }
}

/**
 * The final state of the store, and any residue. Quorum queue counts lag, so residue that disappears in time is
 * ignored.
 */
async function collect(w: World, load: Load): Promise<void> {
  for (const id of load.tasks) {
    const task = await w.client.task(id);
    if (task === undefined) continue;
    const { status, attempt, failed_attempts, lost_attempts, max_attempts } = task;
    remember({ what: 'stored', task: { id, status, attempt, failed_attempts, lost_attempts, max_attempts } });
  }
  const deadline = performance.now() + REST_MS;
  let left = await residue(w, ['work']);
  while (Object.keys(left).length > 0 && performance.now() < deadline) {
    await delay(300);
    left = await residue(w, ['work']);
  }
  // The load sends no unreadable messages, so report the reason for any that appear.
  const desk = await DeadLetters.of(w.client.instance, 'chaos');
  for (const letter of await desk.select({ unreadable: true }))
    remember({ what: 'residue', where: `letter ${JSON.stringify(letter)}`, count: 1 });
  for (const [where, count] of Object.entries(left)) remember({ what: 'residue', where, count });
  let { findings } = await audit(w.client.instance);
  while (findings.length > 0 && performance.now() < deadline) {
    await delay(300);
    ({ findings } = await audit(w.client.instance));
  }
  for (const finding of findings) remember({ what: 'residue', where: `audit: ${JSON.stringify(finding)}`, count: 1 });
}

export type { FaultKind };
