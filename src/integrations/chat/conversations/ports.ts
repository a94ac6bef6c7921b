// What chats need from their process.
import type { Clock } from '../../../base/time/clock.js';
import type { Histories } from '../../../core/adapter/history.js';
import type { OutputSource } from '../../../core/data/output/reader.js';
import type { Emitter } from '../../../core/emitter.js';
import type { TaskLookup } from '../../../core/queue/task/lookup.js';
import type { Untrusted } from '../../../core/queue/task/untrusted/contract.js';
import type { AgentRecord } from '../../../core/registry/contract.js';
import type { SingleTaskSpec } from '../../../core/tasks/contract.js';
import type { EffectStore } from '../../../core/tasks/effects/store.js';
import type { TaskListing } from '../../../core/tasks/queries/store.js';
import type { ConversationStore } from './store.js';

export interface ChatDeps {
  readonly conversations: ConversationStore;
  readonly tasks: TaskLookup & TaskListing & EffectStore;
  readonly agents: { all(): Promise<readonly AgentRecord[]> };
  readonly histories: Histories;
  readonly output: OutputSource;
  readonly clock: Clock;
  readonly emitter: Emitter;
  /** Aborts when the client or agent closes. */
  readonly ending: AbortSignal;
  /** Whether this is the private world of a check or rehearsal. */
  readonly isTrial: boolean;
  identity(): string;
  submit(spec: SingleTaskSpec, options: { readonly id: string; readonly untrusted: Untrusted }): Promise<unknown>;
  /** Rejects with INVALID_INPUT if the tasks of this tenant would be refused. */
  requireTenant(tenant: string): Promise<void>;
  cancelTree(task: string, by: string): Promise<unknown>;
  /** Restores a task that Redis has lost from PostgreSQL. Resolves to whether it could. */
  recover(task: string): Promise<boolean>;
}
