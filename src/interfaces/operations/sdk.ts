// client.backlog, client.deadLetters, client.queues and client.erase(). They perform the operations behind the CLI and
// the HTTP API, and so share their validation and their journal entries. Schedules and tenants share the entries.
import type { z } from 'zod';
import type { Page } from '../../base/paging.js';
import { plainTimes } from '../../base/time/temporal.js';
import { checkFilter, checkOptions } from '../../base/validation/options.js';
import { validate } from '../../base/validation/validate.js';
import type { ChangeAction } from '../../core/journal/changes.js';
import { requireTrusted } from '../../core/policies/untrusted/operator-actions.js';
import type { DeadLetter } from '../../core/queue/dead-letters/contract.js';
import { type LabelFilter, labelFilter, listOptions, type TaskListOptions } from '../../core/tasks/views/list.js';
import type { RepairReport } from '../../modules/backlog/contract.js';
import type { replayed } from '../../modules/dead-letters/contract.js';
import type { selection } from '../../modules/dead-letters/selection.js';
import type { WorkErasure } from '../../modules/storage/erasure/contract.js';
import { cancelTasks, moveTasks, runTasksNow } from './backlog.js';
import { discardDeadLetters, replayDeadLetters } from './dead-letter-changes.js';
import { listDeadLetters } from './dead-letters.js';
import { type BaseCaller, checked, type OperationFor, perform } from './definition.js';
import { eraseTrees } from './erase.js';
import { journaled } from './journaled.js';
import { pauseQueue, resumeQueue } from './queues.js';
import { scheduleChange } from './schedules.js';
import { tenantChange } from './tenants.js';

type CallingClient = BaseCaller['client'];

/** The tasks of a repair. A task must match all fields. */
export interface BacklogFilter extends Omit<TaskListOptions, 'limit'> {
  /** The agent that runs the task, or ran it last. */
  readonly agent?: string;
  /** A substring of the id, the capability, a label's value or the error. */
  readonly text?: string;
  /** Selects every task. Required if there is no other filter. */
  readonly all?: true;
}

/** The options of a repair. */
export interface BacklogOptions {
  /** Reports what would happen, and changes nothing. */
  readonly dryRun?: boolean;
  /** The maximum number of tasks to change. */
  readonly limit?: number;
  /** The reason, for the journal. */
  readonly reason?: string;
  /** Stops the repair, which then resolves to what it has done. */
  readonly signal?: AbortSignal;
  /** Called after each batch of tasks. */
  readonly onProgress?: (done: number, of: number) => void;
}

/** Selects dead letters. `since` and `until` are ISO 8601 times. */
export type DeadLetterFilter = Omit<z.input<typeof selection>, 'label'> & {
  /** The labels that the work must have. null matches any value. */
  readonly labels?: LabelFilter;
};
/** What a replay of dead letters has done. */
export type DeadLetterReplay = z.output<typeof replayed>;

/** The options of a replay. */
export interface DeadLetterReplayOptions {
  /** The maximum number of dead letters, oldest first. */
  readonly limit?: number;
  /** The maximum number per second. */
  readonly rate?: number;
  /** Replays this many first, and continues only if all of them complete. */
  readonly canary?: number;
  /** Redirects the tasks. */
  readonly to?: { readonly capability?: string; readonly agent?: string };
  /** Also replays inputs that do not match the schema. The value is the reason. */
  readonly force?: string;
  /** Stops the replay after the current dead letter. */
  readonly signal?: AbortSignal;
}

function call<In, Out>(
  client: CallingClient,
  operation: OperationFor<BaseCaller, In, Out>,
  given: object,
  more?: Partial<BaseCaller>,
): Promise<Out> {
  return perform(operation, { client, actor: client.identity, ...more }, checked(operation, { ...given }, 'The call'));
}

/** See PerformChange. */
export function performChange<T>(
  client: CallingClient,
  action: ChangeAction,
  object: string,
  change: () => Promise<T>,
  hadEffect = (done: T): boolean => done !== false,
): Promise<T> {
  const described = action.startsWith('tenant.') ? tenantChange(action, object) : scheduleChange(action, object);
  const isOmitted = (done: unknown): boolean => !hadEffect(done as T);
  return journaled(client.instance, { actor: client.identity, ...described, isOmitted }, change);
}

/** The id of a task, run or workflow at the top of its tree, or the labels of trees. */
export type EraseTarget = string | { readonly id: string } | { readonly labels: Readonly<Record<string, string>> };

/** The options of an erasure. */
export interface EraseOptions {
  /** Reports what would be erased, and changes nothing. */
  readonly dryRun?: boolean;
}

export async function erase(client: CallingClient, target: EraseTarget, options: EraseOptions): Promise<WorkErasure> {
  requireTrusted(client.callerContext.mark, 'erase');
  checkOptions('erase', options, { dryRun: true });
  // A task or a run has both an id and labels, and stands only for itself.
  const { id, labels } = typeof target === 'string' ? { id: target } : Object(target);
  return call(client, eraseTrees, { ...(id === undefined ? { labels } : { id }), dry_run: options.dryRun });
}

/** Repairs of all tasks that match a filter, as `client.backlog`. See docs/operations/repairs.md. */
export class Backlog {
  readonly #client: CallingClient;

  /** Use client.backlog. */
  constructor(client: CallingClient) {
    this.#client = client;
  }

  /** Cancels unfinished tasks, except compensation. */
  async cancel(filter: BacklogFilter, options?: BacklogOptions): Promise<RepairReport> {
    return this.#repair(cancelTasks, filter, options);
  }

  /** Moves tasks that have not started to the capability `to`. They keep their ids. */
  async move(filter: BacklogFilter, to: string, options?: BacklogOptions): Promise<RepairReport> {
    return this.#repair(moveTasks, filter, options, { to });
  }

  /** Ends the delay of scheduled and retrying tasks. */
  async runNow(filter: BacklogFilter, options?: BacklogOptions): Promise<RepairReport> {
    return this.#repair(runTasksNow, filter, options);
  }

  #repair<In>(
    operation: OperationFor<BaseCaller, In, RepairReport>,
    filter: BacklogFilter = {},
    options: BacklogOptions = {},
    target = {},
  ) {
    checkOptions('the repair', options, { dryRun: true, limit: true, reason: true, signal: true, onProgress: true });
    const { dryRun: dry_run, signal, onProgress, ...rest } = options;
    return call(
      this.#client,
      operation,
      { select: toSelection(filter), dry_run, ...rest, ...target },
      { signal, onProgress },
    );
  }
}

function withTypedLabels<Filter extends { readonly labels?: LabelFilter | undefined }>({ labels, ...rest }: Filter) {
  const typed = Object.entries(validate(labelFilter.optional(), labels, 'A label') ?? {});
  const label = typed.map(([name, value]) => (value === null ? name : `${name}=${value}`));
  return { ...rest, ...(labels !== undefined && { label }) };
}

/** Keeps unknown fields, so that the operation rejects a misspelled filter. */
function toSelection(given: BacklogFilter): object {
  const filter = plainTimes(given);
  checkFilter('the repair', filter);
  validate(listOptions, filter, 'The filter');
  const { states, assignedTo, since, until, ...rest } = withTypedLabels(filter);
  return {
    state: states,
    assigned_to: assignedTo,
    since: since?.toISOString(),
    until: until?.toISOString(),
    ...rest,
  };
}

/** Failed tasks and rejected messages, as `client.deadLetters`. See docs/guides/dead-letters.md. */
export class DeadLetterQueue {
  readonly #client: CallingClient;

  /** Use client.deadLetters. */
  constructor(client: CallingClient) {
    this.#client = client;
  }

  /** Lists up to `limit` (default 50) dead letters, newest first. Pass `next` as `cursor` for the next page. */
  async list(
    filter: Omit<DeadLetterFilter, 'ids' | 'all'> & { limit?: number; cursor?: string } = {},
  ): Promise<Page<DeadLetter>> {
    checkFilter('deadLetters.list', filter);
    const page = await call(this.#client, listDeadLetters, {
      ...withTypedLabels(filter),
      unreadable: filter.unreadable?.toString(),
    });
    await this.#client.callerContext.readTasks(page.items.flatMap(({ task }) => task ?? []));
    return page;
  }

  /** Runs the tasks again under their ids. Safe to repeat: nothing is replayed twice. */
  async replay(filter: DeadLetterFilter, options: DeadLetterReplayOptions = {}): Promise<DeadLetterReplay> {
    checkFilter('deadLetters.replay', filter);
    const { signal, ...rest } = options;
    const report = await call(
      this.#client,
      replayDeadLetters,
      { ...rest, select: withTypedLabels(filter) },
      { signal },
    );
    return { ...report, refused: [...report.refused] };
  }

  /** Deletes dead letters permanently. `coming` counts the dead tasks that no manager has indexed yet. */
  async discard(
    filter: DeadLetterFilter,
    options: { reason: string; limit?: number },
  ): Promise<{ discarded: readonly string[]; coming: number }> {
    checkFilter('deadLetters.discard', filter);
    return call(this.#client, discardDeadLetters, { ...options, select: withTypedLabels(filter) });
  }
}

/** The queues of capabilities, as `client.queues`. */
export class Queues {
  readonly #client: CallingClient;

  /** Use client.queues. */
  constructor(client: CallingClient) {
    this.#client = client;
  }

  /** Agents finish the running tasks of the capability, and start no others until resume(). */
  async pause(capability: string, options: { reason?: string } = {}): Promise<void> {
    await call(this.#client, pauseQueue, { ...options, capability });
  }

  /** Ends a pause. */
  async resume(capability: string): Promise<void> {
    await call(this.#client, resumeQueue, { capability });
  }
}
