// A process that kills itself just before or after a commit: of a row of the outbox, or of a workflow's step.
import { Pool, type PoolClient } from 'pg';
import type { BeginTransaction } from '../../../src/index.js';
import { agent, connect, workflow } from '../../../src/index.js';

export interface Victim {
  readonly role: 'writer' | 'agent';
  readonly when: 'before' | 'after';
  readonly url: string;
  readonly settings: Record<string, string | number>;
}

export const booking = (begin: BeginTransaction<PoolClient>) =>
  workflow('enter', (text, flow) =>
    flow.transaction('enter', begin, async (client) => {
      await client.query('INSERT INTO entries (text) VALUES ($1)', [text]);
      return process.pid;
    }),
  );

async function main({ role, when, url, settings }: Victim): Promise<void> {
  process.on('disconnect', () => process.exit(1));
  const client = await connect({ settings });
  const begin: BeginTransaction<PoolClient> = async (work) => {
    const connection = await new Pool({ connectionString: url }).connect();
    await connection.query('BEGIN');
    await work(connection);
    if (when === 'after') await connection.query('COMMIT');
    process.kill(process.pid, 'SIGKILL');
  };
  if (role === 'agent') await agent('victim', booking(begin)).start(client);
  else await begin((transaction) => client.submit('note', `writer ${when}`, { transaction }));
}

if (require.main === module) void main(JSON.parse(process.argv[2]!));
