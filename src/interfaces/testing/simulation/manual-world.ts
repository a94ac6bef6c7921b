// Muster in memory, with a clock that the test controls: a month of waiting takes milliseconds.

import { agent } from '../../../app/agent/define.js';
import { Client, type SubmitOptions, type TaskHandle } from '../../../app/client/client.js';
import { Instance } from '../../../app/instance.js';
import { startManager } from '../../../app/manager/manager.js';
import { MemoryWorld, portsOf } from '../../../app/memory-stores.js';
import { isNextTickFake, nextTurn } from '../../../base/async/event-loop.js';
import { NotSupported, TimedOut } from '../../../base/errors/errors.js';
import { compact } from '../../../base/objects.js';
import { isolatedConfig } from '../../../base/process/config.js';
import { ManualClock } from '../../../base/time/manual-clock.js';
import { type Duration, plainTime } from '../../../base/time/temporal.js';
import { checkOptions } from '../../../base/validation/options.js';
import { refusePromise } from '../../../base/validation/promises.js';
import { onWarning } from '../../../core/queue/attempt/warnings.js';
import { capability, type Offer } from '../../../core/worker/capability.js';
import { StoredData } from '../stored-data.js';
import { type AmqpChannel, openChannel } from './amqp-channel.js';
import { FastForward } from './fast-forward.js';
import { type PendingApproval, pendingApproval } from './pending-approval.js';
import { Chance } from './seeded-random.js';

const HOUR_MS = 3_600_000;
/** The default limit of until(). */
const MAX_WAIT_MS = 10 * 365 * 24 * HOUR_MS;
/** A world with a frequent schedule never becomes idle, so the default limit alone would take hours of real time. */
const MAX_STEPS = 100_000;

/** Completes with the result that a test has chosen for a dependency. */
const given = capability('test-dependency');

/** The options of ManualWorld.try(). */
export interface HandlerTrialOptions extends Pick<SubmitOptions, 'labels' | 'tenant' | 'priority' | 'retry'> {
  /** The results that context.dependency() and context.dependencies() return, by key. */
  readonly dependencies?: Readonly<Record<string, unknown>>;
}

/** Muster in memory, on a clock that the test advances. See docs/guides/testing.md. */
export class ManualWorld implements AsyncDisposable {
  /** The clock of the world, which does not follow real time. */
  readonly clock: ManualClock;
  /** Submits tasks, and starts agents: `agent('ann', offers).start(world.client)`. */
  readonly client: Client;
  /** The mistakes that the code of its tasks has made so far, such as a forgotten `await`. Assert that there are none. */
  readonly warnings: string[] = [];
  readonly #time: FastForward;
  readonly #close: () => Promise<void>;
  readonly #world: MemoryWorld;
  #trials = 0;

  private constructor(clock: ManualClock, world: MemoryWorld, client: Client, close: () => Promise<void>) {
    this.clock = clock;
    this.client = client;
    this.#time = new FastForward(clock, new StoredData(world));
    this.#close = close;
    this.#world = world;
    onWarning(client.instance.ports.tasks, (warning) => {
      this.warnings.push(warning);
      // The log of a world is silent.
      process.emitWarning(`muster: ${warning}`);
    });
  }

  /** Opens a world with a manager and no agents. */
  static async open(clock = new ManualClock()): Promise<ManualWorld> {
    if (isNextTickFake)
      throw NotSupported(
        'ManualWorld cannot run, because fake timers had replaced process.nextTick when Muster was loaded',
        "Install them after the imports, or add doNotFake: ['nextTick'] to their options",
      );
    // Seeded, so that the jitter of a retry cannot make a test pass in one run and fail in the next.
    const chance = new Chance(1);
    const world = new MemoryWorld({ clock, random: () => chance.next() });
    const config = isolatedConfig({ MUSTER_LOG_LEVEL: 'silent' });
    const managerPorts = portsOf(world);
    const manager = await startManager(managerPorts, config, 0, () => managerPorts.close());
    const ports = { ...portsOf(world), advanceUntil: (promise: Promise<void>): Promise<void> => opened.until(promise) };
    const instance = await Instance.open(ports, config, 'client');
    const client = new Client(instance, async () => {
      await instance.close();
      await ports.close();
    });
    const opened = new ManualWorld(clock, world, client, async () => {
      // Time stands still here, so a wait for a running handler would never end.
      instance.listeners.close();
      await client.close();
      await manager.stop();
      world.broker.close();
    });
    return opened;
  }

  /**
   * Advances the clock until the promise settles, and returns its result. Rejects with TIMED_OUT after `limitMs` of
   * virtual time. The default is ten years, or less (but at least an hour) in a world that is continuously busy.
   */
  async until<T>(promise: Promise<T>, limitMs?: Duration): Promise<T> {
    let isSettled = false;
    const settled = (): void => {
      isSettled = true;
    };
    promise.then(settled, settled);
    await this.#advanceUntil('The promise passed to ManualWorld.until()', () => isSettled || undefined, limitMs);
    return promise;
  }

  /**
   * Advances the clock until `task` or one of its descendants waits for an approval, and returns that approval. Without
   * `task`, any task counts. Rejects if the task ends first, and with TIMED_OUT like until().
   */
  approval(task?: TaskHandle | string, limitMs?: Duration): Promise<PendingApproval> {
    refusePromise('The task of ManualWorld.approval()', task);
    const id = task === undefined ? undefined : String(task);
    return this.#advanceUntil('ManualWorld.approval()', () => pendingApproval(this.client, id), limitMs);
  }

  /**
   * Runs one handler or workflow on an agent of its own, advances the clock until its task has ended, and settles like
   * client.result().
   */
  async try(offer: Offer, input?: unknown, options: HandlerTrialOptions = {}): Promise<unknown> {
    checkOptions('ManualWorld.try', options, {
      dependencies: true,
      labels: true,
      tenant: true,
      priority: true,
      retry: true,
    });
    const { client } = this;
    const assignedTo = `trial-${++this.#trials}`;
    const running = await agent(assignedTo, [
      offer,
      given.handle((input) => (input as { result: never }).result),
    ]).start(client);
    try {
      const dependencies: Record<string, TaskHandle> = {};
      for (const [key, result] of Object.entries(options.dependencies ?? {})) {
        dependencies[key] = await client.submit(
          given.name,
          { result },
          { assignedTo, ...compact({ tenant: options.tenant }) },
        );
        await this.until(client.result(dependencies[key]));
      }
      return await this.until(
        client.result(await client.submit(offer.name, input, { ...options, dependencies, assignedTo })),
      );
    } finally {
      await this.until(running.stop());
    }
  }

  /** Opens a channel to the world's broker, for code that publishes with amqplib. Its names have the prefix `muster`. */
  channel(): AmqpChannel {
    return openChannel(this.#world.broker);
  }

  async #advanceUntil<T>(subject: string, find: () => T | undefined | Promise<T | undefined>, limit?: Duration) {
    const limitMs = plainTime(limit, 'limitMs');
    const start = this.clock.now();
    const end = start + (limitMs ?? MAX_WAIT_MS);
    this.#time.wake();
    for (let steps = 0; ; steps++) {
      await nextTurn();
      const found = await find();
      if (found !== undefined) return found;
      const elapsedMs = this.clock.now() - start;
      const isEndless = limitMs === undefined && steps >= MAX_STEPS && elapsedMs >= HOUR_MS;
      if (isEndless || this.clock.now() >= end) throw neverSettled(subject, elapsedMs, this.#time.hasDeadline());
      this.#time.step(end, { awaitsPromise: true });
    }
  }

  /** Advances the clock by `ms`, and runs everything that becomes due. */
  async advance(ms: Duration): Promise<void> {
    const end = this.clock.now() + plainTime(ms, 'advance');
    this.#time.wake();
    await nextTurn();
    while (this.clock.now() < end) {
      this.#time.step(end, { awaitsPromise: false });
      await nextTurn();
    }
  }

  /** Resolves after `ms` on the world's clock, and does not advance it. For fakes of services that take time. */
  readonly sleep = (ms: Duration): Promise<void> =>
    new Promise((resolve) => this.clock.after(plainTime(ms, 'sleep'), resolve));

  /** Closes everything, without waiting for running handlers. `await using` calls it at the end of the block. */
  close(): Promise<void> {
    return this.until(this.#close());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

function neverSettled(subject: string, elapsedMs: number, hasDeadline: boolean): Error {
  const error = TimedOut(subject, elapsedMs);
  error.message += hasDeadline
    ? ' Timers are still pending. To wait longer, pass a limit in ms as the second argument.'
    : ' No timer is pending. Check that an agent offers the capability, and that the test sends the event or approval' +
      ' that the task waits for.';
  return error;
}
