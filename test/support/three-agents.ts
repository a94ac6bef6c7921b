/**
 * One test driver for the three kinds of agents: SDK, HTTP and bus-only. One agent at a time works on an in-memory bus
 * with a manual clock. The store can execute a call and lose its response.
 */

import { agent } from '../../src/app/agent/define.js';
import type { EventName, EventRecord } from '../../src/app/catalog.js';
import { Client } from '../../src/app/client/client.js';
import { Instance } from '../../src/app/instance.js';
import { startManager } from '../../src/app/manager/manager.js';
import { MemoryWorld, portsOf } from '../../src/app/memory-stores.js';
import { CLASSES } from '../../src/base/bus/names.js';
import type { Delivery, OutgoingMessage } from '../../src/base/bus/port.js';
import { exchangeName, taskQueue } from '../../src/base/bus/topology.js';
import { StoreUnavailable } from '../../src/base/errors/errors.js';
import { MusterError } from '../../src/base/errors/muster-error.js';
import { reportedAdvice } from '../../src/base/errors/reported-advice.js';
import { loadConfig } from '../../src/base/process/config.js';
import { ManualClock } from '../../src/base/time/manual-clock.js';
import type { TaskStore } from '../../src/core/stores.js';
import type { ReportResponse } from '../../src/core/tasks/bus-only/contract.js';
import { capability } from '../../src/core/worker/capability.js';
import { httpAgentsOf } from '../../src/interfaces/http-agents/agents.js';
import { forwarded } from './amqp-agent.js';

export const CAPABILITY = 'work';
const AGENT = 'ann';

/** The response to an agent's report: it was accepted, or the agent has lost the attempt. */
export type Heard = 'counts' | 'lost';

/** One attempt, as its agent sees it. */
export interface Work {
  readonly id: string;
  readonly attempt: number;
  readonly parameters: unknown;
  complete(output: unknown): Promise<Heard>;
  fail(error: Failure): Promise<Heard>;
  progress(fraction: number): Promise<Heard>;
}
export interface Failure {
  readonly code: string;
  readonly message: string;
  readonly retryable?: boolean;
  readonly retryAfterMs?: number;
  readonly rateLimited?: boolean;
  readonly pauseLimit?: string;
}

/** A failure as HTTP and bus-only agents report it. */
function reported({ retryable, retryAfterMs, rateLimited, pauseLimit, ...error }: Failure) {
  const seconds = retryAfterMs === undefined ? undefined : retryAfterMs / 1000;
  return { error, retryable, retry_after_seconds: seconds, rate_limited: rateLimited, pause_limit: pauseLimit };
}

export interface TestAgent {
  /** The next attempt that the agent receives. */
  next(): Promise<Work>;
  stop(): Promise<void>;
}

export const KINDS = ['with the SDK', 'over HTTP', 'with RabbitMQ alone'] as const;
export type Kind = (typeof KINDS)[number];

export class Fleet {
  readonly clock = new ManualClock();
  readonly events: EventRecord[] = [];
  readonly #world = new MemoryWorld({ clock: this.clock, random: () => 0.5 });
  /** By method: a hook that runs before the response to its next call. */
  readonly #meanwhile = new Map<string, () => Promise<unknown>>();
  readonly #config;
  #client!: Client;
  #stopManager!: () => Promise<void>;

  constructor(settings: Readonly<Record<string, string>> = {}) {
    this.#config = loadConfig({ MUSTER_LOG_LEVEL: 'silent', ...settings }, '/');
  }

  static async open(settings?: Readonly<Record<string, string>>): Promise<Fleet> {
    const fleet = new Fleet(settings);
    const manager = await startManager(fleet.#ports(), fleet.#config, 0, async () => undefined);
    fleet.#stopManager = () => manager.stop();
    fleet.#client = new Client(await Instance.open(fleet.#ports(), fleet.#config, 'client'), async () => undefined);
    return fleet;
  }

  get client(): Client {
    return this.#client;
  }

  #ports() {
    const ports = portsOf(this.#world, (emitter) => void emitter.on((record) => void this.events.push(record)));
    const tasks = new Proxy(ports.tasks, {
      get: (store, name: keyof TaskStore) => {
        const method = store[name] as (...args: unknown[]) => Promise<unknown>;
        return async (...args: unknown[]) => {
          const answer = await method.apply(store, args);
          const happens = this.#meanwhile.get(name);
          this.#meanwhile.delete(name);
          await happens?.();
          return answer;
        };
      },
    });
    return { ...ports, tasks };
  }

  /** The store executes the next call, and loses its response. */
  lose(method: keyof TaskStore): void {
    this.meanwhile(method, () => Promise.reject(StoreUnavailable(`the answer to ${method} was lost`)));
  }

  /** Runs after the store has executed the next call, and before the caller gets the response. */
  meanwhile(method: keyof TaskStore, act: () => Promise<unknown>): void {
    this.#meanwhile.set(method, act);
  }

  /** Keeps all processes from publishing, as a memory alarm of RabbitMQ does. */
  setBrokerBlocked(isBlocked: boolean): void {
    if (isBlocked) this.#world.broker.block();
    else this.#world.broker.unblock();
  }

  seen<N extends EventName>(name: N): EventRecord<N>[] {
    return this.events.filter(({ event }) => event === name) as unknown as EventRecord<N>[];
  }

  /** Advances time until the promise settles, and returns its outcome. */
  async until<T>(promise: Promise<T>, mostMs = 120_000): Promise<T> {
    let isSettled = false;
    const settled = (): void => {
      isSettled = true;
    };
    promise.then(settled, settled);
    for (let ms = 0; ms <= mostMs; ms += 10) {
      await calm();
      if (isSettled) return promise;
      this.clock.advance(10);
    }
    throw new Error(`Not over after ${mostMs} ms. The last events: ${JSON.stringify(this.events.slice(-8))}`);
  }

  async advance(ms: number): Promise<void> {
    await this.until(new Promise<void>((resolve) => void this.clock.after(ms, resolve)));
  }

  /** Publishes without the store, as an external program would, or as Muster did before a data loss. */
  async publish(message: Partial<OutgoingMessage> & { readonly body: Uint8Array }): Promise<void> {
    const exchange = exchangeName(this.#config.MUSTER_PREFIX, 'task');
    await this.until(
      this.#client.instance.ports.bus.publish({ exchange, routingKey: `task.${CAPABILITY}.p2`, ...message } as never),
    );
  }

  async start(kind: Kind): Promise<TestAgent> {
    switch (kind) {
      case 'with the SDK':
        return this.until(this.#withSdk());
      case 'over HTTP':
        return this.until(this.#overHttp());
      case 'with RabbitMQ alone':
        return this.until(this.#onBus());
    }
  }

  async close(): Promise<void> {
    await this.until(this.#client.instance.close());
    await this.until(this.#stopManager());
    this.#world.broker.close();
  }

  async #withSdk(): Promise<TestAgent> {
    const given: Work[] = [];
    const handler = capability(CAPABILITY).handle((parameters, context) => {
      const { id, attempt, signal } = context;
      return new Promise((resolve, reject) => {
        /** A handler gets no response, so the outcome of its attempt comes from events. */
        const ended = async (say: () => void): Promise<Heard> => {
          if (signal.aborted) return 'lost';
          const before = this.events.length;
          say();
          for (;;) {
            const end = this.events
              .slice(before)
              .find((record) => ENDS.has(record.event) && 'task' in record && record.task === id);
            if (end !== undefined) return end.event === 'task.stale' ? 'lost' : 'counts';
            await this.#pause();
          }
        };
        given.push({
          id,
          attempt,
          parameters,
          complete: (output) => ended(() => resolve(output)),
          fail: (error) => ended(() => reject(Object.assign(new Error(error.message), error))),
          progress: (fraction) => context.progress(fraction).then(() => 'counts', lost),
        });
      });
    });
    const running = await agent(AGENT, handler, { concurrency: 4 }).start(this.#client);
    return { next: () => this.#first(given), stop: () => running.stop() };
  }

  async #overHttp(): Promise<TestAgent> {
    const agents = httpAgentsOf(this.#client.instance);
    const { instance } = await agents.register(cardOf());
    const holding = new Set<string>();
    // Failed requests are retried, as docs/integrations/http-agents.md requires of agents.
    const say = async (act: () => Promise<void>): Promise<Heard> => {
      for (;;) {
        try {
          await act();
          return 'counts';
        } catch (error) {
          if (!(error instanceof MusterError) || !error.retryable) return lost(error);
          await this.#pause();
        }
      }
    };
    return {
      next: async () => {
        for (;;) {
          const request = { instance, max: 1, waitMs: 1000, holding: [...holding] };
          const { tasks } = await agents.claim(AGENT, request, new AbortController().signal);
          const [task] = tasks;
          if (task === undefined) continue;
          const { id, attempt, token, parameters } = task;
          const named = { agent: AGENT, instance, task: id, token };
          holding.add(id);
          const end = (act: () => Promise<void>): Promise<Heard> => say(act).finally(() => holding.delete(id));
          return {
            id,
            attempt,
            parameters,
            complete: (output) => end(() => agents.complete(named, output)),
            fail: (failure) =>
              end(() => agents.fail(named, reported(failure).error, reportedAdvice(reported(failure)))),
            progress: (fraction) => say(() => agents.progress(named, fraction, undefined)),
          };
        }
      },
      stop: async () => undefined,
    };
  }

  async #onBus(): Promise<TestAgent> {
    const { bus } = this.#client.instance.ports;
    const prefix = this.#config.MUSTER_PREFIX;
    const [answers, key] = [`answers-${AGENT}`, `reply.${AGENT}`];
    await bus.declare({
      exchanges: [],
      queues: [{ name: answers, kind: 'instance' }],
      bindings: [{ exchange: exchangeName(prefix, 'reply'), queue: answers, routingKey: key }],
    });
    const report = async (type: string, fields: object): Promise<ReportResponse> => {
      const body = Buffer.from(JSON.stringify({ type, ...fields }));
      await bus.publish({ exchange: exchangeName(prefix, 'result'), routingKey: type, body, replyTo: key });
      for (;;) {
        const answer = await bus.get(answers);
        answer?.ack();
        if (answer !== undefined) return JSON.parse(Buffer.from(answer.message.body).toString()) as ReportResponse;
        await this.#pause();
      }
    };
    await report('agent.register', { agent: { ...cardOf(), asks_to_start: true } });
    const beat = (): void => {
      const body = Buffer.from(JSON.stringify({ type: 'agent.heartbeat', agent_id: AGENT, holding: [...holding] }));
      void bus.publish({ exchange: exchangeName(prefix, 'result'), routingKey: 'agent.heartbeat', body });
      this.clock.after(10_000, beat);
    };
    const holding = new Set<string>();
    beat();
    const begin = async (delivery: Delivery): Promise<Work | undefined> => {
      const begun = await report('task.started', { agent_id: AGENT, delivery: forwarded(delivery.message) });
      delivery.ack();
      if (begun.status !== 'accepted') return undefined;
      const of = { task_id: begun.task!.id, agent_id: AGENT, attempt: begun.task!.attempt };
      holding.add(of.task_id);
      const say = async (type: string, fields: object): Promise<Heard> => {
        const { status } = await report(type, { ...of, ...fields });
        return status === 'accepted' ? 'counts' : 'lost';
      };
      return {
        id: of.task_id,
        attempt: of.attempt,
        parameters: begun.task!.parameters,
        complete: (output) => say('task.completed', { output }),
        fail: (failure) => say('task.failed', reported(failure)),
        progress: (fraction) => say('task.progressed', { fraction }),
      };
    };
    const queues = CLASSES.map((priority) => taskQueue(prefix, CAPABILITY, priority));
    return {
      next: async () => {
        for (;;) {
          let delivery: Delivery | undefined;
          for (const queue of queues) delivery ??= await bus.get(queue);
          const work = delivery === undefined ? await this.#pause() : await begin(delivery);
          if (work !== undefined) return work;
        }
      },
      stop: async () => void (await report('agent.leave', { agent_id: AGENT })),
    };
  }

  async #first(given: Work[]): Promise<Work> {
    while (given.length === 0) await this.#pause();
    return given.shift()!;
  }

  #pause(): Promise<undefined> {
    return new Promise((resolve) => void this.clock.after(20, () => resolve(undefined)));
  }
}

const ENDS: ReadonlySet<string> = new Set([
  'task.completed',
  'task.retrying',
  'task.put_off',
  'task.dead',
  'task.stale',
]);

const cardOf = () => ({ agent_id: AGENT, agent_name: AGENT, capabilities: [{ name: CAPABILITY }] });

function lost(error: unknown): Heard {
  if (error instanceof MusterError && ['LEASE_LOST', 'TASK_CANCELLED'].includes(error.code)) return 'lost';
  throw error;
}

/** Waits until all pending promise callbacks have run. */
const calm = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
