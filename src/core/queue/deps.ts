// What the commands of the kernel need from their process.

import type { Bus } from '../../base/bus/port.js';
import type { Blobs } from '../data/blobs/blobs.js';
import type { Values } from '../data/values/values.js';
import type { Emitter } from '../emitter.js';
import type { CoreStores } from '../stores.js';
import type { Dispatcher } from './deliver/dispatcher.js';
import type { FindUndoable } from './graph/cancellation/undoable.js';
import type { Policies } from './policy.js';
import type { PlacementDeps } from './submit/placement.js';
import type { Limits } from './submit/prepare.js';
import type { Watermark } from './submit/watermark.js';
import type { TaskBackup } from './task/backup.js';
import type { QueueStore } from './task/store.js';
import type { Outcomes } from './waits/outcomes.js';

/** Copies decisions from the task store to the task's history, so that they survive the loss of the task store. */
export interface HistoryRecorder {
  answers(id: string, answers: readonly { key: string; text: string; isRefusal: boolean }[]): Promise<void>;
  /** Call before a task is cancelled, so that a workflow that has completed in PostgreSQL stays completed. Never rejects. */
  restoreCompletion(id: string): Promise<void>;
  /** Never rejects: a task can be cancelled while the history store is unavailable. */
  end(id: string): Promise<void>;
  readonly findUndoable: FindUndoable;
}

export interface QueueCommandsDeps extends PlacementDeps {
  readonly bus: Bus;
  readonly tasks: QueueStore;
  readonly dispatcher: Dispatcher;
  readonly outcomes: Outcomes;
  readonly emitter: Emitter;
  /** The id of this instance, which is notified when its tasks finish. */
  readonly instance: string;
  readonly limits: Limits & { readonly maxHops: number; readonly maxDescendants: number };
  readonly policies: Policies;
  /** For the policies. */
  readonly stores: CoreStores;
  readonly values: Values;
  readonly blobs: Pick<Blobs, 'keepFor'>;
  readonly watermark: Watermark;
  /** Ms since 1970 on the store's clock. */
  readonly storeTime: () => Promise<number>;
  readonly history: HistoryRecorder;
  /** Closes the threads of a finished task's pending handoffs. Never rejects. */
  readonly closeHandoffs: (task: string) => Promise<void>;
  /** Set with PostgreSQL. */
  readonly backup?: TaskBackup | undefined;
}
