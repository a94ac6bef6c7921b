// Stores the chunks and log lines of HTTP agents. The agent numbers its batches, so this process keeps no state. The
// chunks of each run of a step form one segment, as do those of each passage. All others of the attempt form another.

import type { Instance } from '../../app/instance.js';
import { redact, redactText } from '../../base/telemetry/redact.js';
import { MAX_CHUNK_BYTES } from '../../core/data/output/contract.js';
import { DISCARDING_BATCH } from '../../core/data/output/discard.js';
import { OutputTooLarge } from '../../core/data/output/errors.js';
import type { LogLevel } from '../../core/data/output/logs/contract.js';
import { encodeLine, isAtLeast } from '../../core/data/output/logs/rules.js';
import { segmentId } from '../../core/data/output/segments.js';
import type { Author, Change, Channel, Items, Segment } from '../../core/data/output/store.js';
import { RECORD_BYTES } from '../../core/data/output/writer.js';
import { LeaseLost } from '../../core/queue/task/errors.js';
import type { LockingAttempt } from './locks.js';

/** The run of a step, of once() or of a graph's node that has emitted the chunks. `run` numbers such runs within the attempt. */
interface HttpStepRun {
  readonly kind: 'step' | 'once' | 'node';
  readonly name: string;
  readonly id?: string | undefined;
  readonly run: number;
  readonly state: 'running' | 'done' | 'failed';
}

/** Consecutive chunks of code outside steps. `count` and `crc` let a later attempt recognize that it repeats them. */
interface HttpPassage {
  readonly run: number;
  readonly count: number;
  readonly crc: number;
  readonly keep: boolean;
}

export interface HttpOutput {
  /** Increases within the attempt, from 1. */
  readonly batch: number;
  readonly chunks: readonly unknown[];
  readonly step?: HttpStepRun | undefined;
  readonly passage?: HttpPassage | undefined;
  readonly discard?: readonly string[] | undefined;
  readonly logs: readonly {
    readonly level: LogLevel;
    readonly message: string;
    readonly fields?: object | undefined;
  }[];
}

/** Rejects with LEASE_LOST, or with OUTPUT_TOO_LARGE, in which case nothing was stored. */
export async function writeOutput(
  { ports, config }: Instance,
  { task, token }: LockingAttempt,
  agent: string,
  { batch, chunks, step, passage, discard = [], logs }: HttpOutput,
): Promise<void> {
  const author: Author = { id: task.id, token, attempt: task.attempt };
  const maxBytes = config.MUSTER_STREAM_MAX_BYTES;
  const write = async (channel: Channel, changes: readonly Change[]): Promise<void> => {
    if (changes.length === 0) return;
    const written = await ports.output.write({
      ...author,
      channel,
      batch: DISCARDING_BATCH + batch,
      changes,
      maxBytes,
    });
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
  const records = recordsOf(chunks, author);
  const stored = step !== undefined || discard.length > 0 ? await ports.output.segments(task.id) : [];
  const known = stored.map(({ segment }) => segment).filter((segment) => discard.includes(segment));
  const outside = passage ? ofPassage(records, passage, author, task.capability) : records;
  const added = step ? ofStep(records, step, author, stored) : outside;
  await write('chunks', known.length > 0 ? [{ discard: known }, ...added] : added);
  await write('logs', lines);
}

/** A run replaces the earlier runs of its step. Later attempts keep its chunks once it is done. */
function ofStep(records: readonly Items[], run: HttpStepRun, { token }: Author, stored: readonly Segment[]): Change[] {
  const [scope, segment] = [`${run.kind} ${run.id ?? run.name}`, segmentId(token, 1 + run.run)];
  const isVoid = (each: Segment): boolean =>
    each.note?.scope === scope
      ? run.state === 'failed' || each.segment !== segment
      : run.state === 'failed' && run.id !== undefined && each.note?.scope?.startsWith(`${scope}/`) === true;
  const discard = stored.filter(isVoid).map((each) => each.segment);
  const own = run.state === 'failed' ? [] : records.length > 0 ? records : [{ items: [] }];
  const note = { scope, ...(run.state === 'done' && { done: true as const }) };
  return [{ discard }, ...own.map(({ items }) => ({ items, segment, step: run.name, note }))];
}

/** The id of the node's run to which the chunks of a scope belong. */
export const nodeOfScope = (scope = ''): string | undefined => /^node ([^/]+)/.exec(scope)?.[1];

function ofPassage(records: readonly Items[], passage: HttpPassage, { token }: Author, capability: string): Items[] {
  const { run, count, crc, keep } = passage;
  const note = { capability, count, crc, ...(keep && { done: true as const }) };
  const own = records.length > 0 ? records : [{ items: [] }];
  return own.map(({ items }) => ({ items, segment: segmentId(token, 1 + run), note }));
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
