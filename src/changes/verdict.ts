// Compares a rehearsed execution with the recorded one, and assigns its group. Pure functions.
import { errorMessage, propertyOf } from '../base/errors/record.js';
import { causesOf } from '../base/errors/retry-advice.js';
import { Progress } from '../features/workflows/history.js';
import type { Action, Group, RehearsedTake } from './contract.js';
import { shortened } from './entries.js';
import { modelCallsIn, proposalsIn, type RecordedAction, type Recording } from './recording.js';

/** What the code did in a rehearsal. */
export interface Performance {
  /** Unset if it diverged. */
  readonly end: { readonly output: unknown } | { readonly error: unknown } | undefined;
  /** Unset if the code never ran. */
  readonly progress: Progress | undefined;
  readonly actions: readonly Action[];
  /** The recorded actions that it took, and those for which it asked a person. */
  readonly used: ReadonlySet<RecordedAction | undefined>;
  readonly approvals: ReadonlySet<RecordedAction>;
  /** The first action that it took before an approval which the record has before that action. */
  readonly early: readonly [action: Action, approval: Action] | undefined;
  readonly isLive: (step: string) => boolean;
}

export function takeOf(recording: Recording, performance: Performance): RehearsedTake {
  const { end, progress = new Progress(), used, isLive } = performance;
  const hasReturned = end !== undefined && 'output' in end;
  const omitted = recording.actions
    .filter((each) => hasReturned && !used.has(each))
    .map(({ action }): Action => ({ ...action, difference: 'omitted' }));
  const actions = [...performance.actions, ...omitted];
  const [group, reason] = groupOf(recording, { ...performance, actions }, progress);
  return {
    ...modelCallsIn(progress, isLive),
    actions,
    ...(hasReturned && { output: JSON.parse(JSON.stringify(end.output) ?? 'null') }),
    ...(end !== undefined && 'error' in end && { error: shortened(errorMessage(end.error), 600) }),
    group,
    diverged: end === undefined,
    reason,
  };
}

function groupOf(recording: Recording, performance: Performance, progress: Progress): [Group, string] {
  const { end, actions, used, approvals } = performance;
  const refusal = refusalOf(recording, performance, progress);
  if (refusal !== undefined) return ['refused', refusal];
  const errors = [...progress.steps.values()].flatMap(({ name, error }) => (performance.isLive(name) && error) || []);
  const thrown = end !== undefined && 'error' in end ? [...causesOf(end.error)] : [];
  if ([...errors, ...thrown].some((error) => propertyOf(error, 'code') === 'BUDGET_SPENT'))
    return ['skipped', 'The budget was spent.'];
  if (end !== undefined && 'error' in end) return ['failed', shortened(errorMessage(end.error), 600)];
  const first = actions.find(({ difference }) => difference !== undefined);
  if (first?.difference === 'unrecorded')
    return ['different', `Diverges at ${actionText(first)}, which the record lacks.`];
  if (first !== undefined) return ['different', `Omits ${actionText(first)}.`];
  const { early } = performance;
  if (early !== undefined)
    return ['different', `Begins ${actionText(early[0])} before the approval '${early[1].name}'.`];
  const unasked = recording.actions.find((each) => each.approval && used.has(each) && !approvals.has(each));
  return unasked ? ['different', `Calls ${actionText(unasked.action)} without asking for approval.`] : ['same', ''];
}

/** A model's proposal counts even if the case ended before the call reached its tool. */
function refusalOf(recording: Recording, { used, approvals }: Performance, progress: Progress): string | undefined {
  const refused = recording.actions.filter(({ action }) => action.decision?.outcome === 'refused');
  if (refused.length === 0) return undefined;
  const exact = refused.find((each) => used.has(each));
  if (exact !== undefined) {
    const isUnasked = exact.approval !== undefined && !approvals.has(exact);
    return `Proposes ${actionText(exact.action)}${isUnasked ? ' without asking for approval' : ''}, ${whichRefused(exact.action)}`;
  }
  const keyOf = ({ action }: RecordedAction): string => recording.toolKey({ name: action.name, input: action.input });
  const allowed = new Set(recording.actions.filter(({ action, end }) => action.kind === 'tool' && end).map(keyOf));
  for (const proposal of [...progress.steps.values()].flatMap(proposalsIn)) {
    const key = recording.toolKey(proposal);
    const calls = refused.filter(({ action }) => action.kind === 'tool' && action.name === proposal.name);
    if (calls.length === 0 || allowed.has(key)) continue;
    const same = calls.find((each) => keyOf(each) === key);
    const { action } = same ?? calls[0]!;
    const like = same === undefined ? `${actionText({ kind: 'tool', ...proposal })}, much like ` : '';
    return `Proposes ${like}${actionText(action)}, ${whichRefused(action)}`;
  }
  return undefined;
}

function whichRefused({ decision }: Action): string {
  const { by = 'a person', comment } = decision!;
  return `which ${by} refused${comment ? `: "${shortened(comment, 200)}"` : '.'}`;
}

function actionText({ kind, name, input }: Action): string {
  const given = input === undefined ? '' : shortened(JSON.stringify(input), 120);
  return kind === 'tool' ? `${name}(${given})` : `${kind} '${name}'${given && ` with ${given}`}`;
}
