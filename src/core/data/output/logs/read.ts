// Reads the log lines of a task or tree.
import { partitionOf } from '../../../../base/partitions.js';
import { isoTime, sleep } from '../../../../base/time/clock.js';
import { validate } from '../../../../base/validation/validate.js';
import type { CoreStores } from '../../../stores.js';
import type { EndEntry } from '../contract.js';
import { type OutputItem, type OutputSource, type ReadOptions, readOutput } from '../reader.js';
import { toCursor } from '../rules.js';
import { type LogLine, type LogOptions, logLevel } from './contract.js';
import { isAtLeast, type StoredLine } from './rules.js';

/** A task is cancelled before its agent learns of it, so its last lines arrive this much later. */
const AFTER_CANCEL_MS = 500;
/** How many lines explain a failure. */
const LAST_LINES = 10;

type ReadLogOptions = LogOptions & Pick<ReadOptions, 'onRead'>;

/** Yields lines, and then the end if the task or tree has ended. Rejects like readOutput(). */
export async function* readLogEntries(
  instance: OutputSource,
  id: string,
  { level, follow = false, ...options }: ReadLogOptions,
): AsyncGenerator<LogLine | EndEntry, void> {
  const least = validate(logLevel.default('debug'), level, 'The level');
  /** By task: the count of dropped lines, if the line that carried it was below the level. */
  const unreported = new Map<string, number>();
  for await (const page of readOutput(instance, 'logs', id, { ...options, follow })) {
    await options.onRead?.(page.map(({ task }) => task));
    for (const entry of page) {
      options.signal?.throwIfAborted();
      if (entry.type === 'item') {
        const line = lineOf({ ...entry, dropped: entry.dropped ?? unreported.get(entry.task) });
        unreported.delete(line.task);
        if (isAtLeast(line.level, least)) yield line;
        else if (line.dropped !== undefined) unreported.set(line.task, line.dropped);
      } else if (entry.type === 'end' && follow && entry.state === 'cancelled') {
        await sleep(instance.ports.clock, AFTER_CANCEL_MS);
        yield* readLogEntries(instance, id, { ...options, level, after: entry.cursor });
      } else if (entry.type === 'end') yield entry;
    }
  }
}

export async function* readLogs(
  instance: OutputSource,
  id: string,
  options: ReadLogOptions,
): AsyncGenerator<LogLine, void> {
  for await (const entry of readLogEntries(instance, id, options)) if (entry.type === 'line') yield entry;
}

/** The last lines of a task that is dead or waits for a retry. Empty for any other task, and if there are none. */
export async function logsOfFailure(
  { tasks, output }: Pick<CoreStores, 'tasks' | 'output'>,
  id: string | undefined,
): Promise<{ logs?: LogLine[] }> {
  const [task] = id === undefined ? [] : await tasks.findTreeTasks([id]);
  if (task?.status !== 'dead' && task?.status !== 'retrying') return {};
  const partition = partitionOf(task.id);
  const query = { channel: 'logs', id: task.id, partition, since: task.submittedAt } as const;
  let logs: LogLine[] = [];
  for (let after = 0, more = true; more;) {
    const page = await output.read({ ...query, after });
    if (page === 'unknown' || 'goneUntil' in page) break;
    for (const record of page.records) {
      if (!('items' in record)) continue;
      const cursor = toCursor([...Array<number>(partition).fill(0), record.last]);
      logs.push(lineOf({ ...record, cursor, data: record.items[0] }));
    }
    logs = logs.slice(-LAST_LINES);
    ({ next: after, more } = page);
  }
  return logs.length === 0 ? {} : { logs };
}

type Item = Pick<OutputItem, 'cursor' | 'task' | 'data' | 'attempt'> & Partial<Pick<OutputItem, 'step' | 'dropped'>>;

function lineOf({ cursor, task, data, attempt, step, dropped }: Item): LogLine {
  const { at, ...stored } = data as StoredLine;
  return {
    type: 'line',
    cursor,
    task,
    at: isoTime(at),
    ...stored,
    attempt,
    ...(step !== undefined && { step }),
    ...(dropped !== undefined && { dropped }),
  };
}
