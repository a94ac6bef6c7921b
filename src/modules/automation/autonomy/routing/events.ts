// Events of learned routing: their data and log lines.
import { event } from '../../../../base/telemetry/define-event.js';

const subject = ({ capability, label }: { readonly capability: string; readonly label?: string }): string =>
  label === undefined ? capability : `${capability} with ${label}`;

export const routingEvents = {
  /** Routing of `least-connections` tasks to the best-performing agents was switched on or off. */
  'routing.changed': event<{
    readonly capability: string;
    readonly label?: string;
    readonly used: boolean;
    readonly faster: number;
  }>({
    level: 'info',
    message: (e) =>
      e.used
        ? `tasks of ${subject(e)} now go to the best-performing agents, which ${e.faster > 1 ? `are ${e.faster} times as fast as` : 'fail less often than'} the others`
        : `tasks of ${subject(e)} go to the least loaded agent again: learned routing was no better`,
  }),
};
