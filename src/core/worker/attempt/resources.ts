// What a handler has opened through its context. Each resource is created on first use, since most handlers use none.
// The executor finishes and releases them.

import type { Emitter } from '../../emitter.js';
import type { TaskSteps } from '../../workflows/engine/task-steps.js';
import type { Directory } from '../workspace/directory.js';
import type { Workspace } from '../workspace/workspace.js';
import type { AttemptBudget } from './budget.js';
import type { AttemptChunks } from './chunks.js';
import type { Effects } from './effects.js';
import type { AttemptLogs } from './logs.js';
import type { Operations } from './operations.js';
import type { RecordedCalls } from './recorded-calls.js';
import type { UnhandledRejections } from './unhandled.js';
import { WaitOrder } from './wait-order.js';
import type { AttemptWaits } from './waits.js';

export class Resources {
  operations: Operations | undefined;
  /** Resolves when the warnings so far are stored. */
  warnings: Promise<unknown> | undefined;
  budget: AttemptBudget | undefined;
  calls: RecordedCalls | undefined;
  chunks: AttemptChunks | undefined;
  /** The chunks of earlier attempts count after a suspension, although this attempt has not repeated them. */
  keepsChunks = false;
  directory: Directory | undefined;
  effects: Effects | undefined;
  files: Workspace | undefined;
  log: AttemptLogs | undefined;
  /** Set if the task was marked as untrusted during this attempt. */
  marking: Promise<void> | undefined;
  readonly order = new WaitOrder();
  steps: TaskSteps | undefined;
  /** Set once an operation has failed. */
  unhandled: UnhandledRejections | undefined;
  waits: AttemptWaits | undefined;

  /** undefined: there is nothing to remove. */
  removeWorkspace(emitter: Emitter): Promise<void> | undefined {
    return this.directory?.isMade ? (this.files ?? this.directory).remove(emitter) : undefined;
  }
}
