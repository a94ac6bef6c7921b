// A manager and the agent 'ann' on virtual time, and what a user can observe of a task there.
import { agent } from '../../../src/app/agent/define.js';
import type { Client } from '../../../src/app/client/client.js';
import type { SubmitOptions } from '../../../src/core/tasks/client.js';
import { capability } from '../../../src/core/worker/capability.js';
import { VirtualFleet } from '../../support/virtual-fleet.js';

/** Longer than any entrance needs to start a task. */
export const WAIT_MS = 4000;

export type Fields = Record<string, unknown>;

export class Stage {
  readonly fleet = new VirtualFleet();
  client!: Client;
  readonly #openedAt = this.fleet.clock.now();
  readonly #starts = new Map<string, Fields>();
  readonly #closing: (() => Promise<unknown>)[] = [];

  static async with<T>(use: (stage: Stage) => Promise<T>): Promise<T> {
    const stage = new Stage();
    const manager = await stage.fleet.manager();
    stage.client = await stage.fleet.connect();
    stage.#closing.push(
      () => manager.stop(),
      () => stage.client.close(),
    );
    try {
      await stage.join('ann');
      return await use(stage);
    } finally {
      for (const close of stage.#closing.reverse()) await stage.fleet.until(close());
    }
  }

  async join(id: string): Promise<void> {
    const { fleet } = this;
    const offers = ['work', 'other'].map((name) =>
      capability(name).handle(async (input, context) => {
        const { ms = 0, fails, usd } = input as { ms?: number; fails?: boolean; usd?: number };
        const waited = fleet.clock.now() - this.#openedAt >= WAIT_MS;
        this.#starts.set(context.id, { by: id, input, waited, received: await context.dependencies() });
        if (usd !== undefined) await context.reserve({ usd });
        await fleet.sleep(ms);
        if (fails) throw new Error('as requested');
        return 'done';
      }),
    );
    const client = await fleet.connect(id);
    const running = await fleet.until(agent(id, offers, { concurrency: 4 }).start(client));
    this.#closing.push(
      () => client.close(),
      () => running.stop(),
    );
  }

  /** Starts another task, which runs for `ms`. */
  async occupy(options: SubmitOptions = {}, ms = WAIT_MS): Promise<string> {
    const { id } = await this.fleet.until(this.client.submit('work', { ms }, options));
    await this.fleet.until(() => this.#starts.has(id));
    return id;
  }

  timeIn(ms: number): string {
    return new Date(this.fleet.clock.now() + ms).toISOString();
  }

  /** The task, once it has ended or had enough time, with what its handler saw. */
  async observe(id: string): Promise<Fields> {
    const { fleet, client } = this;
    const end = fleet.clock.now() + 2 * WAIT_MS;
    await fleet.until(async () => fleet.clock.now() >= end || (await client.task(id))?.finished_at);
    const { route } = JSON.parse((await client.instance.ports.tasks.body(id)) ?? '{}');
    return { ...(await client.task(id)), ...this.#starts.get(id), route, tasksStarted: this.#starts.size };
  }
}
