// Reads from the history what earlier attempts did in each conversation. Pure functions.

import { propertyOf } from '../../base/errors/record.js';
import { decodeValue, type Progress, type StepEntry } from '../../core/runtime/adapter/history.js';
import { parseAiStep } from './history/model-steps.js';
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
  /** The text of its first instructions, which may be shortened. */
  readonly instructions: string | undefined;
  /** Its prompt may hold the result of a step that has been undone. */
  readonly followsUndone: boolean;
  /** A tool has run or has asked for an approval. */
  hasActed: boolean;
  rounds: number;
  /** Its last answer calls tools. */
  expectsMore: boolean;
  /** One of its calls was waiting, running or due for a retry when the last attempt ended. */
  isInterrupted: boolean;
  /**
   * What follows it before the next conversation with the same messages. 'action': an approval or a tool call. 'step':
   * any other step, or an approval at any later time.
   */
  followedBy: 'action' | 'step' | undefined;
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
  const [begins, ends] = [new Map<PastConversation, number>(), new Map<PastConversation, number>()];
  /** By digest. A step does not repeat the instructions of the previous one. */
  const texts = new Map<string | undefined, string>();
  for (const [i, { entry, ai }] of entries.entries()) {
    if (ai === undefined) continue;
    const answer = ai.kind === 'model' && entry.kind !== 'wait' ? entry : undefined;
    if (answer !== undefined) {
      const digest = digestsIn(answer)?.instructions;
      const text = instructionsIn(answer) ?? (digest && texts.get(digest));
      if (text !== undefined) texts.set(digest, text);
      if (ai.round === 1)
        byName.set(
          ai.conversation,
          begun(ai.conversation, answer, text, progress.compensation.mayBeOutdated.has(answer.name)),
        );
    }
    const conversation = byName.get(ai.conversation);
    if (conversation === undefined) continue;
    if (answer !== undefined) Object.assign(conversation, { rounds: ai.round, expectsMore: callsTools(answer) });
    // A conversation that has gained a key has it only in its later rounds.
    const { keyed, uses } = (answer && digestsIn(answer)) ?? {};
    if (keyed !== undefined) conversation.digests &&= { ...conversation.digests, keyed, uses };
    if (ai.kind !== 'model' || ai.round > 1) conversation.hasActed = true;
    if (!begins.has(conversation)) begins.set(conversation, i);
    ends.set(conversation, i);
  }
  for (const name of progress.unfinished()) {
    const ai = parse(name);
    const conversation = ai && byName.get(ai.conversation);
    if (conversation !== undefined && ai!.round >= conversation.rounds) conversation.isInterrupted = true;
  }

  /** By position: the first position from there with such a step. */
  const firstFrom = (isMatch: (at: (typeof entries)[number]) => boolean): number[] => {
    const found = new Array<number>(entries.length + 1).fill(Number.POSITIVE_INFINITY);
    for (let i = entries.length - 1; i >= 0; i--) found[i] = isMatch(entries[i]!) ? i : found[i + 1]!;
    return found;
  };
  const approvals = firstFrom(({ entry }) => (entry.kind === 'wait' ? entry.for : entry.kind) === 'approval');
  const tools = firstFrom(({ ai }) => ai?.kind === 'tool');
  // A model call that has only started may be a sibling.
  const steps = firstFrom(({ entry, ai }) => ai?.kind !== 'model' || entry.kind !== 'wait');
  const siblings = new Map<string | undefined, number>();
  const past = new Map<string, PastConversation[]>();
  for (const conversation of [...byName.values()].reverse()) {
    const [next, messages] = [ends.get(conversation)! + 1, conversation.digests?.messages];
    const until = siblings.get(messages) ?? Number.POSITIVE_INFINITY;
    if (Math.min(approvals[next]!, tools[next]!) < until) conversation.followedBy = 'action';
    else if (steps[next]! < until || approvals[next]! < entries.length) conversation.followedBy = 'step';
    conversation.precedesApproval = approvals[next]! < entries.length;
    conversation.isLast = next === entries.length;
    siblings.set(messages, begins.get(conversation)!);
    const prefix = conversation.name.replace(/\d+$/, '');
    if (!past.has(prefix)) past.set(prefix, []);
    past.get(prefix)!.push(conversation);
  }
  for (const series of past.values()) series.sort((a, b) => a.number - b.number);
  return past;
}

export const messagesIn = (entry: StepEntry | undefined): readonly ShownMessage[] =>
  (propertyOf(entry?.output, 'messages') ?? []) as readonly ShownMessage[];

function instructionsIn(entry: StepEntry): string | undefined {
  return (
    messagesIn(entry)
      .flatMap(({ role, text }) => (role === 'system' ? text : []))
      .join('\n') || undefined
  );
}

const begun = (
  name: string,
  first: StepEntry,
  instructions: string | undefined,
  followsUndone: boolean,
): PastConversation => ({
  name,
  number: Number(/\d+$/.exec(name)![0]),
  digests: digestsIn(first),
  isAnswered: first.error === undefined,
  callsTools: callsTools(first),
  instructions,
  followsUndone,
  hasActed: false,
  rounds: 1,
  expectsMore: false,
  isInterrupted: false,
  followedBy: undefined,
  precedesApproval: false,
  isLast: false,
});
