// A program with only RabbitMQ and a publisher's login, which asks for the outcomes of its tasks.
import type { ChannelModel, ConfirmChannel, ConsumeMessage, Options } from 'amqplib';
import { replyQueue } from '../../src/base/bus/names.js';
import { strangerAt } from './amqp.js';
import type { DeployedWorld } from './deployed-world.js';
import { eventually } from './eventually.js';

export interface Reply {
  readonly body: { readonly id?: string; readonly status: string; readonly [field: string]: unknown };
  readonly properties: ConsumeMessage['properties'];
}

type Route = { readonly exchange?: string; readonly key?: string };

export class ReplyPublisher {
  readonly user: string;
  readonly queue: string;
  readonly replies: Reply[] = [];
  readonly connection: ChannelModel;
  readonly channel: ConfirmChannel;
  readonly #prefix: string;
  readonly #declared = new Set<string>();

  private constructor(prefix: string, name: string, connection: ChannelModel, channel: ConfirmChannel) {
    this.#prefix = prefix;
    this.user = `${prefix}.${name}`;
    this.queue = replyQueue(prefix, this.user);
    this.connection = connection;
    this.channel = channel;
  }

  static async open({ logins, admin }: DeployedWorld, name: string): Promise<ReplyPublisher> {
    await logins.apply({ users: [{ name, role: 'publisher', redis: false, replies: true }] });
    const connection = await strangerAt(logins.as(name).AMQP_URL!);
    const made = new ReplyPublisher(admin.prefix, name, connection, await connection.createConfirmChannel());
    await made.declare(made.queue);
    await made.listen(made.queue);
    return made;
  }

  async declare(queue: string, options: Options.AssertQueue = {}): Promise<void> {
    this.#declared.add(queue);
    await this.channel.assertQueue(queue, { durable: true, ...options });
  }

  async listen(queue: string): Promise<void> {
    const take = (message: ConsumeMessage | null): void => {
      if (message) this.replies.push({ body: JSON.parse(message.content.toString()), properties: message.properties });
    };
    await this.channel.consume(queue, take, { noAck: true });
  }

  /** Unless `options` say otherwise, the id is also the correlation id. */
  async publish(id: string, body: object | string, options: Options.Publish & Route = {}): Promise<void> {
    const { exchange = 'task', key = `task.${(body as { capability?: string }).capability ?? 'echo'}.p2` } = options;
    const bytes = Buffer.from(typeof body === 'string' ? body : JSON.stringify(body));
    this.channel.publish(`${this.#prefix}.${exchange}`, key, bytes, {
      persistent: true,
      messageId: id,
      correlationId: id,
      replyTo: this.queue,
      userId: this.user,
      headers: { 'x-muster-reply': true },
      ...options,
    });
    await this.channel.waitForConfirms();
  }

  repliesTo(correlationId: string): Reply[] {
    return this.replies.filter(({ properties }) => properties.correlationId === correlationId);
  }

  /** The first reply with this correlation id, and with this status if one is given. */
  async reply(correlationId: string, status?: string): Promise<Reply> {
    const fits = ({ body }: Reply): boolean => status === undefined || body.status === status;
    const found = await eventually(
      () => this.repliesTo(correlationId),
      (replies) => replies.some(fits),
    );
    return found.find(fits)!;
  }

  async close(): Promise<void> {
    for (const queue of this.#declared) await this.channel.deleteQueue(queue);
    await this.connection.close();
  }
}
