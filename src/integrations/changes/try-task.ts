// Runs a copy of a stored task once, in a sandbox. Unlike a check, it withholds nothing: steps, effects and subtasks run.
import { NotSupported } from '../../base/errors/errors.js';
import { sleep, systemClock } from '../../base/time/clock.js';
import { list } from '../../base/wording.js';
import type { LogLine } from '../../core/data/output/logs/contract.js';
import { isFinal, TASK_STATES, type Task } from '../../core/tasks/contract.js';
import { type Code, Sandbox, type TaskCopy } from './sandbox.js';

const CONCURRENCY = 50;
const POLL_MS = 50;
/** A trial does not wait for a timer that is due later. */
const MAX_TIMER_MS = 60_000;
const UNFINISHED = TASK_STATES.filter((state) => !isFinal(state));

const isQueued = ({ status }: Task): boolean => status === 'ready' || status === 'dispatched';

export interface TriedTask {
  readonly id: string;
  readonly capability: string;
  /** 'waiting': the task waits for something that does not happen in a sandbox. */
  readonly status: 'completed' | 'skipped' | 'failed' | 'waiting';
  readonly result?: unknown;
  readonly error?: Task['error'];
  /** Why it was skipped, or what it waits for. */
  readonly why?: string | undefined;
  readonly warnings: readonly string[];
  readonly logs: readonly LogLine[];
}

export interface TryOptions {
  /** Gives every approval that the task or its descendants request. */
  readonly approves?: boolean | undefined;
  readonly signal?: AbortSignal;
}

/** `code.handlers` lists all that it offers. Rejects with NOT_SUPPORTED if that lacks the task's capability. */
export async function tryTask(code: Code, copy: TaskCopy, options: TryOptions): Promise<TriedTask> {
  const { id, message } = copy;
  const { handlers = [] } = code;
  if (!handlers.includes(message.capability))
    throw NotSupported(
      `The file does not offer '${message.capability}', the capability of task '${id}', but only ${list(handlers, 20)}`,
      'Specify the file that has its handler',
    );
  let tried!: TriedTask;
  await Sandbox.use(code, { concurrency: CONCURRENCY, runsSteps: true }, async (sandbox) => {
    await sandbox.submit({ ...copy, message: { ...message, retry: { max_attempts: 1 } } });
    const left = await untilQuiet(sandbox, id, options);
    tried = await reportOf(sandbox, id, left);
    // A handler that waits in memory would delay the stop of its agent.
    for (const task of left) await sandbox.client.cancel(task.id);
  });
  return tried;
}

/** Resolves to the unfinished tasks once none of them can continue. */
async function untilQuiet(sandbox: Sandbox, id: string, { approves, signal }: TryOptions): Promise<readonly Task[]> {
  const { client } = sandbox;
  const canContinue = async (task: Task): Promise<boolean> => {
    if (task.status === 'running') return true;
    // A rate limit defers even a task with one attempt.
    if (task.id === id && task.status === 'retrying') return false;
    if (approves && task.waiting_for.some((target) => target.startsWith('#approval'))) {
      const key = task.waiting_for.find((target) => target.startsWith('#approval:'))?.slice('#approval:'.length);
      await client.approve(task.id, key === undefined ? {} : { key });
      return true;
    }
    if (!isQueued(task)) return Date.parse(task.due_at ?? '') - systemClock.now() < MAX_TIMER_MS;
    const { reason } = await sandbox.why(task.id);
    return reason !== 'no_agent_offers' && reason !== 'assigned_agent_unknown';
  };
  // A list is read in several calls, so it can miss a change. Two equal lists in a row cannot.
  for (let previous: string | undefined; ; await sleep(systemClock, POLL_MS)) {
    signal?.throwIfAborted();
    const tasks = await client.tasks({ states: UNFINISHED, limit: 10_000 });
    const isQuiet = !(await Promise.all(tasks.map(canContinue))).includes(true);
    const state = isQuiet ? JSON.stringify(tasks.map((task) => [task.id, task.status, task.attempt])) : undefined;
    if (isQuiet && state === previous) return tasks;
    previous = state;
  }
}

async function reportOf(sandbox: Sandbox, id: string, left: readonly Task[]): Promise<TriedTask> {
  const { client } = sandbox;
  const task = (await client.task(id))!;
  const { capability, status, error, warnings = [] } = task;
  const common = { id, capability, warnings, logs: await Array.fromAsync(client.logs(id)) };
  if (status === 'completed') return { ...common, status, result: await client.result(id) };
  if (task.reason === 'skipped') return { ...common, status: 'skipped', why: error?.message };
  if (isFinal(status) || status === 'retrying') return { ...common, status: 'failed', error };
  const untaken = left.find(isQueued);
  const why = untaken
    ? `It waits for a task of '${untaken.capability}', which no agent of the trial can take`
    : (await sandbox.why(id)).plain;
  return { ...common, status: 'waiting', why };
}
