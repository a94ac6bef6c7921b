// The program that runs the agent of a way in TypeScript. Its argument is a NodeAgent of processes.ts, as JSON.
import { once } from 'node:events';
import { connect } from 'muster';
import { WAYS } from '../ways/index.js';
import type { StartAgent } from '../ways/way.js';
import type { NodeAgent } from './processes.js';

async function main({ way, setup, settings }: NodeAgent): Promise<void> {
  const stopping = once(process, 'SIGTERM');
  process.on('disconnect', () => process.exit(1));
  const client = await connect({ settings });
  const agent = await (WAYS[way]().agent as StartAgent)(client, setup);
  process.send!('started');
  await stopping;
  await agent.stop();
  await client.close();
  process.exit(0);
}

void main(JSON.parse(process.argv[2]!));
