// Events about the health of the servers: their data and log lines.
import { event } from '../../../base/telemetry/define-event.js';

export const overviewEvents = {
  /** A manager found a problem that `muster status` lists, such as a server that is down or a loss of data. */
  'server.degraded': event<{
    readonly check: string;
    readonly cause: string;
    readonly effect: string;
    readonly next: string;
  }>({
    level: 'warn',
    message: (e) => `${e.cause}: ${e.effect}. Next: ${e.next}`,
  }),
};
