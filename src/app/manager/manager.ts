// A manager: starts and stops the background services of services.ts, and serves /metrics.

import { reportFailure, startAll } from '../../base/async/service.js';
import type { Config } from '../../base/process/config.js';
import { Instance, type Ports } from '../instance.js';
import type { MetricsEndpoint } from '../telemetry/metrics-endpoint.js';
import { servicesOf } from './services.js';

export interface Manager extends AsyncDisposable {
  /** The manager's instance, with its stores and its connection to RabbitMQ. */
  readonly instance: Instance;
  /** The address of /metrics; undefined if it is not served. */
  readonly metricsUrl: string | undefined;
  /** Stops the services and disconnects. Other managers continue. `await using` calls it at the end of the block. */
  stop(): Promise<void>;
}

/** Starts a manager. `metricsPort` 0: no metrics. `id`: that of a stand-in. */
export async function startManager(
  ports: Ports,
  config: Config,
  metricsPort: number,
  closePorts: () => Promise<void>,
  id?: string,
): Promise<Manager> {
  const instance = await Instance.open(ports, config, 'manager', id);
  let stopServices: (() => Promise<void>) | undefined;
  let metrics: MetricsEndpoint | undefined;
  const end = async (): Promise<void> => {
    await stopServices?.();
    // Closed after the services, so that health probes are still served while they stop.
    await metrics?.close();
    await instance.close();
  };
  try {
    stopServices = await startAll(await servicesOf(instance));
    metrics = metricsPort === 0 ? undefined : await serveMetrics(instance, metricsPort);
  } catch (error) {
    // Otherwise the services that have started would continue, and keep the process alive.
    await end();
    throw error;
  }
  // Declares the delay queues early. If that fails, the first retry declares them.
  instance.dispatcher.openLadder().catch((error) => {
    if (!instance.closed) reportFailure(instance.emitter, 'ladder', error);
  });
  let stopping: Promise<void> | undefined;
  const stop = (): Promise<void> => {
    stopping ??= end().then(closePorts);
    return stopping;
  };
  return { instance, metricsUrl: metrics?.url, stop, [Symbol.asyncDispose]: stop };
}

async function serveMetrics(instance: Instance, port: number): Promise<MetricsEndpoint> {
  // prom-client is loaded only where metrics are served.
  const { startMetrics } = await import('../telemetry/metrics-endpoint.js');
  return startMetrics(instance, port);
}
