// The options and reports of a check and of a rehearsal. The reports are what `--json` prints.

import type { StepKind } from '../../core/adapter/history.js';
import type { Context } from '../../core/adapter/index.js';
import type { Amounts } from '../../core/policies/budgets/contract.js';

/**
 *   behind       a new step would run before steps that have already run; a strict workflow would be held instead
 *   unreached    the code no longer reaches a recorded step
 *   approval     an approval asks something else, so it would be requested again
 *   kind         a recorded name belongs to another kind of step, so the workflow would fail
 *   prompt       a model call no longer fits its record, so the workflow would be deferred
 *   version      the code lacks the version that started the workflow
 *   error        the code throws, or stops responding, before it has followed the history
 *   unreadable   the history could not be read, so it was not checked
 *   stranded     no agent would offer the capability
 *   input        the code rejects the input of a task that has not started, or of a schedule
 *   price        a model has no price, and a budget needs one
 *
 * These kinds only say what could not be checked. So do `stranded` and `price`, where the check cannot be certain.
 *
 *   reused       a recorded answer would be kept, although its prompt has changed
 *   result       a recorded result may lack what the code expects
 *   nested       a step that would run again has steps inside it
 *   unrecorded   a task or schedule has no history of a workflow
 */
export type FindingKind =
  | 'behind'
  | 'unreached'
  | 'approval'
  | 'kind'
  | 'prompt'
  | 'version'
  | 'error'
  | 'unreadable'
  | 'stranded'
  | 'input'
  | 'price'
  | 'reused'
  | 'result'
  | 'nested'
  | 'unrecorded';

export interface Finding {
  readonly kind: FindingKind;
  /** As the history names it. */
  readonly step?: string;
  /** What a deployment would do, in one sentence. */
  readonly message: string;
}

export interface CheckedWorkflow {
  /** The id of the workflow. */
  readonly id: string;
  /** The name of its code. */
  readonly type: string;
  /** Why the code does not fit this workflow. */
  readonly findings: readonly Finding[];
  /** What could not be checked. The code fits if both lists are empty. */
  readonly gaps: readonly Finding[];
  /** The steps that would start before any open wait has ended, in order. */
  readonly starts: readonly string[];
}

/** The findings of one type and kind whose steps differ only in their numbers. */
export interface FindingGroup extends Finding {
  readonly type: string;
  /** Set if the group counts tasks without a history, or schedules, instead of workflows. */
  readonly of?: 'task' | 'schedule';
  /** What to do about it. */
  readonly next: string;
  /** How many workflows have such a finding. */
  readonly workflows: number;
  /** The ids of up to five of them. */
  readonly examples: readonly string[];
  /** Up to five of the steps, and how many such findings there are in all. */
  readonly steps: readonly string[];
  readonly occurrences: number;
}

/** Its size does not depend on the number of workflows. */
export interface CheckReport {
  /** True if nothing has a finding. This says nothing about the work in `gaps`. */
  readonly safe: boolean;
  /** True if all selected work fits, and none is left unchecked. */
  readonly complete: boolean;
  /** The workflows that the code defines. */
  readonly types: readonly string[];
  /** How many workflows of these types were read. */
  readonly checked: number;
  /** How many workflows, unstarted tasks and schedules the code fits. */
  readonly fits: number;
  /** How many workflows, tasks and schedules have a finding. */
  readonly unsafe: number;
  /** How many others could not be checked, or only in part. */
  readonly unchecked: number;
  /** By release: how many workflows and tasks were left out, because they finish on that release. */
  readonly pinned?: Readonly<Record<string, number>>;
  /** The reasons for `unchecked`. */
  readonly gaps: readonly FindingGroup[];
  /** Set if the source does not list all unfinished and scheduled work, although the check asked for it. */
  readonly partial_source?: true;
  /** Those with the most workflows first. */
  readonly findings: readonly FindingGroup[];
  /** Findings that did not fit into the maximum number of groups. */
  readonly omitted: number;
  /** How long the check took. */
  readonly duration_ms: number;
}

export interface CheckOptions {
  /** Called for each workflow of the code's types, also for safe ones. */
  readonly onWorkflow?: ((workflow: CheckedWorkflow) => void) | undefined;
  /** Also checks the work that is pinned to this release. Other pinned work is checked only if it is selected by id. */
  readonly release?: string | undefined;
  /** Aborts the check, which then rejects. */
  readonly signal?: AbortSignal | undefined;
}

/** Something that a workflow did or proposed, other than a model call. */
export interface Action {
  readonly kind: 'tool' | Extract<StepKind, 'step' | 'task' | 'approval' | 'vote' | 'event'>;
  /** The tool, or the step. */
  readonly name: string;
  /** What the model wrote for a tool, the input of a task, or the question of an approval. */
  readonly input?: unknown;
  /** Set if a person decided on it. */
  readonly decision?: {
    readonly outcome: 'approved' | 'refused' | 'expired';
    readonly by?: string | undefined;
    readonly comment?: string | undefined;
  };
  /** 'unrecorded': the record has no answer, so the case ended here. 'omitted': only the record has this action. */
  readonly difference?: 'unrecorded' | 'omitted';
}

export interface RehearsedCall {
  readonly model: string;
  /** The text of the answer, shortened. */
  readonly text: string;
  /** The names of the tools that it asked for. */
  readonly tools: readonly string[];
  readonly cost: Amounts;
  /** false: the answer is the recorded one. */
  readonly live: boolean;
}

/** One execution of a request: the recorded one, or a rehearsed one. */
export interface Take {
  /** What it did or proposed, other than model calls. */
  readonly actions: readonly Action[];
  /** Its model calls. */
  readonly calls: readonly RehearsedCall[];
  /** The instructions of its first model call, shortened. */
  readonly instructions?: string | undefined;
  /** Of its own model calls, by unit, including `tokens`. A recorded answer counts with its recorded cost. */
  readonly cost: Amounts;
  /** What it returned. */
  readonly output?: unknown;
  /** The message of the error that it threw. */
  readonly error?: string | undefined;
  /** The result of the option `score`. Unset if the execution did not return. */
  readonly score?: number | undefined;
}

export const hasRefusal = ({ actions }: Take): boolean =>
  actions.some(({ decision }) => decision?.outcome === 'refused');

/**
 *   same        the code took the recorded actions, in any order, and returned or only repeated the record
 *   different   it omitted an action, or took one that the record lacks
 *   refused     a change proposed what a person had refused, or acted without an approval that the record has
 *   failed      it threw, or its record could not be read
 *   skipped     the budget was spent before it ended
 */
export type Group = 'same' | 'different' | 'refused' | 'failed' | 'skipped';
export const GROUPS: readonly Group[] = ['refused', 'different', 'failed', 'same', 'skipped'];

export interface RehearsedTake extends Take {
  readonly group: Group;
  /** It ended at an action that the record lacks. */
  readonly diverged: boolean;
  /** It began an effect without an approval that the record has. */
  readonly unapproved?: true;
  /** Why it is in its group, in one sentence. Empty for 'same'. */
  readonly reason: string;
}

export interface RehearsedCase {
  /** The id of the recorded workflow. */
  readonly id: string;
  /** The name of its code. */
  readonly type: string;
  /** Its input. */
  readonly input: unknown;
  /** What it did at the time. */
  readonly recorded: Take;
  /** What the new code did. */
  readonly rehearsed: RehearsedTake;
  /** With the option `baseline`. */
  readonly baseline?: RehearsedTake | undefined;
}

export interface RehearsalSummary {
  /** The number of cases in each group. */
  readonly groups: Readonly<Record<Group, number>>;
  /** The cases that ended at an action which the record lacks. */
  readonly diverged: number;
  /** The cases that ran to their end. Only these count in `cost` and `score`, on both sides. */
  readonly compared: number;
  /** The cost of the model calls, on both sides. */
  readonly cost: { readonly recorded: Amounts; readonly rehearsed: Amounts };
  /** The means. */
  readonly score?: { readonly recorded: number; readonly rehearsed: number } | undefined;
}

export interface RehearsalReport extends RehearsalSummary {
  /** The workflows that the code defines. */
  readonly types: readonly string[];
  /** The cases in whose record a person had refused something. */
  readonly refusals: number;
  /** The summary of the option `baseline`. */
  readonly baseline?: RehearsalSummary | undefined;
  /** The items of the option `ignore` that match no field of any action. */
  readonly unused_ignores?: readonly string[];
  /** What the rehearsal did not compare. */
  readonly not_compared?: readonly string[];
  /** The option `budget`. */
  readonly budget: Amounts;
  /** What the live model calls cost, including those of the baseline. */
  readonly spent: Amounts;
  /** Newest first. */
  readonly cases: readonly RehearsedCase[];
  /** How long the rehearsal took. */
  readonly duration_ms: number;
}

/**
 * Rates one execution. It is called for the recorded one and for each rehearsed one that returned. It runs as a handler,
 * so the budget of the rehearsal covers a model that it calls through `durable(context)`.
 */
export type Score = (
  take: Take & { readonly id: string; readonly input: unknown; readonly recorded: Take },
  context: Context,
) => number | boolean | Promise<number | boolean>;

export interface RehearsalOptions<Code> {
  /** The most that all live model calls may cost, such as { usd: 5 }. */
  readonly budget: Amounts;
  /** The code that made the records. It runs too, with every model call live, to show the model's own variation. */
  readonly baseline?: Code | undefined;
  /** Rates each execution, for the means in the report. */
  readonly score?: Score | undefined;
  /** Fields of the input of tools and tasks that may differ, as 'refund.reason' or '*.reason'. */
  readonly ignore?: readonly string[] | undefined;
  /** How many cases run concurrently. Default: 4. */
  readonly concurrency?: number | undefined;
  /** Called when a case has ended. `spent`: by all cases so far. */
  readonly onCase?: ((rehearsed: RehearsedCase, spent: Amounts) => void) | undefined;
  /** Aborts the rehearsal, which then rejects. */
  readonly signal?: AbortSignal | undefined;
}
