// Another program that publishes over AMQP, with the login of a publisher.
import type { Options } from 'amqplib';
import { strangerAt } from './amqp.js';
import type { DeployedWorld } from './deployed-world.js';

export interface Publisher {
  /** Resolves once RabbitMQ has confirmed the message. `exchange` has no prefix. An object is sent as JSON. */
  publish(exchange: string, key: string, body: object | string, properties?: Options.Publish): Promise<void>;
  close(): Promise<void>;
}

export async function publisherIn({ logins, admin }: DeployedWorld): Promise<Publisher> {
  const connection = await strangerAt(logins.as('publisher').AMQP_URL!);
  const channel = await connection.createConfirmChannel();
  return {
    async publish(exchange, key, body, properties) {
      const bytes = Buffer.isBuffer(body) ? body : Buffer.from(typeof body === 'string' ? body : JSON.stringify(body));
      channel.publish(`${admin.prefix}.${exchange}`, key, bytes, { persistent: true, ...properties });
      await channel.waitForConfirms();
    },
    close: () => connection.close(),
  };
}
