// What `muster workflow check`, `workflow rehearse` and `task try` send to their child process, and what they receive.
import type { ErrorTraits } from '../../../../base/errors/muster-error.js';
import type { Amounts } from '../../../../core/policies/budgets/contract.js';
import type {
  CheckedWorkflow,
  CheckReport,
  RehearsalOptions,
  RehearsalReport,
} from '../../../../integrations/changes/contract.js';
import type { TaskCopy } from '../../../../integrations/changes/sandbox.js';
import type { TriedTask, TryOptions } from '../../../../integrations/changes/try-task.js';
import type { Options } from '../../program/command.js';

/** Files are absolute paths. `options`: those of the command, which select the records. */
export interface CheckJob {
  readonly kind: 'check';
  readonly file: string;
  readonly options: Options;
}

export interface RehearseJob extends Pick<RehearsalOptions<string>, 'budget' | 'baseline' | 'ignore' | 'concurrency'> {
  readonly kind: 'rehearse';
  readonly file: string;
  readonly options: Options;
  readonly score: string | undefined;
  readonly last: number;
}

export interface TryJob extends TryOptions {
  readonly kind: 'try';
  readonly file: string;
  readonly copy: TaskCopy;
}

export type Job = CheckJob | RehearseJob | TryJob;

export interface JobResults {
  readonly check: { readonly progress: CheckedWorkflow; readonly report: CheckReport };
  /** `progress`: what has been spent when a case ends. */
  readonly rehearse: { readonly progress: Amounts; readonly report: RehearsalReport };
  readonly try: { readonly progress: never; readonly report: TriedTask };
}

/** A pipe with one JSON message per line. Writes to it block, so a slow reader does not make messages accumulate. */
export const MESSAGES_FD = 3;

export type JobMessage<Kind extends Job['kind'] = Job['kind']> =
  /** Without `file`: loading has ended. */
  | { readonly kind: 'loading'; readonly file?: string }
  | { readonly kind: 'progress'; readonly progress: JobResults[Kind]['progress'] }
  | { readonly kind: 'report'; readonly report: JobResults[Kind]['report'] }
  | {
      readonly kind: 'failed';
      readonly error: ErrorTraits & {
        readonly code: string;
        readonly message: string;
        readonly details: Readonly<Record<string, unknown>>;
      };
    };
