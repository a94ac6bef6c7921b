// What votes need from the process. app/ supplies it.

import type { Middleware } from '../../../base/middleware.js';
import type { Clock, Names } from '../../../base/time/clock.js';
import type { Emitter } from '../../../core/emitter.js';
import type { Listeners } from '../../../core/messaging/events/listeners.js';
import type { PendingWork } from '../../../core/pending-work.js';
import type { RetentionStore } from '../../../core/ports/retention/store.js';
import type { AgentStore } from '../../../core/registry/store.js';
import type { TaskStore } from '../../../core/stores.js';
import type { TaskCommands } from '../../../core/tasks/commands.js';
import type { VoteStore } from './store.js';

export interface VoteStores {
  readonly votes: VoteStore;
  readonly tasks: TaskStore;
  readonly retention: RetentionStore;
  /** @internal */
  readonly pendingWork?: PendingWork<'votes'> | undefined;
}

export interface VoteHost {
  readonly ports: VoteStores & {
    readonly agents: Pick<AgentStore, 'all'>;
    readonly clock: Clock;
    readonly names: Names;
    readonly middleware?: readonly Middleware[] | undefined;
  };
  readonly emitter: Emitter;
  readonly listeners: Listeners;
  readonly taskCommands: TaskCommands;
  /** Aborts when the process closes. */
  readonly ending: AbortSignal;
}
