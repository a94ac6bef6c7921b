// What the operation of releases needs from the process. app/ supplies it.

import type { Clock } from '../../../base/time/clock.js';
import type { Values } from '../../../core/data/values/values.js';
import type { Emitter } from '../../../core/emitter.js';
import type { Journal } from '../../../core/journal/store.js';
import type { BreakerStore } from '../../../core/policies/breakers/store.js';
import type { CostStore } from '../../../core/policies/costs/store.js';
import type { ReleaseStore } from '../../../core/policies/releases/store.js';
import type { AgentStore } from '../../../core/registry/store.js';
import type { ScheduleStore } from '../../../core/schedules/store.js';
import type { TaskStore } from '../../../core/stores.js';
import type { TaskCommands } from '../../../core/tasks/commands.js';
import type { WorkflowStore } from '../../../core/workflows/histories/store.js';

export interface ReleaseStores {
  readonly releases: ReleaseStore;
  readonly agents: AgentStore;
  readonly breakers: BreakerStore;
  readonly tasks: TaskStore;
  readonly workflows: WorkflowStore;
  readonly costs: CostStore;
  readonly schedules: ScheduleStore;
  readonly journal: Journal;
}

export interface ReleaseHost {
  readonly ports: ReleaseStores & { readonly clock: Clock };
  readonly emitter: Emitter;
  readonly values: Values;
  readonly taskCommands: TaskCommands;
  readonly isLeader: boolean;
}
