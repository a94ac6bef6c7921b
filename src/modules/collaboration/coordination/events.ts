// Events of sync points, splits, joins and merges.
import { event } from '../../../base/telemetry/define-event.js';
import type { Merge } from '../../automation/patterns/contract.js';

export const coordinationEvents = {
  /** A party started to wait at a sync point. See docs/reference/sdk-features.md. */
  'coordination.sync.created': event<{
    readonly sync: string;
    readonly parties: readonly string[];
    readonly at_least: number;
  }>({
    level: 'debug',
    message: (e) => `sync point ${e.sync} waits for ${e.at_least} of ${e.parties.length} parties`,
  }),
  /** Enough parties arrived. */
  'coordination.sync.ready': event<{ readonly sync: string; readonly arrived: readonly string[] }>({
    level: 'debug',
    message: (e) => `sync point ${e.sync} is ready: ${e.arrived.join(', ')} arrived`,
  }),
  /** Work was split into the tasks of a run. */
  'coordination.split.created': event<{ readonly run: string; readonly capability: string; readonly parts: number }>({
    level: 'debug',
    message: (e) => `run ${e.run} splits work into ${e.parts} tasks of ${e.capability}`,
  }),
  /** A join task was created to receive the results of all parts. */
  'coordination.join.created': event<{ readonly run: string; readonly task: string; readonly capability: string }>({
    level: 'debug',
    message: (e) => `task ${e.task} waits for all parts of run ${e.run}`,
  }),
  /** Several results were merged. */
  'coordination.merge.completed': event<{ readonly strategy: Merge; readonly results: number }>({
    level: 'debug',
    message: (e) => `${e.results} results were merged (${e.strategy})`,
  }),
};
