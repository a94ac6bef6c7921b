// What sessions need from the process. app/ supplies it.

import type { Clock, Names, Random } from '../../../base/time/clock.js';
import type { Emitter } from '../../../core/emitter.js';
import type { Journal } from '../../../core/journal/store.js';
import type { WithPermissions } from '../../../core/permissions.js';
import type { RetentionStore } from '../../../core/ports/retention/store.js';
import type { TaskStore } from '../../../core/stores.js';
import type { SessionStore } from './store.js';

export interface SessionStores extends WithPermissions {
  readonly sessions: SessionStore;
  readonly tasks: TaskStore;
  readonly journal: Journal;
  readonly retention: RetentionStore;
}

export interface SessionHost {
  readonly ports: SessionStores & { readonly clock: Clock; readonly random: Random; readonly names: Names };
  readonly emitter: Emitter;
}
