// One test body for a fleet in memory and a fleet on real servers, each with a manager.
import type { RunningAgent } from '../../src/app/agent/agent.js';
import { agent } from '../../src/app/agent/define.js';
import type { Client } from '../../src/app/client/client.js';
import { connect } from '../../src/app/client/connect.js';
import type { Offer } from '../../src/core/worker/capability.js';
import { eventually } from './eventually.js';
import { type World, world } from './world.js';

export const PLACES = ['in memory', 'on real servers'] as const;

export class Fleet {
  readonly client: Client;
  readonly #world: World | undefined;
  readonly #agents: RunningAgent[] = [];

  private constructor(client: Client, live?: World) {
    this.client = client;
    this.#world = live;
  }

  static async open(place: (typeof PLACES)[number]): Promise<Fleet> {
    if (place === 'in memory')
      return new Fleet(await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } }));
    const live = await world();
    await live.manager();
    return new Fleet(live.client, live);
  }

  async join(id: string, offers: Offer | readonly Offer[], concurrency = 1): Promise<RunningAgent> {
    if (this.#world !== undefined) return this.#world.join(id, offers, { concurrency });
    const running = await agent(id, offers, { concurrency }).start(this.client);
    this.#agents.push(running);
    return running;
  }

  /** Publishes a task as another program would. */
  async publish(id: string, task: { readonly capability: string; readonly [field: string]: unknown }): Promise<void> {
    const { ports, config } = this.client.instance;
    const body = Buffer.from(JSON.stringify(task));
    await ports.bus.publish({
      exchange: `${config.MUSTER_PREFIX}.task`,
      routingKey: `task.${task.capability}.p2`,
      messageId: id,
      body,
    });
  }

  async untilState(state: string, ...tasks: readonly unknown[]): Promise<void> {
    const read = () => Promise.all(tasks.map(async (task) => (await this.client.task(String(task)))?.status));
    await eventually(read, (states) => states.every((found) => found === state));
  }

  async close(): Promise<void> {
    for (const running of this.#agents) await running.stop();
    await (this.#world ?? this.client).close();
  }
}
