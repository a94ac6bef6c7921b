// A task on its way to a handler: as its message describes it, and once it is claimed.

import type { TaskMessage } from '../../tasks/contract.js';
import type { ReplyRequest } from '../replies/request.js';
import type { Stated } from '../submit/prepare.js';
import type { NewTask } from '../submit/store.js';
import type { Grant } from '../task/store-types.js';
import type { ClaimRequest } from './store.js';

/** A task, and the right to run one attempt of it. */
export interface ClaimedTask {
  readonly grant: Grant;
  readonly message: TaskMessage;
  readonly traceparent: string;
  /** The run that directly or indirectly submitted this task, and the number of submissions in between. */
  readonly root: string;
  readonly hops: number;
  /** An earlier request with the claimer's nonce was granted this attempt. */
  readonly isRepeat?: boolean;
}

/** A task as described by its message, plus the message properties that the claim needs. */
export interface TaskToClaim
  extends Omit<ClaimedTask, 'grant' | 'isRepeat'>,
    Required<Pick<ClaimRequest, 'id' | 'redelivered' | 'attempt' | 'copy' | 'deaths'>> {
  /** For a CloudEvent: the fallback id, used if an event from another source already has the first id. */
  readonly otherId: string | undefined;
  readonly stated: Stated;
  /** The message names no trace, so each reader has made up its own `traceparent`. The stored one counts. */
  readonly isUntraced?: boolean;
  /** Set for a published task until it is known to be stored. */
  readonly fingerprint: string | undefined;
  /** When its published message expires, in epoch ms. */
  readonly expiresAt: number | undefined;
  /** Set if its publisher asks for the outcome. */
  readonly reply?: ReplyRequest | undefined;
  readonly waitlisted?: NewTask['waitlisted'];
}
