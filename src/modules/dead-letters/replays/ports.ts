// What background replays need from the process. app/ supplies it.

import type { CoreInstance, CorePorts } from '../../../core/instance.js';
import type { PendingWork, WorkKind } from '../../../core/pending-work.js';
import type { ReplayStore } from './redis-store.js';

export interface ReplayHost extends CoreInstance {
  readonly ports: CorePorts & {
    readonly replays: ReplayStore;
    /** @internal */
    readonly pendingWork?: PendingWork<WorkKind | 'replays'> | undefined;
  };
}
