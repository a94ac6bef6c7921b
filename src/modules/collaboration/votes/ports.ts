// What votes need from the process. app/ supplies it.

import type { CoreInstance, CorePorts } from '../../../core/instance.js';
import type { PendingWork, WorkKind } from '../../../core/pending-work.js';
import type { VoteStore } from './redis-store.js';

export interface VoteHost extends CoreInstance {
  readonly ports: CorePorts & {
    readonly votes: VoteStore;
    /** @internal */
    readonly pendingWork?: PendingWork<WorkKind | 'votes'> | undefined;
  };
}
