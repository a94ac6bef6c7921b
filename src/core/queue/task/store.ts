// The kernel's part of the task store, with its guarantees. Each role is an interface in the folder of its subject, so
// that a consumer can name the roles that it needs.

import type { AttemptStore } from '../attempt/store.js';
import type { DeadTaskStore } from '../dead-letters/task-store.js';
import type { DispatchStore } from '../deliver/store.js';
import type { CancellationStore } from '../graph/cancellation/store.js';
import type { ReplyStore } from '../replies/store.js';
import type { RoutingStore } from '../routing/store.js';
import type { NewTaskStore } from '../submit/store.js';
import type { TaskUpkeepStore } from '../timers/store.js';
import type { TaskWaitStore } from '../waits/store.js';
import type { TaskLookup } from './lookup.js';

/**
 * Stores all tasks and runs, and is the authority for every state change. Each call changes a task atomically, in one
 * script. Calls made in the same tick may be batched. A call rejects with STORE_UNAVAILABLE if Redis did not respond;
 * the change may have been applied, and retrying is safe.
 *
 * `token` identifies an attempt. Calls with a token are rejected as 'stale' once a newer attempt has started.
 */
export interface QueueStore
  extends NewTaskStore,
    DispatchStore,
    RoutingStore,
    AttemptStore,
    TaskWaitStore,
    DeadTaskStore,
    ReplyStore,
    TaskUpkeepStore,
    TaskLookup,
    CancellationStore {}
