// Tells an operator what a replay does with recorded steps and idempotency keys. Every interface shows these notes.

import type { DeadLetter } from '../../core/queue/dead-letters/contract.js';
import { GRAPH_TAG } from '../../core/queue/task/rules/of-workflow.js';
import type { AgentRecord } from '../../core/registry/contract.js';
import { type ReplayEffects, replayEffects } from '../../core/workflows/histories/replay-effects.js';
import type { LetterDeps } from './find.js';

const MAX_NAMED = 10;

export interface Notice {
  readonly notes: string[];
  /** The steps that keep their results. */
  readonly kept: readonly string[];
  /** False if the task does not read its input again. */
  readonly readsInput: boolean;
}

export const isGraph = (agents: readonly AgentRecord[], capability: string): boolean =>
  agents.some(({ capabilities }) =>
    capabilities.some(({ name, tags }) => name === capability && tags.includes(GRAPH_TAG)),
  );

export async function noticeOf(
  { workflows }: Pick<LetterDeps, 'workflows'>,
  agents: readonly AgentRecord[],
  { task, capability, attempts, reason }: DeadLetter,
  isChanged: boolean,
): Promise<Notice> {
  if (task === undefined) return { notes: [], kept: [], readsInput: true };
  const hasRun = attempts > 0 && reason !== 'invalid_input';
  const readsInput = !hasRun || !isGraph(agents, capability);
  const effects: ReplayEffects = (await replayEffects(workflows, task)) ?? { kept: [], outdated: [], failed: [] };
  const { kept, outdated } = effects;
  if (!isChanged)
    return { notes: about(outdated, REPEATED, effects.renewsKeys ? NEW_KEYS : SAME_RESULTS), kept, readsInput };
  const notes = readsInput ? [...editNotes(effects), ...(hasRun ? [OTHER_KEYS] : [])] : [GRAPH];
  return { notes, kept, readsInput };
}

const REPEATED = 'these finished steps run again, since they followed an undone step';
const SAME_RESULTS =
  'A task among them takes effect again. A code step gets a new idempotency key if a result before it changes. Otherwise the option renewKeys of the workflow decides, and the replay fails without it';
const NEW_KEYS = 'They get new idempotency keys, so they take effect again';
const OTHER_KEYS =
  'once(), tool calls and interrupted steps keep their idempotency keys, so a service that has seen one may ignore the edit';
const GRAPH = 'its graph resumes from a checkpoint with the old input. To use the edited input, submit a new task';

const editNotes = ({ kept, outdated, failed }: ReplayEffects): string[] => [
  ...about(
    kept,
    'these recorded steps keep their results from the old input',
    'To run them again, submit a new task with the edited input',
  ),
  ...about(outdated, REPEATED, NEW_KEYS),
  ...about(
    failed,
    'these failed steps get new idempotency keys',
    'If one took effect before it failed, revert that effect before the replay',
  ),
];

function about(steps: readonly string[], what: string, consequence: string): string[] {
  const named = steps.slice(0, MAX_NAMED).map((name) => `'${name}'`);
  const more = steps.length > MAX_NAMED ? ` and ${steps.length - MAX_NAMED} more` : '';
  return steps.length === 0 ? [] : [`${what}: ${named.join(', ')}${more}. ${consequence}`];
}
