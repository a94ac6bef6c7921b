// Runs a task as a turn of a named thread, under that thread's lock.
//
// Invariant: a turn continues only while it is the latest of its thread.

import type { CheckpointMetadata, CheckpointTuple } from '@langchain/langgraph-checkpoint';
import { lockLookupOf } from '../../app/integrations.js';
import { exponentialMs } from '../../base/async/backoff.js';
import { InvalidInput, NotSupported } from '../../base/errors/errors.js';
import { NonRetryableError } from '../../base/errors/retry-errors.js';
import { digestOf } from '../../base/json/digest.js';
import { type Context, servicesOf, taskOf } from '../../core/adapter/index.js';
import { pathOf } from '../../core/queue/task/lineage.js';
import { questionsOf } from '../../core/tasks/approvals/questions.js';
import { isFinal } from '../../core/tasks/contract.js';
import { TURN_OVERTAKEN } from '../../core/tasks/replay/advice.js';
import { tenantPrefix } from './graphs/names.js';
import { MusterSaver } from './saver.js';

const MIN_POLL_MS = 100;
const MAX_POLL_MS = 30_000;

/** In the metadata of each checkpoint of a turn. */
export interface TurnMark {
  readonly task: string;
  /** The id of the thread's checkpoint from which the task has started. */
  readonly base: string | undefined;
}

export interface Turn {
  /** The name that the program gave to the thread. */
  readonly name: string;
  readonly storedName: string;
  readonly mark: TurnMark;
}

export const markOf = (found: CheckpointTuple | undefined): TurnMark | undefined =>
  (found?.metadata as CheckpointMetadata<{ muster_turn?: TurnMark }> | undefined)?.muster_turn;

/** What a turn needs from the saver of its attempt. */
interface TurnSaver {
  ownCheckpoint(): Promise<CheckpointTuple | undefined>;
  continueThread(turn: Turn): void;
}

/** Waits for the thread, and runs `work` with `saver` continuing it. A suspension or a failure releases the lock. */
export async function asTurn<T>(context: Context, saver: TurnSaver, name: unknown, work: () => Promise<T>): Promise<T> {
  if (typeof name !== 'string' || name === '')
    throw InvalidInput("The result of the option 'thread'", 'it must be the name of a thread, as a string');
  const { id, tenant, attempt, client } = context;
  const own = await saver.ownCheckpoint();
  // The task began before its capability had the option.
  if (own !== undefined && markOf(own) === undefined) return work();
  const threads = new MusterSaver(client, { perTenant: true });
  const storedName = tenant === undefined ? name : tenantPrefix(tenant) + name;
  const lock = `graph-thread:${digestOf([storedName])}`;
  // A turn that waits in ask() holds the lock.
  if (taskOf(context).message.parent !== undefined)
    for (const { task } of (await lockLookupOf(client).find(lock))?.holders ?? []) refuseAncestor(context, name, task);
  for (let polls = 0; ; polls++) {
    const ended = await context.lock(lock, async () => {
      const last = await threads.getTuple({ configurable: { thread_id: name } });
      if (own === undefined && (await isInProgress(context, name, markOf(last)?.task))) return undefined;
      const mark = markOf(own) ?? { task: id, base: last?.checkpoint.id };
      if (last !== undefined && last.checkpoint.id !== mark.base && markOf(last)?.task !== id) throw overtaken(name);
      saver.continueThread({ name, storedName, mark });
      return { result: await work() };
    });
    if (ended !== undefined) return ended.result;
    const waitMs = exponentialMs(MIN_POLL_MS, MAX_POLL_MS, attempt - 1 + polls);
    await context.sleep(`#graph turn:${attempt}/${polls}`, waitMs);
  }
}

/** Whether the turn of the task `owner` will continue. As in LangGraph, new input replaces one that waits for a person. */
async function isInProgress(context: Context, name: string, owner: string | undefined): Promise<boolean> {
  if (owner === undefined || owner === context.id) return false;
  const { tasks, clock } = servicesOf(context.client);
  const task = await tasks.find(owner);
  if (task === undefined || isFinal(task.status)) return false;
  refuseAncestor(context, name, owner);
  return (await questionsOf(tasks, task, clock.now())).length === 0;
}

function refuseAncestor(context: Context, name: string, owner: string | undefined): void {
  const { message } = taskOf(context);
  if (owner === undefined || !pathOf(message).includes(owner)) return;
  throw NotSupported(
    `Task '${owner}' is a turn of thread '${name}', so its subtask cannot be one too`,
    "Give the subtask's graph another thread",
  );
}

const overtaken = (name: string): Error =>
  new NonRetryableError(
    `A later turn has continued thread '${name}', so this one cannot. Next: submit the task again, and give all tasks of the thread the same orderKey.`,
    { code: 'GRAPH_CHANGED', cause: { code: TURN_OVERTAKEN, message: 'A later turn has continued' } },
  );
