/**
 * Entry point of the child process of `muster agent run`: `agent-process.js FILE [ID] [--watch]`. It loads the file,
 * starts the agents when the parent sends 'start', and stops them on a signal, on 'stop', or when the parent exits.
 */
import type { RunningAgent } from '../../app/agent/agent.js';
import type { AgentDefinition } from '../../app/agent/define.js';
import { errorRecord } from '../../base/errors/record.js';
import { onSignals } from '../../base/process/signals.js';
import { AgentReplaced } from '../../core/registry/errors.js';
import { agentsOf } from './commands/agent/agent-file.js';
import { reportImports } from './commands/agent/report-imports.js';

export type ParentMessage = 'start' | 'stop';
export interface StartedAgent {
  readonly id: string;
  readonly capabilities: readonly string[];
}
/** The messages to the parent: 'loaded', then 'started'; or 'failed' instead of either. */
export type ChildMessage =
  | { readonly kind: 'loaded' }
  | { readonly kind: 'started'; readonly agents: readonly StartedAgent[] }
  | { readonly kind: 'failed'; readonly code: string; readonly message: string };

const [file = '', id] = process.argv.slice(2).filter((word) => word !== '--watch');
const running: RunningAgent[] = [];
let stopping: Promise<void> | undefined;

const report = (message: ChildMessage): Promise<void> =>
  new Promise((resolve) => {
    if (process.connected) process.send?.(message, () => resolve());
    else resolve();
  });

async function start(agents: readonly AgentDefinition[]): Promise<void> {
  // Recorded one by one, so that a signal drains those that run while another still waits.
  const starting = await Promise.allSettled(
    agents.map(async (agent) => running.push(await agent.start({ signals: false }))),
  );
  for (const one of starting) if (one.status === 'rejected') throw one.reason;
  for (const agent of running) {
    void agent.ended.then((how) => {
      if (how !== 'replaced') return;
      void fail(AgentReplaced(agent.id));
    });
  }
  await report({
    kind: 'started',
    agents: agents.map(({ id, offers }) => ({ id, capabilities: offers.map(({ name }) => name) })),
  });
}

function stop(code: number): Promise<void> {
  stopping ??= Promise.allSettled(running.map((agent) => agent.stop())).then(() => process.exit(code));
  return stopping;
}

async function fail(error: unknown): Promise<void> {
  const { code, message } = errorRecord(error);
  await report({ kind: 'failed', code, message });
  await stop(1);
}

// The parent decides what a second signal does.
onSignals({ names: ['SIGINT', 'SIGTERM', 'SIGHUP'], first: () => void stop(0), again: () => undefined });
process.on('disconnect', () => {
  // The parent exited during shutdown, so nothing is waiting for the agents.
  if (stopping !== undefined) process.exit(1);
  void stop(1);
});

if (process.argv.includes('--watch')) reportImports(file);
agentsOf(file, id)
  .then(async (agents) => {
    const started = new Promise<void>((resolve, reject) => {
      process.on('message', (message: ParentMessage) => {
        if (message === 'stop') void stop(0);
        else start(agents).then(resolve, reject);
      });
    });
    await report({ kind: 'loaded' });
    await started;
  })
  .catch(fail);
