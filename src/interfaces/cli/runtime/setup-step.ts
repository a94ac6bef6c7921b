// The commands that prepare an installation. They run in its containers, and so wait and log like its other processes.
import { waitToStart } from '../../../app/client/wait-to-start.js';
import { loadConfig } from '../../../base/process/config.js';
import type { Action } from '../program/command.js';
import { waitsToStart } from './retry-while-unreachable.js';

/** `action` must be safe to repeat. */
export const setupStep =
  (action: Action): Action =>
  (output, words, options, command) => {
    output.belongsToLog();
    const run = async () => (await action(output, words, options, command)) ?? undefined;
    return waitsToStart() ? waitToStart({ config: loadConfig(), component: 'setup', metricsPort: 0 }, run) : run();
  };
