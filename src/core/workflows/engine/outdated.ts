// Prepares a replay: discards the steps that may have used the result of an undone step, and notes an edit of the input.
import { isDeepStrictEqual } from 'node:util';
import type { StateData } from '../histories/contract.js';
import { ReplayUndeclared } from '../histories/errors.js';
import { hasResult } from '../histories/followers.js';
import type { Entry, StepEntry } from '../histories/history.js';
import type { Follower } from '../histories/notes.js';
import { encodeNote } from '../histories/notes.js';
import { readProgress } from '../histories/read-progress.js';
import type { History } from './history.js';
import type { Host } from './host.js';
import { throughOutages } from './outage.js';
import { beganAt } from './repeats.js';

/** Call before the code runs. `renewsKeys`: the workflow's option. */
export async function discardOutdated(host: Host, history: History, renewsKeys: boolean | undefined): Promise<void> {
  const outdated = await outdatedSteps(history, renewsKeys);
  const { steps, waits } = history.progress;
  // A restore may have dropped some.
  const names = outdated.filter((name) => steps.has(name) || waits.has(name));
  const followers = followersOf(history, names);
  const notes: Entry[] = followers.length === 0 ? [] : [encodeNote('followers', followers)];
  if (names.length === 0) return notes.length === 0 ? undefined : history.append(notes);
  const updates = names.flatMap((name) => (steps.get(name)?.kind === 'update' ? steps.get(name)!.number : []));
  const set = updates.length === 0 ? undefined : { state: await stateWithout(host, history, new Set(updates)) };
  // Their effects have not been undone, so they keep their keys until a result before them changes.
  const entry = {
    kind: 'repeat',
    names,
    keepsKeys: true,
    renewsTasks: true,
    keepsPlaces: true,
    outdated: true,
  } as const;
  await history.append([...notes, { ...entry, ...set }], set);
}

/**
 * Whether an `undo` also removes the effects of later steps is known only to the author, who may state it after the
 * compensation. Throws REPLAY_UNDECLARED if a finished step would be skipped without that.
 */
async function outdatedSteps(history: History, renewsKeys: boolean | undefined): Promise<readonly string[]> {
  const { compensation, steps, waits } = history.progress;
  const { outdated, later, lastUndone } = compensation;
  const hasResumed = !compensation.awaitsReplay || lastUndone.some((name) => steps.has(name) || waits.has(name));
  if (hasResumed || renewsKeys === false) return outdated;
  if (renewsKeys) {
    if (!compensation.renewsKeys) await history.append([encodeNote('renewsKeys', true)]);
    return [...new Set([...outdated, ...later])];
  }
  const isFinishedEffect = ({ kind, error }: StepEntry): boolean => kind !== 'update' && error === undefined;
  const skipped = later.find(
    (name) => !outdated.includes(name) && steps.has(name) && isFinishedEffect(steps.get(name)!),
  );
  if (skipped !== undefined) throw ReplayUndeclared(history.workflow.type, skipped);
  return outdated;
}

type Begun = readonly [name: string, at: number];

/** The application's steps that had begun after an undone result, whether they finished, failed or were interrupted. */
function followersOf({ progress, workflow }: History, outdated: readonly string[]): Follower[] {
  if (!progress.compensation.awaitsReplay) return [];
  const { steps, waits, retries } = progress;
  const { places, earlierEnds } = progress.repeats;
  const { lastUndone } = progress.compensation;
  const results = lastUndone.flatMap(
    (name) => earlierEnds.get(name)?.filter((end) => progress.compensation.renewsKeys || hasResult(end)) ?? [],
  );
  const since = results.reduce((first, { at = first }) => Math.min(first, at), Number.POSITIVE_INFINITY);
  const begun = new Map<string, number>([
    ...Object.entries(workflow.doing),
    ...[...retries].map(([name, { at }]): Begun => [name, at]),
    ...[...places].map(([name, place]): Begun => [name, place.beganAt]),
    ...outdated.map((name): Begun => [name, waits.get(name)?.at ?? beganAt(steps.get(name)!)]),
  ]);
  for (const name of lastUndone) begun.delete(name);
  const failed = new Set(progress.reusingKeys());
  return [...begun]
    .filter(([name, at]) => at >= since && progress.isOfApplication(name))
    .map(([name, at]) => [name, at, steps.has(name) || failed.has(name)]);
}

/**
 * Call after discardOutdated(). A step that was interrupted keeps its key: it may have taken effect unnoticed, and a new
 * key would repeat that effect.
 */
export function noteEdit({ message }: Host, history: History): Promise<void> | undefined {
  const { edited_in: letter } = message;
  if (letter === undefined || letter === history.progress.repeats.editedIn) return undefined;
  return history.append([encodeNote('edit', { letter, renews: history.progress.reusingKeys() })]);
}

/**
 * Call before a step uses its key. undefined: the key stays. Agents of every release count such an entry. Rejects with
 * REPLAY_UNDECLARED if a service would skip the step, and the workflow does not state that this is right.
 */
export function renewKey(history: History, name: string, renewsKeys: boolean | undefined): Promise<void> | undefined {
  const { compensation, repeats } = history.progress;
  const { followers } = compensation;
  if (followers.needsNewKey(name, renewsKeys === true)) return history.append([{ kind: 'repeat', names: [name] }]);
  const isUndeclared = renewsKeys === undefined && followers.needsNewKey(name, true) && repeats.earlierEnds.has(name);
  return isUndeclared ? Promise.reject(ReplayUndeclared(history.workflow.type, name)) : undefined;
}

/**
 * Call before a task is submitted again. Throws REPLAY_UNDECLARED if a later step would be refused unless this task
 * has another result, since the task would then have been repeated in vain.
 */
export function checkLaterKeys(history: History, name: string, renewsKeys: boolean | undefined): void {
  const { compensation, repeats } = history.progress;
  const { repeating } = compensation.followers;
  if (renewsKeys !== undefined || !repeating.includes(name)) return;
  const refused = repeating.find((each) =>
    ['step', 'vote'].includes(repeats.earlierEnds.get(each)?.at(-1)?.kind ?? ''),
  );
  if (refused !== undefined) throw ReplayUndeclared(history.workflow.type, refused);
}

/** Reverts the fields that the updates at these positions changed, so that a change is not applied twice. */
async function stateWithout({ client, signal }: Host, { workflow }: History, updates: ReadonlySet<number>) {
  const { instance } = client;
  const reverted = new Map<string, unknown>();
  await throughOutages(instance, signal, () => {
    let state: StateData = {};
    return readProgress(instance.ports.workflows, workflow, (entry, { length }) => {
      if (!('state' in entry) || entry.state === undefined) return;
      for (const field of new Set([...Object.keys(state), ...Object.keys(entry.state)])) {
        if (isDeepStrictEqual(state[field], entry.state[field])) continue;
        // A later change by anything else stands.
        if (!updates.has(length + 1)) reverted.delete(field);
        else if (!reverted.has(field)) reverted.set(field, state[field]);
      }
      state = entry.state;
    });
  });
  const fields = Object.entries({ ...workflow.state, ...Object.fromEntries(reverted) });
  return Object.fromEntries(fields.filter(([, value]) => value !== undefined));
}
