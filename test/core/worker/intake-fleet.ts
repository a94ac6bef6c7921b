// Agents with long tasks, in memory and on virtual time. Every request to the broker takes LATENCY_MS.
import { RunningAgent } from '../../../src/app/agent/agent.js';
import { Client } from '../../../src/app/client/client.js';
import { Instance } from '../../../src/app/instance.js';
import { MemoryWorld, portsOf } from '../../../src/app/memory-stores.js';
import { BrokerUnavailable } from '../../../src/base/errors/errors.js';
import { loadConfig } from '../../../src/base/process/config.js';
import { sleep } from '../../../src/base/time/clock.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import type { AgentOptions } from '../../../src/core/worker/agent-options.js';
import { capability } from '../../../src/core/worker/capability.js';

export const LATENCY_MS = 5;
const config = loadConfig({ MUSTER_LOG_LEVEL: 'silent', MUSTER_PREFIX: 'intake' }, '/');
export const PRIORITIES = ['P0', 'P1', 'P2', 'P3'] as const;
export const BREAKER = { volume: 2, openMs: 2000, maxOpenMs: 10_000 };

export interface Job {
  readonly ms: number;
  readonly capability?: number;
  readonly priority?: number;
  readonly fails?: boolean;
  /** It waits for a subtask of its own capability. */
  readonly hasChild?: boolean;
  readonly tenant?: string;
  /** The agent to which it is addressed. */
  readonly to?: string | undefined;
  readonly limit?: string | undefined;
  readonly route?: 'least-connections';
}

const refusal = (): Error => new Error('Access is refused.', { cause: { code: 403 } });

async function turns(): Promise<void> {
  for (let i = 0; i < 3; i++) await new Promise(setImmediate);
}

export class Fleet {
  readonly clock = new ManualClock();
  readonly world = new MemoryWorld({ clock: this.clock });
  readonly started: { id: string; agent: string; priority: string; at: number; ms: number }[] = [];
  readonly failures: string[] = [];
  gets = 0;
  subscriptions = 0;
  inspections = 0;
  /** Inspections are refused, as by RabbitMQ 4.3.0 for a user who may not configure queues. */
  refusesInspections = false;
  /** Reading this queue fails. */
  broken: string | undefined;
  /** Reading this queue takes `slowMs`. */
  slow: string | undefined;
  slowMs = 10_000;
  /** Replace it to make several queues slow. */
  isSlow = (queue: string): boolean => queue === this.slow;
  /** The agents' user may not read these queues. */
  isRefused = (_queue: string): boolean => false;
  /** How long the store takes to settle an attempt. */
  settleMs = 0;
  /** How long the response to a claim or a settlement travels after the store has applied it. */
  responseMs = 0;
  running = 0;
  losesAssignments = false;
  /** Assigned tasks arrive together with the next notice, as when an agent gets both in one read of its connection. */
  delaysAssignments = false;
  readonly #onMissed: (() => void)[] = [];
  readonly #capabilities: number;
  #client: Client | undefined;

  constructor(capabilities = 1) {
    this.#capabilities = capabilities;
  }

  get client(): Client {
    return this.#client!;
  }

  /** Declares the queues, and connects the client. */
  async open(): Promise<this> {
    this.#client = new Client(await Instance.open(portsOf(this.world), config, 'client'), async () => undefined);
    await this.until((await this.join('declarer', { concurrency: 1 })).stop());
    this.gets = 0;
    this.inspections = 0;
    return this;
  }

  async join(id: string, options: AgentOptions): Promise<RunningAgent> {
    const { clock } = this;
    const ports = portsOf(this.world, (emitter) =>
      emitter.on((record) => void (record.event === 'loop.failed' && this.failures.push(record.error))),
    );
    const { bus } = ports;
    const [get, consume, inspect] = [bus.get.bind(bus), bus.consume.bind(bus), bus.inspect.bind(bus)];
    const travel = async (queue: string): Promise<void> => {
      await sleep(clock, this.isSlow(queue) ? this.slowMs : LATENCY_MS);
      if (this.isRefused(queue)) throw refusal();
      if (queue === this.broken) throw BrokerUnavailable('memory', 'the queue has no leader', { details: { queue } });
    };
    bus.get = (queue) => {
      this.gets += 1;
      return travel(queue).then(() => get(queue));
    };
    bus.consume = (queue, ...rest) => {
      this.subscriptions += 1;
      return travel(queue).then(() => consume(queue, ...rest));
    };
    bus.inspect = async (queue) => {
      this.inspections += 1;
      await sleep(clock, this.isSlow(queue) ? 1250 : LATENCY_MS);
      if (this.refusesInspections) throw refusal();
      // RabbitMQ reports a queue that does not respond as empty and unused.
      return queue === this.broken || this.isSlow(queue) ? { messages: 0, consumers: 0 } : inspect(queue);
    };
    const [claim, settle] = [ports.tasks.claim.bind(ports.tasks), ports.tasks.settle.bind(ports.tasks)];
    const respond = <T>(response: Promise<T>): Promise<T> =>
      this.responseMs === 0 ? response : sleep(clock, this.responseMs).then(() => response);
    ports.tasks.claim = (request) => respond(claim(request));
    const pick = ports.tasks.pick.bind(ports.tasks);
    ports.tasks.pick = (request) => respond(pick(request));
    ports.tasks.settle = (settlement) =>
      respond(this.settleMs === 0 ? settle(settlement) : sleep(clock, this.settleMs).then(() => settle(settlement)));
    const { onAssigned, onNotice } = ports.tasks;
    const delayed: (() => void)[] = [];
    ports.tasks.onNotice = (holder, listener) =>
      onNotice(holder, (notice) => {
        for (const deliver of delayed.splice(0)) deliver();
        listener(notice);
      });
    ports.tasks.onAssigned = (holder, listener, onMissed) => {
      this.#onMissed.push(onMissed);
      const receive: typeof listener = (task) => {
        if (this.delaysAssignments) delayed.push(() => listener(task));
        else if (!this.losesAssignments) listener(task);
      };
      return onAssigned(holder, receive, onMissed);
    };
    const offers = Array.from({ length: this.#capabilities }, (_, i) =>
      capability(`c${i}`, { breaker: BREAKER }).handle(async (input, context) => {
        const { id: task, agent, priority } = context;
        const { ms, fails, hasChild } = input as unknown as Job;
        this.started.push({ id: task, agent, priority, at: clock.monotonic(), ms });
        this.running += 1;
        await sleep(clock, ms);
        this.running -= 1;
        if (hasChild) await context.client.result(await context.client.submit(`c${i}`, { ms }));
        if (fails) throw new Error('The dependency is down.');
      }),
    );
    const instance = await this.until(Instance.open(ports, config, id));
    return this.until(RunningAgent.start(id, offers, options, instance, async () => undefined));
  }

  async submit(jobs: readonly Job[]): Promise<string[]> {
    const submitted = jobs.map(
      ({ ms, capability = 0, priority = 2, fails = false, hasChild, tenant, to, limit, route }) =>
        this.#client!.submit(
          `c${capability}`,
          { ms, fails, ...(hasChild ? { hasChild } : {}) },
          {
            priority: PRIORITIES[priority]!,
            retry: { max_attempts: 1 },
            ...(tenant === undefined ? {} : { tenant }),
            ...(to === undefined ? {} : { assignedTo: to }),
            ...(limit === undefined ? {} : { limits: [limit] }),
            ...(route === undefined ? {} : { route }),
          },
        ),
    );
    const ids = (await this.until(Promise.all(submitted))).map(({ id }) => id);
    await this.until(this.#client!.instance.dispatcher.flushed());
    return ids;
  }

  /** Breaks and restores the connections on which the agents receive assigned tasks. */
  reconnect(): void {
    this.losesAssignments = false;
    for (const onMissed of this.#onMissed) onMissed();
  }

  async #step(maxMs: number): Promise<void> {
    await turns();
    this.clock.advance(Math.min(maxMs, this.clock.nextTimerAt - this.clock.now()));
    await turns();
  }

  /** `check` is called after each step. */
  async advance(ms: number, check?: () => void): Promise<void> {
    for (const end = this.clock.monotonic() + ms; this.clock.monotonic() < end; check?.())
      await this.#step(end - this.clock.monotonic());
  }

  async until<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
    };
    promise.then(settle, settle);
    for (let steps = 0; !isSettled && steps < 10_000; steps++) await this.#step(1);
    return promise;
  }

  /** The task messages that agents hold. */
  get unacknowledged(): number {
    const queues = this.world.broker.depths().filter(({ queue }) => queue.startsWith('intake.task.'));
    return queues.reduce((sum, { unsettled }) => sum + unsettled, 0);
  }

  /** The share of slots that ran a handler during the `ms` after `from`. */
  utilisation(slots: number, from: number, ms: number): number {
    const busyMs = this.started.reduce((sum, task) => sum + Math.max(0, Math.min(task.ms, from + ms - task.at)), 0);
    return busyMs / (slots * ms);
  }
}

export const times = (count: number, job: Job): Job[] => Array.from({ length: count }, () => job);
