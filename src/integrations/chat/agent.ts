// chat(): the workflow that answers one message of a conversation. It reads the earlier turns, and never replays them.

import type { UIMessage } from 'ai';
import { z } from 'zod';
import { chatDepsOf } from '../../app/integrations.js';
import { errorMessage } from '../../base/errors/record.js';
import { checkOptions } from '../../base/validation/options.js';
import { validate } from '../../base/validation/validate.js';
import {
  type Context,
  capability,
  type Flow,
  isFlow,
  outputOf,
  stepsOf,
  type Workflow,
  type WorkflowOptions,
  workflow,
} from '../../core/adapter/index.js';
import type { CapabilityOptions } from '../../core/tasks/capability-contract.js';
import { isFinal } from '../../core/tasks/contract.js';
import { continueWork, type Durable, durable, streamAnswer, withholdResults } from '../ai/durable.js';
import { inSameCall } from '../ai/enclosing.js';
import { turnOf } from '../ai/in-chat.js';
import type { Turn } from './conversations/contract.js';
import { MessagesRefused, TurnClosed } from './conversations/errors.js';
import { HISTORY_STEP, SAVE_STEP } from './conversations/kept-work.js';
import type { ChatDeps } from './conversations/ports.js';
import { keptOf, progressOf, remember, submissionOf } from './conversations/turns.js';
import { type Recalled, recall } from './recall.js';
import { refusalIn } from './refusals.js';

const windowTurns = z.int().min(0).max(1000).default(20);

const turnInput = z.object({
  /** The id of the conversation in Muster. */
  conversation: z.string(),
  /** The beginning of the message, for lists of tasks. */
  message: z.string(),
  /** The user that `authorize` returned. */
  user: z.string(),
  /** The tenant that `authorize` returned. */
  tenant: z.string().optional(),
  /** The data that `authorize` returned. */
  data: z.unknown().optional(),
});
export type TurnInput = z.infer<typeof turnInput>;

export interface ChatTurn<Message extends UIMessage = UIMessage, Data = unknown> {
  /** The turns within the window, and then the new message. Pass them to convertToModelMessages(). */
  readonly messages: Message[];
  /** Whether the conversation has earlier turns than those: beyond the window, or left out after a model's refusal. */
  readonly isTruncated: boolean;
  /** Makes model calls and tool calls steps of this turn. */
  readonly ai: Durable;
  /** The workflow of this turn. */
  readonly flow: Flow;
  /** The id of the conversation in Muster. */
  readonly conversation: string;
  /** `user`, `tenant` and `data` are those that the route's `authorize` returned for this message. */
  readonly user: string;
  /** The tenant that `authorize` returned. */
  readonly tenant: string | undefined;
  /** The data that `authorize` returned. */
  readonly data: Data;
}

/** Returns the result of streamText() or of an agent's stream(), or a stream of UI message chunks. */
export type Answering<Message extends UIMessage = UIMessage, Data = unknown> = (
  turn: ChatTurn<Message, Data>,
) => ReturnType<Parameters<Durable['stream']>[0]>;

export interface ChatOptions
  extends Omit<WorkflowOptions, 'renewKeys'>,
    Pick<CapabilityOptions<z.ZodType, z.ZodType>, 'description' | 'timeoutMs' | 'retry' | 'breaker' | 'limits'> {
  /** How many earlier turns `messages` contains at most, from 0 to 1000. Default: 20. */
  readonly window?: number;
}

/** Defines the agent of a chat. `answer` is workflow code: it runs again after a crash or a long wait. */
export function chat<Message extends UIMessage = UIMessage, Data = unknown>(
  name: string,
  answer: Answering<Message, Data>,
  options: ChatOptions = {},
): Workflow<TurnInput, unknown> {
  const own = { window: true, version: true, previous: true, errors: true, strict: true } as const;
  checkOptions('chat', options, {
    ...own,
    description: true,
    timeoutMs: true,
    retry: true,
    breaker: true,
    limits: true,
  });
  const { window: given, version, previous, errors, strict, ...described } = options;
  const window = validate(windowTurns, given, `The window of chat '${name}'`);

  async function run({ conversation, user, tenant, data }: TurnInput, flow: Flow): Promise<unknown> {
    const deps = chatDepsOf(flow.context.client);
    const turn = await admit(deps, conversation, flow.id);
    const read = (): unknown => recall(flow.context, conversation, turn!, window);
    const { modelOutputs = [], work, made, running, ...recalled } = (await flow.step(HISTORY_STEP, read)) as Recalled;
    const ai = durable(flow);
    continueWork(flow, { work, made, running });
    withholdResults(flow, recalled.messages, modelOutputs);
    const seen = recalled as unknown as Pick<ChatTurn<Message>, 'messages' | 'isTruncated'>;
    const { text, finishReason, isBlank } = await streamAnswer(flow, () =>
      answer({ ...seen, ai, flow, conversation, user, tenant, data: data as Data }),
    ).catch(async (cause) => {
      const refusal = refusalIn(cause, deps.clock.now());
      if (refusal === undefined) throw cause;
      if (turn !== undefined) await remember(deps, conversation, flow.id, { isTooLong: refusal === 'too long' });
      throw MessagesRefused(errorMessage(cause), { cause });
    });
    // Some providers report a refusal as an empty answer. One that continues an earlier answer may have nothing to add.
    const isEmpty = isBlank && finishReason === 'stop' && turn !== undefined && keptOf(turn).parts.length === 0;
    if (isEmpty || finishReason === 'content-filter')
      throw MessagesRefused(isEmpty ? 'its answer is empty' : 'a content filter stopped its answer');
    await flow.step(SAVE_STEP, () => save(flow.context, conversation, turn!));
    return text;
  }
  return workflow(capability(name, { ...described, input: turnInput }), run, {
    version,
    previous,
    errors,
    strict,
    renewKeys: false,
  });
}

/** The end user of a turn, as the route's `authorize` returned them. */
export type ChatUser<Data = unknown> = Pick<ChatTurn<UIMessage, Data>, 'conversation' | 'user' | 'tenant' | 'data'>;

/**
 * For a sub-agent at any depth: whose message the task works on. Resolves to undefined outside a chat. `target` is the
 * `context` of a handler, or the `flow` of a workflow, which may call it once.
 */
export async function chatUser<Data = unknown>(target: Flow | Context): Promise<ChatUser<Data> | undefined> {
  // A step of the application would count as an effect, which Regenerate must not repeat.
  if (isFlow(target)) return stepsOf(target, inSameCall).code('chat user', () => chatUser<Data>(target.context));
  const turn = await turnOf(target);
  if (turn === undefined) return undefined;
  const { conversation, user, tenant, data } = submissionOf(turn).spec.parameters as TurnInput;
  return { conversation, user, tenant, data: data as Data };
}

/**
 * Runs before every replay, since a dead letter may be replayed after the conversation has moved on. Undefined only
 * during compensation, a check or a rehearsal, in which the steps that need it do not run.
 */
async function admit(deps: ChatDeps, id: string, task: string): Promise<Turn | undefined> {
  const { conversations, isTrial } = deps;
  if (isTrial) return undefined;
  const turn = await conversations.turnOf(id, task);
  if (turn !== undefined && !turn.replaced && (turn.state === 'open' || turn.state === 'completed')) return turn;
  const [stored] = await deps.tasks.findTreeTasks([task]);
  if (stored === undefined || isFinal(stored.status)) return turn;
  if (turn === undefined) throw TurnClosed(id, 'the conversation does not exist. Only its route can start a turn');
  if (turn.state === 'stopped') throw TurnClosed(id, 'it was stopped');
  if ((await conversations.find(id))?.turns !== turn.number) throw TurnClosed(id, 'the user has written since');
  return conversations.change(id, turn.number, 'failed', { state: 'open', answer: keptOf(turn), memory: turn.memory });
}

async function save(context: Context, id: string, turn: Turn): Promise<void> {
  const deps = chatDepsOf(context.client);
  const { answer, memory } = await progressOf(deps, id, turn, { isComplete: true });
  // If Redis has lost the stream meanwhile, the next attempt rebuilds the answer.
  await outputOf(context).confirm();
  const change = (from: Turn['state']) =>
    deps.conversations.change(id, turn.number, from, { state: 'completed', answer, memory });
  // A reader may have saved the failure of this task while its dead letter was being replayed.
  if ((await change('open'))?.state === 'failed') await change('failed');
}
