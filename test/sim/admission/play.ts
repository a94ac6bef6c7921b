// Performs a scenario through a client and handlers, on virtual or real time, and records its trace.

import { AsyncLocalStorage } from 'node:async_hooks';
import { type Client, type Context, capability, type Offer } from 'muster';
import { PRIORITIES } from '../../../src/base/priority.js';
import { closeBreaker, openBreaker } from '../../../src/core/policies/breakers/manage.js';
import { setDraining } from '../../../src/core/registry/manage.js';
import { setPaused } from '../../../src/core/tasks/views/queues.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { type Action, CHILD, type Job, type Scenario, type Worker } from './scenario.js';
import { covers, endAll, from, type Period, type Run, type Stop, Trace } from './trace.js';

const RETRY = { max_attempts: 100, base_ms: 100, cap_ms: 400 };
const RETRY_AFTER_MS = 500;
/** The most that the first rate-limit response adds to Retry-After. */
const THROTTLE_JITTER_MS = 1000;
const SLEEP_MS = 2000;
/** Longer than a manager waits for an overdue attempt. */
const OVERRUN_MS = 3500;
const STRANGER_DELAY_MS = 300;
/** How long a crashed agent keeps its tasks, slots and locks: see docs/guides/locks.md. */
export const RECOVERY_MS = 5000;

export interface Timing {
  now(): number;
  /** Resolves after `ms`, or never if the process dies. */
  sleep(ms: number): Promise<void>;
}

interface Advice {
  readonly retryable?: false;
  readonly rateLimited?: true;
  readonly retryAfterMs?: number;
  readonly pauseLimit?: string;
}

/** Thrown by SDK handlers, and reported by other agents. */
export class Failure extends Error {
  readonly advice: Advice;

  constructor(advice: Advice = {}) {
    super('as planned');
    this.advice = advice;
    Object.assign(this, advice);
  }
}

export interface Step {
  readonly at: number;
  readonly text: string;
  /** Later steps do not wait for it. */
  readonly lasts?: boolean;
  /** Resolves to the ids of the tasks that it submitted. */
  perform(client: Client, timing: Timing): Promise<string[]>;
}

export class Play {
  readonly trace = new Trace();
  readonly #scenario: Scenario;
  readonly #jobs = new Map<string, Job>();
  readonly #ids = new Map<string, string>();
  /** The jobs that have had their one failure or suspension. */
  readonly #interrupted = new Set<Job>();
  readonly #outages: Stop[] = [];
  /** For handlers that ignore their timeout, but stop when they are cancelled. */
  readonly #cancellations = new Map<Job, AbortController>();
  /** A client outside any handler. */
  #outsider: Client | undefined;

  constructor(scenario: Scenario) {
    this.#scenario = scenario;
  }

  /** In the order of their times. Killing and restarting agents is left to the caller. */
  steps(): Step[] {
    const { jobs, actions } = this.#scenario;
    const steps: Step[] = [
      { at: 200, text: 'watch breakers', perform: (client, timing) => this.#watch(client, timing).then(() => []) },
      ...actions.map((action) => ({
        at: action.at,
        text: JSON.stringify(action),
        lasts: 'ms' in action || action.do === 'replay',
        perform: (client: Client, timing: Timing) => this.#act(action, client, timing).then(() => []),
      })),
      ...jobs.map((job) => ({
        at: job.at,
        text: `submit ${job.name}`,
        perform: async (client: Client, timing: Timing) => [await this.#submit(job, client, timing)],
      })),
    ];
    return steps.sort((a, b) => a.at - b.at);
  }

  offers(worker: Worker, timing: Timing): Offer[] {
    const { declared } = this.#scenario;
    return worker.capabilities.map((name) =>
      capability(name, declared === undefined ? {} : { limits: [declared] }).handle((input, context) =>
        this.handle(worker, input, timing, context),
      ),
    );
  }

  joined(worker: Worker, at: number): void {
    this.trace.shifts.push({ worker, ...from(at) });
  }

  left(id: string, at: number): void {
    endAll(
      this.trace.shifts.filter(({ worker }) => worker.id === id),
      at,
    );
  }

  died(id: string, at: number): void {
    this.left(id, at);
    for (const run of this.trace.runs.filter((run) => run.agent === id && covers(run, at))) {
      Object.assign(run, { to: at, hasCrashed: true });
      endAll(of(this.trace.waits, run.job), at);
      this.#due(run.job, at + RECOVERY_MS + RETRY.cap_ms);
    }
  }

  /** The handler of every task. Only SDK agents have a context, which the behaviors that wait need. */
  async handle(worker: Worker, input: unknown, timing: Timing, context?: Context): Promise<null> {
    const job = this.#jobs.get((input as { name: string }).name)!;
    const isFirst = !this.#interrupted.has(job);
    let run: Run | undefined;
    const enter = (phase: Run['phase']): void => {
      if (run !== undefined) run.to = timing.now();
      run = { job, agent: worker.id, phase, ...from(timing.now()) };
      this.trace.runs.push(run);
    };
    endAll(of(this.trace.waits, job), timing.now());
    enter('starts');
    let dueInMs = RETRY.cap_ms;
    try {
      await work(job.ms, timing, context?.signal);
      this.#interrupted.add(job);
      if (job.does === 'sleeps') {
        enter('sleeps');
        this.#due(job, timing.now() + SLEEP_MS);
        await context!.sleep('pause', SLEEP_MS).finally(() => endAll(of(this.trace.waits, job), timing.now()));
        enter('resumes');
      } else if (job.does.startsWith('awaits') || job.does === 'spends its budget') {
        const child = await this.#delegate(job, context!, timing);
        enter('lends');
        await context!.client.outcome(child);
        enter('continues');
        await work(job.ms, timing, context!.signal);
      } else if (isFirst && job.does === 'overruns its timeout' && excludesOthers(job)) {
        await work(OVERRUN_MS, timing, this.#cancellation(job).signal);
        throw new Failure();
      } else if (isFirst && job.does === 'dies') {
        endAll(of(this.trace.lives, job), timing.now());
        throw new Failure({ retryable: false });
      } else if (isFirst && job.does === 'is throttled') {
        dueInMs = RETRY_AFTER_MS + THROTTLE_JITTER_MS;
        throw this.#throttle(job, timing.now());
      } else if ((isFirst && job.does === 'fails') || this.#isDown(job, timing.now())) throw new Failure();
      endAll(of(this.trace.lives, job), timing.now());
      return null;
    } catch (error) {
      this.#due(job, timing.now() + dueInMs);
      throw error;
    } finally {
      endAll([run!], timing.now());
    }
  }

  #cancellation(job: Job): AbortController {
    if (!this.#cancellations.has(job)) this.#cancellations.set(job, new AbortController());
    return this.#cancellations.get(job)!;
  }

  #isDown(job: Job, at: number): boolean {
    return this.#outages.some((outage) => outage.target === job.capability && covers(outage, at));
  }

  #throttle(job: Job, at: number): Failure {
    const [pauseLimit] = Object.keys(job.limits);
    if (pauseLimit !== undefined)
      this.trace.stops.push({ target: `limit:${pauseLimit}`, from: at, to: at + RETRY_AFTER_MS });
    return new Failure({ rateLimited: true, retryAfterMs: RETRY_AFTER_MS, ...(pauseLimit && { pauseLimit }) });
  }

  async #delegate(parent: Job, context: Context, timing: Timing): Promise<string> {
    const child: Job = {
      ...parent,
      name: `${parent.name}-${context.attempt}`,
      capability: parent.does === 'awaits its own capability' ? parent.capability : CHILD,
      limits: Object.fromEntries(parent.shares.map((key) => [key, 1])),
      lock: undefined,
      orderKey: undefined,
      does: parent.does === 'awaits a grandchild' ? 'awaits a child' : 'returns',
    };
    if (parent.does === 'awaits a stranger')
      return outside(() =>
        this.#submit({ ...child, name: child.name.replace('-', '_') }, this.#outsider!, timing, STRANGER_DELAY_MS),
      );
    const submit = () => context.once(child.name, () => this.#submit(child, context.client, timing));
    if (parent.does !== 'spends its budget') return submit();
    await context.spend({ calls: 1 });
    const id = await submit();
    this.#forbid(child, timing.now() - 1);
    return id;
  }

  async #submit(job: Job, client: Client, timing: Timing, delayMs = 0): Promise<string> {
    this.#jobs.set(job.name, job);
    this.trace.lives.push({ job, ...from(timing.now()) });
    this.#due(job, timing.now() + delayMs);
    const limits = Object.entries(job.limits)
      .map(([key, weight]) => ({ key, weight }))
      .filter(({ key, weight }) => key !== this.#scenario.declared || weight > 1);
    const { id } = await client.submit(
      job.capability,
      { name: job.name },
      {
        priority: PRIORITIES[job.priority]!,
        tenant: job.tenant,
        retry: RETRY,
        ...(delayMs > 0 && { notBefore: new Date(client.instance.ports.clock.now() + delayMs) }),
        ...(job.does === 'overruns its timeout' && { timeoutMs: job.ms + 100 }),
        ...(limits.length > 0 && { limits }),
        ...(job.lock !== undefined && { locks: [job.lock] }),
        ...(job.orderKey !== undefined && { orderKey: job.orderKey }),
        ...(job.does === 'spends its budget' && { budget: { calls: 1 } }),
      },
    );
    this.#ids.set(job.name, id);
    return id;
  }

  #due(job: Job, at: number): void {
    // Its own budget refuses another attempt.
    if (job.does === 'spends its budget' && this.#interrupted.has(job)) endAll(of(this.trace.lives, job), at);
    if (of(this.trace.lives, job).some((life) => covers(life, at))) this.trace.waits.push({ job, ...from(at) });
  }

  #forbid(job: Job, at: number): void {
    this.trace.stops.push({ target: `task:${job.name}`, ...from(at) });
    endAll([...of(this.trace.waits, job), ...of(this.trace.lives, job)], at);
  }

  /** Breakers also open and close automatically. */
  async #watch(client: Client, timing: Timing): Promise<void> {
    this.#outsider = client;
    await client.instance.ports.breakers.onChange(({ name, now, state }) => {
      const { stops } = this.trace;
      const at = timing.now();
      endAll(
        stops.filter(({ target }) => target === name),
        at,
      );
      if (state === undefined || state.state === 'closed') return;
      stops.push({ target: name, ...from(at), isOptional: true });
      if (state.state === 'open')
        stops.push({ target: name, from: at, to: at + (state.tryAt ?? Number.POSITIVE_INFINITY) - now });
    });
  }

  async #act(action: Action, client: Client, timing: Timing): Promise<void> {
    const { trace } = this;
    const { instance, limits } = client;
    const order = { by: 'operator', reason: 'maintenance' };
    switch (action.do) {
      case 'set': {
        const { key, terms } = action;
        if (terms !== undefined) {
          const { perSecond, ...rest } = terms;
          await limits.set(key, { ...rest, ...(perSecond !== undefined && { rate: `${perSecond}/s` }) });
        } else if (trace.definitions.findLast((known) => known.key === key)?.terms !== undefined)
          await limits.clear(key);
        return void trace.definitions.push({ at: timing.now(), key, terms });
      }
      case 'cancel': {
        const [job, id] = [this.#jobs.get(action.job), this.#ids.get(action.job)];
        if (job === undefined || id === undefined || !of(trace.lives, job).some((life) => covers(life, timing.now())))
          return;
        await client.cancel(id);
        this.#cancellation(job).abort();
        for (const each of this.#jobs.values())
          if (each === job || each.name.startsWith(`${job.name}-`)) this.#forbid(each, timing.now());
        return;
      }
      case 'replay': {
        const job = this.#jobs.get(action.job)!;
        const task = this.#ids.get(action.job);
        if (task === undefined || (await client.task(task))?.status !== 'dead') return;
        const starts = of(trace.runs, job).length;
        const { redriven } = await (await DeadLetters.of(instance)).replay({ filter: { task } });
        if (redriven === 0 || of(trace.runs, job).length > starts) return;
        trace.lives.push({ job, ...from(timing.now()) });
        return this.#due(job, timing.now());
      }
      case 'pause limit': {
        const before = timing.now();
        await limits.pause(action.target, action.ms);
        return void trace.stops.push({ target: `limit:${action.target}`, from: timing.now(), to: before + action.ms });
      }
      case 'pause queue': {
        await setPaused(instance, action.target, true);
        trace.stops.push({ target: `queue:${action.target}`, from: timing.now(), to: timing.now() + action.ms });
        await timing.sleep(action.ms);
        return void (await setPaused(instance, action.target, false));
      }
      case 'open breaker':
        await openBreaker(instance, action.target, order);
        await timing.sleep(action.ms);
        return void (await closeBreaker(instance, action.target, order));
      case 'outage':
        return void this.#outages.push({ target: action.target, from: timing.now(), to: timing.now() + action.ms });
      case 'drain':
        await setDraining(instance, action.target, true);
        this.left(action.target, timing.now());
        await timing.sleep(action.ms);
        await setDraining(instance, action.target, false);
        return this.joined(this.#scenario.workers.find(({ id }) => id === action.target)!, timing.now());
      case 'restart':
        return this.left(action.target, timing.now());
      case 'kill':
        return;
    }
  }
}

const outside = AsyncLocalStorage.snapshot();

const excludesOthers = ({ limits, lock, orderKey }: Job): boolean =>
  (Object.keys(limits)[0] ?? lock ?? orderKey) !== undefined;

const of = <T extends Period & { readonly job: Job }>(all: readonly T[], job: Job): T[] =>
  all.filter((each) => each.job === job);

function work(ms: number, timing: Timing, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve, reject) => {
    signal?.addEventListener('abort', () => reject(signal.reason));
    timing.sleep(ms).then(resolve, reject);
  });
}
