// The manager and the sample agents of an earlier release, which cannot run beside those of this one.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { environmentOf } from '../interfaces/cli/terminal.js';
import type { World } from '../support/world.js';

/** `directory` has the sources of the release. */
export function earlierFleet(directory: string, world: World, agents: readonly string[], settings = {}) {
  const env = { ...process.env, ...environmentOf(world), MUSTER_METRICS_PORT: '0', ...settings };
  const program = (name: string, ...words: string[]) => [
    '-r',
    join(directory, 'test/support/register.cjs'),
    join(directory, 'src/cli', name),
    ...words,
  ];
  const programs = [program('manager.ts'), ...agents.map((id) => program('reference-agent.ts', id))];
  const children = programs.map((each) => spawn(process.execPath, each, { env, stdio: 'ignore' }));
  const exits = Promise.all(children.map((child) => once(child, 'exit')));
  return {
    /** Resolves to the id of the task. */
    async submit(capability: string, input: object): Promise<string> {
      const words = program('main.ts', 'submit', capability, JSON.stringify(input), '--json');
      return JSON.parse((await promisify(execFile)(process.execPath, words, { env })).stdout).id;
    },
    async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
      for (const child of children) child.kill(signal);
      await exits;
    },
  };
}
