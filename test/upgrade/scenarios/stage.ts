// What a scenario can use both before and after the upgrade.
import type { ConfirmChannel, GetMessage } from 'amqplib';
import type { AgentOptions, Client, Offer, RunningAgent, Task, WorkflowStep } from 'muster';
import { Pool, type PoolClient } from 'pg';
import { eventually } from '../../support/eventually.js';
import type { Caller } from '../../support/http.js';
import type { World } from '../../support/world.js';
import { type Job, LADDER_LEVELS } from './scenario.js';

/** On a busy machine a workflow may wait in memory for a minute before it is suspended. */
const STATUS_MS = 90_000;

export interface StageDeps {
  readonly world: World;
  readonly scenario: string;
  readonly client: Client;
  readonly http: Caller;
  /** A client with this identity. */
  readonly connectAs: (actor: string) => Promise<Client>;
  /** The address of the service that triggers watch. */
  readonly service: string;
  /** The agents' WORKSPACE_DIR, which also holds the files of scenarios. The upgrade empties it. */
  readonly directory: string;
  /** The effects of the scenario in this version; the agent appends to it. */
  readonly effects: readonly string[];
  readonly notes: Record<string, string>;
}

export class Stage {
  protected readonly world: World;
  readonly scenario: string;
  readonly client: Client;
  readonly http: Caller;
  readonly connectAs: StageDeps['connectAs'];
  readonly service: string;
  readonly directory: string;
  readonly effects: readonly string[];
  /** Stored in the recording. */
  readonly notes: Record<string, string>;

  constructor(deps: StageDeps) {
    this.world = deps.world;
    this.scenario = deps.scenario;
    this.client = deps.client;
    this.http = deps.http;
    this.connectAs = deps.connectAs;
    this.service = deps.service;
    this.directory = deps.directory;
    this.effects = deps.effects;
    this.notes = deps.notes;
  }

  /** The main task or workflow of the scenario. */
  get id(): string {
    return this.notes.id!;
  }

  job(name: string) {
    return { scenario: this.scenario, name } satisfies Job;
  }

  /** Starts an agent in this process. Before the upgrade, the scenario must also stop it. */
  join(id: string, offer: Offer, options: AgentOptions): Promise<RunningAgent> {
    return this.world.join(id, offer, options);
  }

  /** Publishes a message as another program does, and waits for its confirm. */
  async publish(
    exchange: 'task' | 'agent',
    key: string,
    body: object,
    contentType = 'application/json',
  ): Promise<void> {
    const channel = await (await this.world.amqp()).createConfirmChannel();
    const properties = { persistent: true, contentType, appId: 'shop' };
    channel.publish(`${this.world.prefix}.${exchange}`, key, Buffer.from(JSON.stringify(body)), properties);
    await channel.waitForConfirms();
    await channel.close();
  }

  /** Keeps the first message of a queue from its consumers. Resolves to a function that requeues it. */
  async withhold(queue: string): Promise<() => Promise<void>> {
    const channel = await (await this.world.amqp()).createChannel();
    await eventually(() => channel.get(`${this.world.prefix}.${queue}`), Boolean);
    return () => channel.close();
  }

  /** Waits until a queue has delivered all its messages. */
  async untilEmpty(queue: string): Promise<void> {
    await this.#withChannel((channel) =>
      eventually(
        () => channel.checkQueue(`${this.world.prefix}.${queue}`),
        ({ messageCount }) => messageCount === 0,
      ),
    );
  }

  /** Ends the wait of the main task's message: RabbitMQ dead-letters it, as at the lowest level of the delay ladder. */
  async expireInLadder(): Promise<void> {
    const { prefix } = this.world;
    const level = `${prefix}.delay.${LADDER_LEVELS}`;
    await this.#withLadderMessage(async (channel, message) => {
      await channel.assertExchange(level, 'fanout', { autoDelete: true, durable: false });
      await channel.assertQueue(level, {
        exclusive: true,
        messageTtl: 0,
        deadLetterExchange: `${prefix}.delay.deliver`,
      });
      await channel.bindQueue(level, level, '');
      channel.publish(level, message.fields.routingKey, message.content, message.properties);
      await channel.waitForConfirms();
      channel.ack(message);
      await channel.deleteQueue(level);
    });
  }

  async #withLadderMessage(use: (channel: ConfirmChannel, message: GetMessage) => Promise<unknown>): Promise<void> {
    const find = async (channel: ConfirmChannel): Promise<boolean> => {
      for (let level = LADDER_LEVELS - 1; level >= 0; level--) {
        const next = () => channel.get(`${this.world.prefix}.delay.${level}`);
        for (let message = await next(); message !== false; message = await next()) {
          if (message.properties.messageId !== this.id) continue;
          await use(channel, message);
          return true;
        }
      }
      return false;
    };
    // RabbitMQ may still be requeueing the messages that an earlier search has read.
    await eventually(() => this.#withChannel(find), Boolean, { everyMs: 200 });
  }

  /** Closing the channel requeues the messages that `work` has read and not acknowledged. */
  async #withChannel<T>(work: (channel: ConfirmChannel) => Promise<T>): Promise<T> {
    const channel = await (await this.world.amqp()).createConfirmChannel();
    return work(channel).finally(() => channel.close());
  }

  /** client.transaction() on the application's database. */
  async transaction(key: string, work: (transaction: PoolClient) => Promise<unknown>): Promise<unknown> {
    const pool = new Pool({ connectionString: String(this.world.settings.MUSTER_OUTBOX_URL) });
    return this.client.transaction(pool, key, work).finally(() => pool.end());
  }

  timeline(): Promise<readonly WorkflowStep[]> {
    return this.client.workflows.steps(this.id);
  }

  async untilStatus(status: Task['status'], id = this.id): Promise<void> {
    await eventually(
      () => this.client.task(id),
      (task) => task?.status === status,
      { withinMs: STATUS_MS },
    );
  }

  async untilEffect(name: string): Promise<void> {
    await eventually(
      () => this.effects,
      (effects) => effects.includes(name),
    );
  }

  /** Waits until the timeline reports exactly these steps as undone. */
  async untilUndone(names: readonly string[]): Promise<void> {
    await eventually(
      async () => (await this.timeline()).flatMap((step) => (step.kind === 'undo' ? (step.names ?? []) : [])),
      (undone) => undone.toSorted().join() === names.toSorted().join(),
    );
  }
}
