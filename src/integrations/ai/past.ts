// Reads from the history what earlier attempts did in each conversation. Pure functions.

import { propertyOf } from '../../base/errors/record.js';
import { decodeValue, type Progress, type StepEntry } from '../../core/adapter/history.js';
import { parseAiStep, roundOfAbort } from './history/model-steps.js';
import type { PromptDigests } from './identity.js';
import { type Answer, toolCallsIn } from './protocol.js';
import type { ShownMessage } from './transcript.js';

export interface PastConversation {
  /** Such as '2' or 'judge 2'. */
  readonly name: string;
  readonly number: number;
  /** Of its first call. A step that the budget refused has none. */
  digests: PromptDigests | undefined;
  /** Its first call has an answer, and not an error. */
  readonly isAnswered: boolean;
  /** Its first answer calls tools. */
  readonly callsTools: boolean;
  /** In the turn of a chat: it was not streamed. */
  readonly isAside: boolean;
  /** Its prompt may hold the result of a step that has been undone. */
  readonly followsUndone: boolean;
  /** A tool has run or has asked for an approval. */
  hasActed: boolean;
  rounds: number;
  /** One of its calls was waiting, running or due for a retry when the last attempt ended, or its abort has failed that attempt. */
  isInterrupted: boolean;
  /** A person may have approved something because of its answer. */
  precedesApproval: boolean;
  /** Nothing at all follows it. */
  isLast: boolean;
}

/** By the prefix of the series, such as '' or 'judge ', in the order of their numbers. */
export type Past = ReadonlyMap<string, readonly PastConversation[]>;

/** A plain handler records its approvals with a prefix. */
const withoutPrefix = (name: string): string => name.replace(/^#approval \d+:/, '');

export const digestsIn = ({ output, thrown }: StepEntry): PromptDigests | undefined =>
  propertyOf(thrown === undefined ? output : decodeValue(thrown), 'prompt') as PromptDigests | undefined;

export const callsTools = ({ output }: StepEntry): boolean =>
  toolCallsIn((propertyOf(output, 'answer') as Answer | undefined)?.content ?? []).some(
    ({ providerExecuted }) => providerExecuted !== true,
  );

export function pastOf(progress: Progress): Past {
  const parse = (name: string) =>
    progress.roleOf(name) === 'application' ? undefined : parseAiStep(withoutPrefix(name));
  const entries = [...progress.steps, ...progress.waits]
    .filter(([name]) => progress.roleOf(name) !== 'bookkeeping')
    .sort(([, a], [, b]) => a.number - b.number)
    .map(([name, entry]) => ({ name, entry, ai: parse(name) }));
  const byName = new Map<string, PastConversation>();
  /** Positions in `entries`. */
  const ends = new Map<PastConversation, number>();
  for (const [i, { entry, ai }] of entries.entries()) {
    if (ai === undefined) continue;
    const answer = ai.kind === 'model' && entry.kind !== 'wait' ? entry : undefined;
    if (answer !== undefined && ai.round === 1)
      byName.set(ai.conversation, begun(ai.conversation, answer, progress.compensation.mayBeOutdated.has(answer.name)));
    const conversation = byName.get(ai.conversation);
    if (conversation === undefined) continue;
    if (answer !== undefined) conversation.rounds = ai.round;
    // A conversation that has gained a key has it only in its later rounds.
    const { keyed, uses } = (answer && digestsIn(answer)) ?? {};
    if (keyed !== undefined) conversation.digests &&= { ...conversation.digests, keyed, uses };
    if (ai.kind !== 'model' || ai.round > 1) conversation.hasActed = true;
    ends.set(conversation, i);
  }
  for (const name of progress.unfinished()) {
    const ai = parse(name) ?? (progress.roleOf(name) === 'application' ? undefined : roundOfAbort(name));
    const conversation = ai && byName.get(ai.conversation);
    if (conversation !== undefined && ai!.round >= conversation.rounds) conversation.isInterrupted = true;
  }

  const lastApproval = entries.findLastIndex(
    ({ entry }) => (entry.kind === 'wait' ? entry.for : entry.kind) === 'approval',
  );
  for (const conversation of byName.values()) {
    const end = ends.get(conversation)!;
    conversation.precedesApproval = end < lastApproval;
    conversation.isLast = end === entries.length - 1;
  }
  const inOrder = [...byName.values()].sort((a, b) => a.number - b.number);
  return Map.groupBy(inOrder, ({ name }) => name.replace(/\d+$/, ''));
}

export const messagesIn = (entry: StepEntry | undefined): readonly ShownMessage[] =>
  (propertyOf(entry?.output, 'messages') ?? []) as readonly ShownMessage[];

const begun = (name: string, first: StepEntry, followsUndone: boolean): PastConversation => ({
  name,
  number: Number(/\d+$/.exec(name)![0]),
  digests: digestsIn(first),
  isAnswered: first.error === undefined,
  callsTools: callsTools(first),
  isAside: propertyOf(first.output, 'aside') === true,
  followsUndone,
  hasActed: false,
  rounds: 1,
  isInterrupted: false,
  precedesApproval: false,
  isLast: false,
});
