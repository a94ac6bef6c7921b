// The kernel stores, delivers and ends tasks. Whatever may refuse a task or make it wait is a policy, such as limits or
// budgets. The kernel names no policy: each attaches to it where a task is accepted, starts and finishes.
//
// Most of that happens inside the scripts, through the policy's file of hooks (docs/internals/adr/0035). This
// interface has the rest. The kernel receives the policies as an argument, and runs them in their order.

import type { RetryPolicy } from '../../base/async/retry.js';
import { InvalidInput } from '../../base/errors/errors.js';
import type { RetryAdvice } from '../../base/errors/retry-advice.js';
import type { Emitter } from '../emitter.js';
import type { CoreStores } from '../stores.js';
import type { SingleTaskSpec, TaskMessage } from '../tasks/contract.js';
import type { Placed, SubmitRequest } from './submit/request.js';
import type { NewTask, Refused } from './submit/store.js';
import type { Entrance } from './submit/watermark.js';
import type { TaskBackup } from './task/backup.js';

export interface Policy {
  /** Identifies its refusals. */
  readonly name: string;

  // Accept
  /** Reads what `prepare` needs, unless it has a recent copy. Must not reject. */
  load?(): Promise<void> | undefined;
  /** Throws if a submission is invalid. */
  check?(request: SubmitRequest): void;
  /** How a tenant's task would reach something that all tenants share, or undefined if it does not. */
  sharedUse?(spec: SingleTaskSpec, tenant: string): string | undefined;
  /** Copies its options from the message to the new task. It may also normalize them in the message. */
  prepare?(task: Draft, message: TaskMessage, spec: Readonly<Record<string, unknown>>): void;
  /** What two debounced submissions must have in common in order to merge. */
  needs?(message: TaskMessage): Readonly<Record<string, unknown>>;
  /** Its fields of the stored record, with their values. */
  fields?(task: NewTask): readonly (string | number)[];
  /** Acts just before the tasks are stored. Resolves to an error to refuse them, unless they are stored already. */
  provision?(stores: CoreStores, submission: Provision): Promise<Error | undefined> | undefined;
  /** As the hook `descendants`, for a root that the script of the submission cannot reach. */
  addDescendants?(stores: CoreStores, root: string, count: number, max: number): Promise<boolean>;
  /** The error for a reply of its hook `refusal`. Default: INVALID_INPUT, with the details as its text. */
  refusalError?(details: Refused['details']): Error;
  /** Whether it keeps a published task that was refused for lack of room, so that this message may be dropped. */
  keepsRefused?(stores: CoreStores, published: RefusedMessage): Promise<boolean>;

  // Finish
  /** An attempt has met a provider's rate limit, and is about to be settled. Must not reject. */
  rateLimited?(stores: CoreStores, emitter: Emitter, attempt: RateLimited): Promise<void>;
}

export type Policies = readonly Policy[];

export type Draft = { -readonly [Field in keyof NewTask]: NewTask[Field] };

export interface Provision extends Placed {
  readonly request: SubmitRequest;
  readonly records: readonly NewTask[];
  readonly entrance: Entrance;
  readonly backup: TaskBackup | undefined;
}

export interface RefusedMessage {
  readonly id: string;
  readonly message: TaskMessage;
  readonly fingerprint: string | undefined;
  readonly reply?: object | undefined;
}

export interface RateLimited {
  readonly advice: RetryAdvice;
  readonly retry: RetryPolicy | undefined;
  /** What the attempt may pause. undefined: anything. */
  readonly pausable: readonly string[] | undefined;
}

export function refusalError({ policy, details }: Refused, policies: Policies): Error {
  const refusing = policies.find(({ name }) => name === policy);
  return refusing?.refusalError?.(details) ?? InvalidInput('The task', details.join(' '));
}
