// What threads need from the process. app/ supplies it.

import type { Middleware } from '../../../base/middleware.js';
import type { Config } from '../../../base/process/config.js';
import type { Clock, Names } from '../../../base/time/clock.js';
import type { Emitter } from '../../../core/emitter.js';
import type { Listeners } from '../../../core/messaging/events/listeners.js';
import type { RetentionStore } from '../../../core/ports/retention/store.js';
import type { ThreadStore } from './store.js';

export interface ThreadStores {
  readonly threads: ThreadStore;
  readonly retention: RetentionStore;
}

export interface ThreadHost {
  readonly ports: ThreadStores & {
    readonly clock: Clock;
    readonly names: Names;
    readonly middleware?: readonly Middleware[] | undefined;
  };
  readonly config: Config;
  readonly emitter: Emitter;
  readonly listeners: Listeners;
  /** Aborts when the process closes. */
  readonly ending: AbortSignal;
}
