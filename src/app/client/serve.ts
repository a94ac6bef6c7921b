// serve(): runs a manager in this process. Any number of managers can run, and any of them may die.

import type { Config } from '../../base/process/config.js';
import { checkOptions } from '../../base/validation/options.js';
import type { Manager } from '../manager/manager.js';
import { CONNECT_OPTIONS, type ConnectOptions, configOf, openPorts } from './connect.js';
import { endOnSignal } from './signals.js';
import { waitToStart } from './wait-to-start.js';

export type { Manager };

/**
 * Starts a manager in this process, as `muster manager` does, and resolves once all its services run. Production
 * needs at least one; `muster up` and in-memory clients include one, and otherwise an agent stands in. `metricsPort` overrides
 * MUSTER_METRICS_PORT. Rejects like connect().
 */
export async function serve(options: ConnectOptions & { readonly metricsPort?: number } = {}): Promise<Manager> {
  checkOptions('serve', options, { metricsPort: true, ...CONNECT_OPTIONS });
  const config = configOf(options);
  const { memory, metricsPort = config.MUSTER_METRICS_PORT } = options;
  return waitToStart({ config, component: 'manager', memory, metricsPort }, () => start(config, options, metricsPort));
}

async function start(config: Config, options: ConnectOptions, metricsPort: number): Promise<Manager> {
  // Imported only here, so that agents and clients, which use the same package, start faster.
  const { startManager } = await import('../manager/manager.js');
  const ports = await openPorts(config, 'manager', options.memory, 'manager', 'manager', options.hooks);
  try {
    let off = (): void => undefined;
    const manager = await startManager(ports, config, metricsPort, async () => {
      await ports.close();
      off();
    });
    off = endOnSignal({ kind: 'manager', config, stop: () => manager.stop() });
    return manager;
  } catch (error) {
    await ports.close();
    throw error;
  }
}
