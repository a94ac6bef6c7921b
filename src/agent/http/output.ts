// Stores the chunks and log lines of HTTP agents. The agent numbers its batches, so this process keeps no state. All
// chunks of an attempt form one segment.
import { redact, redactText } from '../../base/telemetry/redact.js';
import type { Instance } from '../../features/instance.js';
import { MAX_CHUNK_BYTES } from '../../features/output/contract.js';
import { OutputTooLarge } from '../../features/output/errors.js';
import type { LogLevel } from '../../features/output/logs/contract.js';
import { encodeLine, isAtLeast } from '../../features/output/logs/rules.js';
import { segmentId } from '../../features/output/segments.js';
import type { Author, Change, Channel, Items } from '../../features/output/store.js';
import { RECORD_BYTES } from '../../features/output/writer.js';
import { LeaseLost } from '../../features/tasks/errors.js';
import type { Grant } from '../../features/tasks/store-types.js';
import type { LockingAttempt } from './locks.js';

/** The batch of an attempt that discards the chunks of earlier attempts. The agent's batches follow it. */
const DISCARDING = 1;

export interface HttpOutput {
  /** Increases within the attempt, from 1. */
  readonly batch: number;
  readonly chunks: readonly unknown[];
  readonly logs: readonly {
    readonly level: LogLevel;
    readonly message: string;
    readonly fields?: object | undefined;
  }[];
}

/** Call before a claimed task is delivered. Its agent starts from the beginning, so unfinished chunks are void. */
export async function discardEarlierChunks({ ports }: Instance, { id, token, attempt }: Grant): Promise<void> {
  const [task, segments] = await Promise.all([ports.tasks.find(id), ports.output.segments(id)]);
  const own = segmentId(token, 1);
  const discard = segments.flatMap(({ segment, note }) => (note?.done || segment === own ? [] : segment));
  if (task === undefined || discard.length === 0) return;
  const author = { id, root: task.root ?? task.run, token, attempt };
  await ports.output.write({ ...author, channel: 'chunks', batch: DISCARDING, changes: [{ discard }] });
}

/** Rejects with LEASE_LOST, or with OUTPUT_TOO_LARGE, in which case nothing was stored. */
export async function writeOutput(
  { ports, config }: Instance,
  { task, token }: LockingAttempt,
  agent: string,
  { batch, chunks, logs }: HttpOutput,
): Promise<void> {
  const author: Author = { id: task.id, root: task.root ?? task.run, token, attempt: task.attempt };
  const maxBytes = config.MUSTER_STREAM_MAX_BYTES;
  const write = async (channel: Channel, changes: readonly Change[]): Promise<void> => {
    if (changes.length === 0) return;
    const written = await ports.output.write({ ...author, channel, batch: DISCARDING + batch, changes, maxBytes });
    if (written === 'stale') throw LeaseLost(task.id);
    if (written === 'full')
      throw OutputTooLarge(`The stream of task '${task.id}'`, maxBytes, 'Send less, or raise MUSTER_STREAM_MAX_BYTES');
  };
  const at = Math.floor(ports.clock.now());
  const lines = logs
    .filter(({ level }) => isAtLeast(level, config.MUSTER_TASK_LOG_LEVEL))
    .map(({ level, message, fields = {} }) => ({
      items: [encodeLine({ at, agent, level, message: redactText(message), fields: redact(fields) as object })],
    }));
  await write('chunks', recordsOf(chunks, author));
  await write('logs', lines);
}

function recordsOf(chunks: readonly unknown[], { id, token }: Author): Items[] {
  const records: string[][] = [];
  let bytes = RECORD_BYTES;
  for (const chunk of chunks) {
    const json = JSON.stringify(chunk);
    const size = Buffer.byteLength(json);
    if (size > MAX_CHUNK_BYTES) throw OutputTooLarge(`A chunk of task '${id}'`, MAX_CHUNK_BYTES, 'Send it in parts');
    if (bytes >= RECORD_BYTES) {
      records.push([]);
      bytes = 0;
    }
    records.at(-1)!.push(json);
    bytes += size;
  }
  return records.map((items) => ({ items, segment: segmentId(token, 1) }));
}
