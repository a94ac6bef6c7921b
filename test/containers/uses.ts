// What a user does with an installation: from outside, and with the CLI in a manager's container.
import { randomUUID } from 'node:crypto';
import { connect } from 'amqplib';
import type { Task } from '../../src/core/tasks/contract.js';
import { eventually } from '../support/eventually.js';
import type { Container } from './container.js';

/** Publishes a task with a plain AMQP client. Resolves with its id. */
export async function publish(url: string, capability: string, parameters: object, headers = {}): Promise<string> {
  const id = randomUUID();
  const connection = await connect(url);
  try {
    const channel = await connection.createConfirmChannel();
    const body = Buffer.from(JSON.stringify({ id, capability, parameters }));
    const properties = { messageId: id, contentType: 'application/json', persistent: true, appId: 'shop', headers };
    channel.publish('muster.task', `task.${capability}.p2`, body, properties);
    await channel.waitForConfirms();
  } finally {
    await connection.close();
  }
  return id;
}

export const muster = async <T>(manager: Container, ...args: string[]): Promise<T> =>
  JSON.parse(await manager.exec('muster', ...args, '--json'));

/** Reads tasks through the HTTP API. */
export class Tasks {
  readonly #address: string;
  readonly #key: string;

  private constructor(address: string, key: string) {
    this.#address = address;
    this.#key = key;
  }

  static async open(manager: Container, address: string): Promise<Tasks> {
    return new Tasks(address, await manager.exec('muster', 'access', 'keys', 'create', '--role=admin', '--label=test'));
  }

  until(id: string, status: Task['status']): Promise<Task> {
    const look = async () => {
      const headers = { authorization: `Bearer ${this.#key}` };
      return (await (await fetch(`http://${this.#address}/api/v1/tasks/${id}`, { headers })).json()) as Task;
    };
    return eventually(look, (task) => task.status === status, { withinMs: 120_000, everyMs: 500 });
  }
}

const QUERY = `
  const { createRequire } = require('node:module');
  const { Client } = createRequire(require.resolve('muster'))('pg');
  const client = new Client(process.env.MUSTER_POSTGRES_URL);
  client.connect().then(() => client.query(process.argv[1])).then(({ rows }) => console.log(JSON.stringify(rows)))
    .catch((error) => console.log(JSON.stringify(error.message))).finally(() => client.end());`;

/** Queries PostgreSQL from a container, with its own variables. Resolves with the rows, or the error's message. */
export const query = async (container: Container, sql: string): Promise<unknown> =>
  JSON.parse(await container.exec('node', '--input-type=commonjs', '-e', QUERY, sql));

/** The manager reads the record of an API key, which the agent must not. */
export async function expectKeysHidden(manager: Container, agent: Container): Promise<void> {
  const sql = 'SELECT * FROM muster.configuration';
  const keys = (answer: unknown) => JSON.stringify(answer).includes('admin');
  await eventually(() => query(manager, sql), keys, { withinMs: 120_000, everyMs: 2000 });
  expect(await query(agent, 'SELECT current_user')).toEqual([{ current_user: agent.service.env!.MUSTER_USER }]);
  expect(await query(agent, sql)).toMatch(/permission denied/);
}

export const ticket = (refundUsd: unknown) => ({ customer: 'ann', message: 'It broke.', refundUsd });
