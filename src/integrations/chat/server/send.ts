// Turns a message, an edit, a request for a new answer or the results of a page's tools into a turn.
import { clip } from '../../../base/clip.js';
import { CONVERSATION_LABEL } from '../../../core/ports/reserved-names.js';
import { toSpec } from '../../../core/tasks/client.js';
import type { TurnInput } from '../agent.js';
import { finishedSteps, withResults } from '../calls.js';
import { type ChatMessage, ORDER_KEY_PREFIX, type Turn } from '../conversations/contract.js';
import { ConversationBusy } from '../conversations/errors.js';
import {
  memoryOf,
  type Submission,
  settleConversation,
  stopTurns,
  submissionOf,
  submitTurn,
} from '../conversations/turns.js';
import { isRefused } from '../refusals.js';
import { idOf } from './access.js';
import { refuseWaiting } from './approvals.js';
import type { Sending } from './requests.js';
import { deliverResults } from './results.js';
import type { Visit } from './visit.js';

const MAX_OPEN_TURNS = 10;
const MAX_TITLE_CHARS = 120;
const SEARCH_PAGE = 50;

interface Plan extends Pick<Submission, 'isRefused' | 'isRegenerated' | 'results' | 'memory'> {
  readonly task: string;
  readonly question: ChatMessage;
  /** What the answer begins with. */
  readonly answer?: Partial<ChatMessage>;
  readonly replaces?: number;
}

export interface Sent {
  readonly turn: Turn;
  /** Whether it is known that no earlier turn is open. */
  readonly isFirst: boolean;
  /** The page has the answer up to the step of this tool call. */
  readonly after?: string | undefined;
}

/** Safe to repeat. Undefined if there is nothing to answer. */
export async function send(visit: Visit, sending: Sending): Promise<Sent | undefined> {
  const { deps, conversation } = visit;
  if (sending.kind === 'results') {
    const delivery = await deliverResults(visit, sending);
    if (delivery.outcome === 'unwanted') return undefined;
    const { turn } = delivery;
    if (delivery.outcome === 'delivered') return { turn, isFirst: true, after: delivery.after };
    // Two tabs that send results continue the answer once.
    return addTurn(
      visit,
      repeating(turn, idOf(conversation.id, 'results', turn.task), withResults(turn.answer, sending.results)),
    );
  }
  const task = idOf(conversation.id, sending.request);
  const repeated = await deps.conversations.turnOf(conversation.id, task);
  return repeated ? { turn: repeated, isFirst: false } : addTurn(visit, await planOf(visit, sending, task));
}

async function addTurn(visit: Visit, plan: Plan): Promise<Sent> {
  const { deps, conversation, access, retentionMs } = visit;
  const { conversations } = deps;
  // The route fails, since the page would learn only that the task has failed.
  if (conversation.tenant !== undefined) await deps.requireTenant(conversation.tenant);
  let submission = submissionFor(visit, plan);
  if (plan.replaces === undefined) {
    const waiting = await settleConversation(deps, conversation.id);
    if (waiting.length >= MAX_OPEN_TURNS) throw ConversationBusy(waiting.length);
    if (waiting[0] !== undefined && (await refuseWaiting(visit, waiting[0])))
      submission = { ...submission, declines: true };
  }
  const { question, replaces } = plan;
  const answer: ChatMessage = { id: plan.task, role: 'assistant', parts: [], ...plan.answer };
  const turn = await conversations.append(
    conversation,
    { task: plan.task, user: access.user, question, answer, submission },
    { title: titleOf(question), retentionMs, replaces },
  );
  // Another request may have added a turn meanwhile, whose task must be submitted first.
  const isFirst = (await conversations.openTurns(conversation.id))[0]?.number === turn.number;
  if (isFirst) return { turn: (await submitTurn(deps, conversation.id, turn)) ?? turn, isFirst };
  await settleConversation(deps, conversation.id);
  return { turn, isFirst };
}

async function planOf(
  visit: Visit,
  { kind, message, results }: Exclude<Sending, { kind: 'results' }>,
  task: string,
): Promise<Plan> {
  const { deps, conversation, access } = visit;
  const found = kind === 'new' ? undefined : await findQuestion(visit, message.id);
  // The page has a message that never arrived.
  if (found === undefined) return { task, question: message, ...(results.length > 0 && { results }) };
  await stopTurns(deps, conversation.id, access.user, found.number);
  if (kind === 'edit') return { task, question: message, replaces: found.number };
  const stopped = (await deps.conversations.turnOf(conversation.id, found.task)) ?? found;
  return { ...repeating(stopped, task, { parts: finishedSteps(stopped.answer) }), isRegenerated: true };
}

async function findQuestion({ deps, conversation }: Visit, id: string): Promise<Turn | undefined> {
  for (let before: number | undefined; ;) {
    const turns = await deps.conversations.turns(conversation.id, { before, limit: SEARCH_PAGE });
    const found = turns.findLast(({ question }) => question.id === id);
    if (found !== undefined || turns.length < SEARCH_PAGE) return found;
    before = turns[0]!.number;
  }
}

function repeating(turn: Turn, task: string, answer: Pick<ChatMessage, 'parts'>): Plan {
  const { calls, running, work } = memoryOf(turn);
  const { kept, isRefused: wasRefused } = submissionOf(turn);
  return {
    task,
    question: turn.question,
    answer,
    replaces: turn.number,
    ...((isRefused(turn) || (wasRefused && answer.parts.length === kept)) && { isRefused: true }),
    memory: { calls, running, work },
  };
}

function submissionFor({ conversation, access }: Visit, plan: Plan): Submission {
  const { question, answer, isRefused, isRegenerated, results, memory } = plan;
  const { user, tenant, data, labels, budget, priority, limits } = access;
  const input: TurnInput = {
    conversation: conversation.id,
    message: titleOf(question),
    user,
    ...(tenant !== undefined && { tenant }),
    ...(data !== undefined && { data }),
  };
  const options = { tenant, budget, priority, limits, orderKey: ORDER_KEY_PREFIX + conversation.id };
  return {
    spec: toSpec(conversation.chat, input, {
      ...options,
      labels: { ...labels, [CONVERSATION_LABEL]: conversation.id },
    }),
    kept: answer?.parts?.length ?? 0,
    isRefused,
    isRegenerated,
    results,
    memory,
  };
}

function titleOf({ parts }: ChatMessage): string {
  const text = parts.map((part) => part.text ?? part.filename ?? '').join(' ');
  return clip(
    text
      .slice(0, 10 * MAX_TITLE_CHARS)
      .replace(/[\s\p{Cc}\p{Cs}]+/gu, ' ')
      .trim(),
    MAX_TITLE_CHARS,
  );
}
