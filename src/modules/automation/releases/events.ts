// Events of the managers' work on releases: their data and log lines.
import { event } from '../../../base/telemetry/define-event.js';

export const releaseEvents = {
  /** A promotion or a rollback has set the share of new work that a release receives. */
  'release.changed': event<{ readonly release: string; readonly percent: number; readonly by: string }>({
    level: 'info',
    message: (e) => `release ${e.release} receives ${e.percent} % of new work, as set by ${e.by}`,
  }),
  /** A canary exceeded a limit of its rule, and receives no more new work. */
  'release.rolled_back': event<{ readonly release: string; readonly reason: string }>({
    level: 'warn',
    message: (e) => `canary ${e.release} was rolled back: ${e.reason}`,
  }),
  /** The record of a release was deleted, because it has had no agent and no work for a week. */
  'release.removed': event<{ readonly release: string }>({
    level: 'info',
    message: (e) => `release ${e.release} was removed: it has had no agent and no work for a week`,
  }),
};
