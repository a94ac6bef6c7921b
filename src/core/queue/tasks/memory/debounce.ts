// Merges a debounced submission into the task that holds its key. The model of debounce.lua.
import type { Debounce, NewTask } from '../store-types.js';
import type { TaskModel } from './model.js';
import { isLastInOrder } from './order.js';

const PARAMETERS = '"parameters":';
const parametersAt = (body: Buffer): number => body.indexOf(PARAMETERS) + PARAMETERS.length;

const requesterOf = (request: string | undefined): string | undefined =>
  /^\{"queue":"([^":]*)/.exec(request ?? '')?.[1];

/** Returns false, and changes nothing, if the holder cannot run this input. */
export function mergeDebounced(
  model: TaskModel,
  holder: string,
  { body, reply }: NewTask,
  debounce: Debounce,
): boolean {
  const record = model.tasks.get(holder);
  const tail = record?.task.unique?.debounce?.tail;
  if (record === undefined || tail === undefined) return false;
  const { state, readyAt, deaths, submittedAt } = record;
  const waits = state === 'scheduled' || state === 'blocked' || state === 'limited';
  if (!waits || readyAt !== undefined || deaths > 0 || !isLastInOrder(model, record)) return false;
  // A limited task has finished its delay, and keeps its position at the limit.
  const delay = state === 'limited' ? 0 : debounce.ms;
  const notBefore = Math.min(model.now + delay, submittedAt + (debounce.maxWaitMs ?? Number.POSITIVE_INFINITY));
  if ((record.task.startBy ?? Number.POSITIVE_INFINITY) <= Math.max(notBefore, model.now)) return false;
  if ((record.task.deadlineAt ?? Number.POSITIVE_INFINITY) <= Math.max(notBefore, model.now)) return false;
  const [stored, latest] = [Buffer.from(record.task.body), Buffer.from(body)];
  const merged = Buffer.concat([
    stored.subarray(0, parametersAt(stored)),
    latest.subarray(parametersAt(latest), latest.length - debounce.tail),
    stored.subarray(stored.length - tail),
  ]);
  record.task = { ...record.task, body: merged.toString() };
  // The result of this input must not reach another login.
  if (requesterOf(record.task.reply) !== requesterOf(reply)) record.task = { ...record.task, reply: undefined };
  record.merged = (record.merged ?? 0) + 1;
  if (state === 'limited') return true;
  record.task = { ...record.task, notBefore };
  if (state === 'scheduled') model.timers.set(holder, notBefore);
  return true;
}
