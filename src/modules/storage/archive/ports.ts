// What the archive needs from the process. app/ supplies it.

import type { Config } from '../../../base/process/config.js';
import type { NamesOf } from '../../../base/redis/keys.js';
import type { Clock } from '../../../base/time/clock.js';
import type { CoreKeys } from '../../../core/catalog.js';
import type { OutputStore } from '../../../core/data/output/store.js';
import type { Emitter } from '../../../core/emitter.js';
import type { FormatStore } from '../../../core/formats/store.js';
import type { BudgetStore } from '../../../core/policies/budgets/store.js';
import type { CostStore } from '../../../core/policies/costs/store.js';
import type { Database, Recovery, RecoveryStore } from '../../../core/ports/recovery/store.js';
import type { RetentionStore } from '../../../core/ports/retention/store.js';
import type { ScheduleStore } from '../../../core/schedules/store.js';
import type { TaskStore } from '../../../core/stores.js';
import type { archiveKeys } from './keys.js';
import type { Archive } from './store.js';

export interface ArchiveStores {
  readonly archives?: readonly Archive[];
  readonly tasks: TaskStore;
  readonly output: OutputStore;
  readonly budgets: BudgetStore;
  readonly costs: CostStore;
  readonly retention: RetentionStore;
  readonly formats: FormatStore;
  readonly schedules: ScheduleStore;
  readonly database?: Database;
  readonly recovery?: Recovery;
  readonly recoveries?: readonly RecoveryStore[];
}

export interface ArchiveHost {
  readonly ports: ArchiveStores & { readonly clock: Clock };
  readonly config: Config;
  readonly emitter: Emitter;
}

export type ArchiveKeys = CoreKeys & NamesOf<typeof archiveKeys>;
