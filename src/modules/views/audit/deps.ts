// What the checks and repairs of an audit receive, and what they report.
import type { Emitter } from '../../../core/emitter.js';
import type { CorePorts } from '../../../core/instance.js';
import type { TaskCommands } from '../../../core/tasks/commands.js';
import type { Finding } from './rules/invariants.js';
import type { AuditStore } from './store.js';

/** Compares workflow histories with their tasks. */
export interface WorkflowAudit {
  /** Each finding was seen twice. `suspended`: the ids of suspended tasks. */
  findings(run: string | undefined, suspended: ReadonlySet<string>): AsyncIterable<readonly Finding[]>;
  check(id: string): Promise<Finding | undefined>;
  /** Restores a lost task. Resolves to false if that is not possible. */
  recover(id: string): Promise<boolean>;
}

export interface AuditDeps extends Pick<CorePorts, 'tasks' | 'agents' | 'letters' | 'bus' | 'clock'> {
  readonly store: AuditStore;
  readonly workflows: WorkflowAudit;
  /** Scans a dead-letter queue, and requests republication of dead letters whose messages are missing. */
  readonly repairLetterQueue: (queue: string) => Promise<void>;
  readonly taskCommands: TaskCommands;
  readonly emitter: Emitter;
  readonly prefix: string;
}

/** A finding and whether it was repaired. */
export type AuditFinding = Finding & {
  /** The rule holds again. Only with `repair`. */
  readonly mended?: boolean;
};
