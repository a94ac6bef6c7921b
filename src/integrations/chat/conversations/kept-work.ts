// Selects from the history of a turn the work that another answer to the same message takes over.
//
// Invariant: the new answer repeats no finished effect. A kept effect may depend on what a model said before it, so the
// unstreamed responses before it are kept too. The tool calls of the answer itself are kept as its parts.

import { addCount } from '../../../base/counts.js';
import { compact } from '../../../base/objects.js';
import type { Numbered, Progress, StepEntry } from '../../../core/adapter/history.js';
import { loadedEntry, mayBeEffect, type RecordedCall, withInner, workOfTree } from '../../ai/history/tool-calls.js';
import type { ChatMessage, KeptCall, KeptStep, KeptWork, MadeCall, TurnState } from './contract.js';
import type { ChatDeps } from './ports.js';

/** The first and the last step of every turn. */
export const HISTORY_STEP = 'history';
export const SAVE_STEP = 'save answer';

export interface EndedTurn {
  readonly task: string;
  readonly state: TurnState;
  readonly answer: ChatMessage;
  readonly progress: Progress;
  readonly calls: readonly RecordedCall[];
}

type Entry = Numbered<StepEntry>;

/** `before`: what this turn has taken over itself. Undefined if there is nothing to keep. */
export async function keptWork(deps: ChatDeps, turn: EndedTurn, before: KeptWork = {}): Promise<KeptWork | undefined> {
  const { task, state, progress } = turn;
  const entries = await finishedEntries(deps, turn);
  const withRole = (role: string): Entry[] => entries.filter(({ name }) => progress.roleOf(name) === role);
  const steps = withRole('application');
  const calls = withRole('tool');
  const lastEffect = Math.max(steps.at(-1)?.number ?? 0, calls.at(-1)?.number ?? 0);
  const responses = withRole('model').filter((entry) => isAside(entry) && entry.number < lastEffect);
  // A turn that does not complete is compensated.
  const lasts = ({ name, undo }: KeptStep): boolean => !undo || state === 'completed' || !progress.knows(name);
  const isInterrupted = state !== 'completed';
  const tree = await workOfTree(deps.histories, task, progress);
  const partialSteps = [...(before.partialSteps ?? []), ...partialStepsIn(tree, steps)];
  const kept = compact({
    made: merged(before.made, madeCalls(turn, tree)),
    partialSteps: partialSteps.length > 0 ? [...new Set(partialSteps)] : undefined,
    steps: merged(before.steps, steps.map(keptStep))?.filter(lasts),
    calls: merged(before.calls, [
      ...calls.map((entry) =>
        keptCall(
          entry,
          turn.calls.find(({ step }) => step === entry.name),
        ),
      ),
      ...innerCalls(turn),
    ]),
    responses: merged(before.responses, responses.map(keptResponse)),
    keysOf: isInterrupted ? (before.keysOf ?? task) : undefined,
  });
  return Object.keys(kept).length > 0 ? kept : undefined;
}

const isShown = ({ answer }: EndedTurn, { id }: RecordedCall): boolean =>
  answer.parts.some(({ toolCallId }) => toolCallId === id);

const madeCalls = (turn: EndedTurn, tree: readonly RecordedCall[]): MadeCall[] =>
  withInner(tree.flatMap((call) => (call.state === 'returned' && isShown(turn, call) ? call.inner : call)))
    .filter(({ id, state, isPartial }) => id !== '' && (isPartial || state === 'returned'))
    .map(({ name, input, isPartial }) => compact({ name, input, isPartial }));

/** A subtask may also complete just before its parent is stopped. */
const partialStepsIn = (tree: readonly RecordedCall[], kept: readonly Entry[]): string[] =>
  tree
    .filter(({ id, subtask, state, isPartial }) => id === '' && subtask && (isPartial || state === 'returned'))
    .map(({ name }) => name)
    .filter((name) => mayBeEffect(name) && !kept.some((entry) => entry.name === name));

/** The code and tasks that have succeeded outside other steps, apart from Muster's own and the calls in the answer. */
async function finishedEntries(deps: ChatDeps, turn: EndedTurn): Promise<Entry[]> {
  const { progress, calls } = turn;
  const shown = calls.filter((call) => isShown(turn, call));
  const omitted = new Set([HISTORY_STEP, SAVE_STEP, ...shown.map(({ step }) => step)]);
  const entries: Entry[] = [];
  for (const entry of progress.steps.values()) {
    const { name, kind, number, within, error } = entry;
    if ((kind !== 'step' && kind !== 'task') || within !== undefined || error !== undefined) continue;
    if (omitted.has(name) || !mayBeEffect(name)) continue;
    const loaded = await loadedEntry(deps.histories, entry);
    if (loaded.output_blob === undefined) entries.push({ ...loaded, number });
  }
  return entries;
}

const isAside = ({ output }: Entry): boolean => Object(output).aside === true;

const keptStep = ({ name, output, types, undo }: StepEntry): KeptStep => compact({ name, output, types, undo });

const keptResponse = (entry: Entry): KeptStep => ({ ...keptStep(entry), name: Object(entry.output).prompt.request });

/** The finished calls of the sub-agents that have not returned. A new sub-agent would begin with them again. */
const innerCalls = ({ calls }: EndedTurn): KeptCall[] =>
  withInner(calls.flatMap(({ inner }) => inner)).flatMap((call) => (call.entry ? keptCall(call.entry, call) : []));

function keptCall(entry: StepEntry, call: RecordedCall | undefined): KeptCall {
  return compact({
    ...keptStep(entry),
    name: call?.name ?? entry.name,
    input: call?.input,
    isTask: entry.kind === 'task',
  });
}

/** A turn records again what it takes over, as far as it gets. Undefined instead of an empty list. */
function merged<T extends MadeCall | KeptStep>(before: readonly T[] | undefined, own: readonly T[]): T[] | undefined {
  const keyOf = (item: T): string => JSON.stringify([item.name, 'input' in item && item.input]);
  const byKey = new Map<string, T>();
  for (const items of [before ?? [], own]) {
    const counts = new Map<string, number>();
    for (const item of items) {
      const key = keyOf(item);
      addCount(counts, key);
      byKey.set(`${counts.get(key)} ${key}`, item);
    }
  }
  return byKey.size > 0 ? [...byKey.values()] : undefined;
}
