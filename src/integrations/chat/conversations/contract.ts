// Schemas of conversations, their turns and their messages.
import { z } from 'zod';
import { name, show } from '../../../base/names.js';
import { pageQuery, tenantFilter } from '../../../base/paging.js';

/** A part of a message, as the AI SDK's UI messages have it. */
export const messagePart = z.looseObject({ type: z.string().min(1) });
export type MessagePart = z.infer<typeof messagePart>;

export const chatMessage = z.object({
  id: z.string().min(1).max(200),
  role: z.enum(['user', 'assistant']),
  parts: z.array(messagePart),
  metadata: z.unknown().optional(),
});
export type ChatMessage = z.infer<typeof chatMessage>;

export const conversation = z.object({
  id: z.string().meta({ description: 'Derived from the chat, the tenant, the owner and the key.' }),
  chat: z.string().meta({ description: 'The capability that answers.' }),
  /** The tenant of the end user. */
  tenant: z.string().optional(),
  owner: z.string().meta({ description: 'The end user or group that the conversation belongs to.' }),
  key: z.string().meta({ description: 'The id that the page uses.' }),
  title: z.string().meta({ description: 'The beginning of the first message.' }),
  turns: z.int().meta({ description: 'The number of the latest turn.' }),
  revision: z.int().meta({ description: 'Increases with every change.' }),
  /** When it was created. */
  started_at: z.string(),
  /** When it last changed. */
  updated_at: z.string(),
  /** When its retention period ends. */
  expires_at: z.string(),
});
export type Conversation = z.infer<typeof conversation>;

export const TURN_STATES = ['open', 'completed', 'stopped', 'failed'] as const;
export type TurnState = (typeof TURN_STATES)[number];

/** What a model is told about a tool call, if the answer does not show it. */
export interface ToldCall {
  readonly id: string;
  /** Replaces the part of the call. */
  readonly part?: MessagePart;
  /** Set if the tool has toModelOutput(): its result, or null if that is not recorded. */
  readonly modelOutput?: unknown;
}

/** The numbers of the first turn that a model gets, and of the first whose files it gets. */
export interface Cut {
  readonly from: number;
  readonly filesFrom: number;
}

/** The search for the part of the history that a model refuses. See src/integrations/chat/refusals.ts. */
export interface CutSearch {
  readonly settled: Cut;
  /** This turn sends less than `settled`. */
  readonly trial?: Cut | undefined;
  /** The trial of the previous turn, which the model has accepted. */
  readonly accepted?: Cut | undefined;
  /** For how many answers that trial was last repeated, and how many of them remain. */
  readonly span?: number | undefined;
  readonly left?: number | undefined;
  /** The digest of the message with which the latest refusals in a row began. */
  readonly firstRefused?: string | undefined;
}

/** The fields of a step's entry in the history. */
export interface KeptStep {
  readonly name: string;
  readonly output?: unknown;
  readonly types?: readonly (readonly [path: readonly (string | number)[], type: string, names?: readonly string[]])[];
  readonly undo?: true | undefined;
}

export interface CalledTool {
  /** The tool, or the step if no model has asked for the call. */
  readonly name: string;
  /** What the model wrote. */
  readonly input?: unknown;
}

/** A call that has had effects for a message. */
export interface MadeCall extends CalledTool {
  /** It has no result, and another call would repeat some of its steps. */
  readonly isPartial?: boolean | undefined;
}

export interface KeptCall extends KeptStep, CalledTool {
  readonly isTask: boolean;
}

/** What a turn that continues or repeats an answer does not do again. See kept-work.ts. */
export interface KeptWork {
  readonly steps?: readonly KeptStep[] | undefined;
  /** The tool calls that the answer does not show. */
  readonly calls?: readonly KeptCall[] | undefined;
  /** The calls with effects at any depth, apart from those whose results the answer shows. */
  readonly made?: readonly MadeCall[] | undefined;
  /** The steps whose subtasks have had effects, and have no recorded result. */
  readonly partialSteps?: readonly string[] | undefined;
  /** Of models. The name is the digest of the request. */
  readonly responses?: readonly KeptStep[] | undefined;
  /** The task whose idempotency keys the other steps get. */
  readonly keysOf?: string | undefined;
}

/** A task whose tools were running when its turn ended. */
export interface RunningTools {
  readonly task: string;
  /** How and when the turn ended. */
  readonly state: TurnState;
  readonly since: number;
  /** The answer lacks no call that it should have. */
  readonly isWhole: boolean;
  /** Those that still run, and the calls around them. */
  readonly calls?: readonly CalledTool[];
}

/** What later turns need from the history of a turn's task, which expires long before the conversation. */
export interface TurnMemory {
  readonly calls?: readonly ToldCall[] | undefined;
  readonly running?: readonly RunningTools[] | undefined;
  readonly work?: KeptWork | undefined;
  readonly search?: CutSearch | undefined;
  /** In a failed turn: the ids of the calls whose tools never began. */
  readonly unstarted?: readonly string[] | undefined;
  /** The model has refused the request for its length. */
  readonly isTooLong?: boolean | undefined;
}

export const turn = z.object({
  number: z.int().meta({ description: 'From 1, without gaps.' }),
  task: z.string().meta({ description: 'The workflow that answers.' }),
  user: z.string().meta({ description: 'The end user who sent the message.' }),
  at: z.string(),
  state: z.enum(TURN_STATES),
  question: chatMessage,
  answer: chatMessage.meta({ description: 'While the turn is open, the store has only the parts that it began with.' }),
  error: z.object({ code: z.string(), message: z.string() }).optional().meta({ description: 'Why the turn failed.' }),
  replaced: z.literal(true).optional().meta({ description: 'An edit or a new answer has replaced this turn.' }),
  submission: z.record(z.string(), z.unknown()).meta({ description: 'The input and options of the workflow.' }),
});
export type Turn = z.infer<typeof turn> & { readonly memory?: TurnMemory | undefined };

export const conversationId = z
  .string()
  .regex(/^[\w.:-]{1,200}$/, { error: (issue) => `${show(issue.input)} is not the id of a conversation` });

export const conversationQuery = z.strictObject({
  chat: name.optional().meta({ description: 'Only the conversations of this chat.' }),
  tenant: tenantFilter,
  owner: z
    .string()
    .min(1)
    .max(1000)
    .optional()
    .meta({ description: 'Only the conversations of this end user or group.' }),
  ...pageQuery,
});

export const transcriptQuery = z.strictObject({
  before: z.coerce.number().int().min(1).optional().meta({ description: 'Only turns with a lower number.' }),
  limit: pageQuery.limit.meta({ description: 'How many of the latest turns.' }),
});

export const transcript = conversation.extend({
  items: z.array(turn.omit({ submission: true })).meta({ description: 'Its latest turns, oldest first.' }),
});
export type Transcript = z.infer<typeof transcript>;

/** Precedes the id of a conversation in the order key of its turns. */
export const ORDER_KEY_PREFIX = 'chat:';
