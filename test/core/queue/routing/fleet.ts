// The stores of tasks and agents on a manual clock, with agents that exist only as records and act when a test says so.

import { BreakerStore } from '../../../../src/core/policies/breakers/redis-store.js';
import type { Verdict } from '../../../../src/core/queue/attempt/store.js';
import type { PickCounts } from '../../../../src/core/queue/routing/pick-lists.js';
import type { PickRequest } from '../../../../src/core/queue/routing/store.js';
import type { NewTask } from '../../../../src/core/queue/submit/store.js';
import type { ReadyTask, SettleAnswer } from '../../../../src/core/queue/task/store-types.js';
import type { AgentCard } from '../../../../src/core/registry/contract.js';
import { RedisAgentStore } from '../../../../src/core/registry/redis-store.js';
import type { TaskStore } from '../../../../src/core/stores.js';
import { type LiveTasks, liveTasks } from '../../../support/live-tasks.js';
import { aContext, aTask, COMPLETE } from '../../../support/task-stage.js';
import { aCapability, aCard } from '../../registry/store-world.js';

export const LEASE_MS = 90_000;
export const BALANCED = { leastConnections: true } as const;
const MARKER = 'marker';

export class Fleet {
  readonly live: LiveTasks;
  readonly tasks: TaskStore;
  readonly agents: RedisAgentStore;
  readonly breakers: BreakerStore;
  readonly #instances = new Map<string, string>();
  readonly #notified = new Set<string>();
  #onMarker: () => void = () => undefined;
  #fillers = 0;

  static async open(): Promise<Fleet> {
    const fleet = new Fleet(await liveTasks());
    await fleet.tasks.onNotice(MARKER, () => fleet.#onMarker());
    return fleet;
  }

  private constructor(live: LiveTasks) {
    const { redis, keys, clock } = live;
    this.live = live;
    this.tasks = live.store;
    this.agents = new RedisAgentStore(redis, redis, keys, { clock, now: () => clock.now() });
    this.breakers = new BreakerStore(redis, redis, keys, { now: () => clock.now() });
  }

  close(): Promise<void> {
    return this.live.close();
  }

  pass(ms: number): void {
    this.live.clock.advance(ms);
  }

  instanceOf(agent: string): string {
    return this.#instances.get(agent)!;
  }

  /** Registers an agent of the capability 'build' that runs `load` tasks. */
  async join(agent: string, card: Partial<AgentCard> = {}, load = 0, kind: 'full' | 'bus' | 'http' = 'full') {
    const instance = { full: `${agent}-aaaaaa`, bus: `bus:${agent}`, http: `http:${agent}-aaaaaa` }[kind];
    if (!this.#instances.has(agent)) {
      await this.tasks.onNotice(instance, (notice) => void (notice.kind === 'picks' && this.#notified.add(agent)));
    }
    this.#instances.set(agent, instance);
    await this.agents.join(aCard(agent, { capabilities: [aCapability('build')], ...card }), instance, kind, LEASE_MS);
    return Promise.all(Array.from({ length: load }, () => this.start(agent, `long-${this.#fillers++}`)));
  }

  async submit(id: string, over: Partial<NewTask> = {}): Promise<ReadyTask | undefined> {
    const answer = await this.tasks.submit(aTask(id, over), aContext({ root: id }), 'd');
    if (answer.outcome !== 'accepted') throw new Error(`${id} was not accepted: ${answer.outcome}`);
    return answer.ready;
  }

  /** Submits a task, which the agent claims. Resolves to its id. */
  async start(agent: string, id: string, over: Partial<NewTask> = {}): Promise<string> {
    await this.submit(id, over);
    const { outcome } = await this.tasks.claim({ id, holder: this.instanceOf(agent), redelivered: false });
    if (outcome !== 'granted') throw new Error(`${id} was not granted: ${outcome}`);
    return id;
  }

  async settle(agent: string, id: string, verdict: Verdict = COMPLETE): Promise<SettleAnswer> {
    const holder = this.instanceOf(agent);
    return this.tasks.settle({ id, token: (await this.tasks.token(id, holder))!, holder, verdict });
  }

  /** Resolves to the id of the task that the agent gets. Default: a new task of class P2. */
  async pick(agent: string, over: Partial<PickRequest> = {}, store = this.tasks): Promise<string | undefined> {
    const holder = this.instanceOf(agent);
    return (await store.pick({ agent, holder, kind: 'new', priority: 2, capabilities: ['build'], ...over })).task?.id;
  }

  async counts(agent: string, capabilities = ['build']): Promise<PickCounts> {
    return (await this.tasks.countPicks({ agent, holder: this.instanceOf(agent), capabilities })).counts;
  }

  /** The agents that the store has notified of their lists since the previous call, in order of their names. */
  async notified(): Promise<string[]> {
    // All notices arrive on one connection, so the marker follows the earlier ones.
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#onMarker = resolve;
    await this.live.redis.publish(this.live.keys.instanceChannel(MARKER), '[{"kind":"picks"}]');
    await promise;
    const agents = [...this.#notified].sort();
    this.#notified.clear();
    return agents;
  }

  /** Submits a least-connections task. Resolves to the agents that are notified of it. */
  async offer(id: string, over: Partial<NewTask> = {}): Promise<string[]> {
    await this.notified();
    await this.submit(id, { ...BALANCED, ...over });
    return this.notified();
  }

  async loads(): Promise<Record<string, number>> {
    return Object.fromEntries((await this.agents.all()).map(({ agent_id, in_flight }) => [agent_id, in_flight]));
  }
}
