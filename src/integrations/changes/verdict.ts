// Compares a rehearsed execution with the recorded one, and assigns its group. Pure functions.
import { errorMessage, propertyOf } from '../../base/errors/record.js';
import { causesOf } from '../../base/errors/retry-advice.js';
import { Progress } from '../../core/adapter/history.js';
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
  const unapproved = unapprovedEffect(recording, performance);
  const [group, reason]: [Group, string] = unapproved
    ? ['refused', unapproved]
    : groupOf(recording, { ...performance, actions }, progress);
  return {
    ...modelCallsIn(progress, isLive),
    actions,
    ...(hasReturned && { output: JSON.parse(JSON.stringify(end.output) ?? 'null') }),
    ...(end !== undefined && 'error' in end && { error: shortened(errorMessage(end.error), 600) }),
    group,
    diverged: end === undefined,
    ...(unapproved !== undefined && { unapproved: true }),
    reason,
  };
}

function groupOf(recording: Recording, performance: Performance, progress: Progress): [Group, string] {
  const { end, actions } = performance;
  if (repeatsRecord(recording, performance, progress)) return ['same', ''];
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
  return first === undefined ? ['same', ''] : ['different', `Omits ${actionText(first)}.`];
}

export const isEffect = ({ kind }: Action): boolean => kind === 'step' || kind === 'task' || kind === 'tool';

/** The change does not affect the case, so a refusal or failure in it is that of the record. */
function repeatsRecord({ actions, take }: Recording, { end, used, isLive }: Performance, progress: Progress): boolean {
  if (end === undefined || !actions.every((each) => used.has(each))) return false;
  if ([...progress.steps.keys()].some((name) => progress.roleOf(name) === 'model' && isLive(name))) return false;
  return !('error' in end) || errorMessage(end.error) === take.error;
}

function unapprovedEffect(recording: Recording, { actions, used, approvals, early }: Performance): string | undefined {
  if (early !== undefined) return `Begins ${actionText(early[0])} before the approval '${early[1].name}'.`;
  const unasked = recording.actions.find((each) => each.approval && used.has(each) && !approvals.has(each));
  if (unasked !== undefined)
    return `Calls ${actionText(unasked.action)} without asking for approval${unasked.action.decision?.outcome === 'refused' ? `, ${whichRefused(unasked.action)}` : '.'}`;
  // After a refusal, the record lacks the effect that the approval guarded.
  const effect = actions.find(
    (action) => action.difference === 'unrecorded' && action.kind !== 'tool' && isEffect(action),
  );
  const next = recording.actions.find((each) => !used.has(each))?.action;
  if (effect === undefined || next?.kind !== 'approval' || next.decision?.outcome === 'approved') return undefined;
  return `Begins ${actionText(effect)} where the record has the approval '${next.name}', which was not given.`;
}

/** A model's proposal counts even if the case ended before the call reached its tool. */
function refusalOf(recording: Recording, { used }: Performance, progress: Progress): string | undefined {
  const refused = recording.actions.filter(({ action }) => action.decision?.outcome === 'refused');
  if (refused.length === 0) return undefined;
  const exact = refused.find((each) => used.has(each));
  if (exact !== undefined) return `Proposes ${actionText(exact.action)}, ${whichRefused(exact.action)}`;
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
