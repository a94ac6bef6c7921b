// The history of a run as JSON lines. Each process appends to its own file, one whole line per write, so that a kill
// tears no line.
import { appendFileSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { EventRecord } from '../../src/app/catalog.js';
import type { Task } from '../../src/core/tasks/contract.js';
import type { FaultKind } from './plan.js';
import type { Use } from './register.js';

/** The client's view. 'info': the outcome is unknown. The client chooses task ids, so it knows them in advance. */
export interface ClientLine {
  readonly what: 'client';
  readonly at: number;
  readonly step: 'invoke' | 'ok' | 'fail' | 'info';
  readonly operation: number;
  readonly tasks: readonly PlannedTask[];
  readonly code?: string;
}

export interface PlannedTask {
  readonly id: string;
  readonly after: readonly string[];
  readonly maxAttempts: number;
}

/** A handler started or ended. The agent's process writes this before anything else. */
export interface HandlerLine {
  readonly what: 'handler';
  readonly at: number;
  readonly step: 'begin' | 'end';
  readonly task: string;
  readonly attempt: number;
  readonly token: number;
  readonly pid: number;
}

export interface EventLine {
  readonly what: 'event';
  readonly record: EventRecord;
}

/** An operator requested a replay of these dead letters. The outcome for each is unknown. */
export interface RedriveLine {
  readonly what: 'redrive';
  readonly at: number;
  readonly letters: readonly { readonly letter: string; readonly task: string }[];
}

/** Redis lost the writes since a given time. Work that was acknowledged in that interval may be repeated. */
export interface RewindLine {
  readonly what: 'rewind';
  /** The start of the interval. */
  readonly from: number;
  readonly at: number;
}

/** A handler requests a lock, has held it, or was rejected. */
export interface LockLine {
  readonly what: 'lock';
  readonly at: number;
  readonly step: 'asks' | 'over';
  readonly lock: string;
  readonly task: string;
  readonly pid: number;
  /** Within its process. */
  readonly number: number;
}

/** A holder accessed the resource that its lock protects. */
export interface RegisterLine extends Use {
  readonly what: 'register';
  readonly at: number;
  /** Increasing, from 1. */
  readonly number: number;
  readonly isAccepted: boolean;
}

/** A fault injected into the fleet or its servers, with its start and end. */
export interface FaultLine {
  readonly what: 'fault';
  readonly kind: FaultKind;
  readonly at: number;
  readonly until: number;
  /** Of a member. */
  readonly pid?: number;
  readonly instance?: string;
}

/** The store at the end. */
export interface StoredLine {
  readonly what: 'stored';
  readonly task: Pick<Task, 'id' | 'status' | 'attempt' | 'failed_attempts' | 'lost_attempts' | 'max_attempts'>;
}

/** Residue at the end: keys, messages and audit findings. */
export interface ResidueLine {
  readonly what: 'residue';
  readonly where: string;
  readonly count: number;
}

export type HistoryLine =
  | ClientLine
  | HandlerLine
  | EventLine
  | RedriveLine
  | RewindLine
  | LockLine
  | RegisterLine
  | FaultLine
  | StoredLine
  | ResidueLine;

/** Appends to the history of this process, if one is kept. */
export function remember(line: HistoryLine, directory = process.env.MUSTER_TEST_HISTORY): void {
  if (directory === undefined || directory === '') return;
  appendFileSync(join(directory, `${process.pid}.jsonl`), `${JSON.stringify(line)}\n`);
}

/** All lines of all processes, in order within each process. A torn last line of a killed process is omitted. */
export function* recall(directory: string): Generator<HistoryLine> {
  for (const file of readdirSync(directory)) {
    if (!file.endsWith('.jsonl')) continue;
    const text = readFileSync(join(directory, file), 'utf8');
    for (const line of text.slice(0, text.lastIndexOf('\n') + 1).split('\n')) {
      if (line !== '') yield JSON.parse(line) as HistoryLine;
    }
  }
}
