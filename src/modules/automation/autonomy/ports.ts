// What automatic approvals and routing need from the process. app/ supplies it.

import type { Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../../core/emitter.js';
import type { PendingWork } from '../../../core/pending-work.js';
import type { Registry } from '../../../core/registry/registry.js';
import type { ScheduleStore } from '../../../core/schedules/store.js';
import type { TaskStore } from '../../../core/stores.js';
import type { TaskCommands } from '../../../core/tasks/commands.js';
import type { RiskStore } from './risk/store.js';
import type { RoutingStore } from './routing/store.js';
import type { AutonomyStore } from './store.js';

export interface AutonomyStores {
  readonly autonomy: AutonomyStore;
  readonly risks: RiskStore;
  readonly routing: RoutingStore;
  readonly schedules: ScheduleStore;
  readonly tasks: TaskStore;
  /** @internal */
  readonly pendingWork?: PendingWork<'risks'> | undefined;
}

export interface AutonomyHost {
  readonly ports: AutonomyStores & { readonly clock: Clock };
  readonly emitter: Emitter;
  readonly taskCommands: TaskCommands;
  readonly isLeader: boolean;
  agents(): Promise<Registry>;
}
