// What the route of a chat and its transport send to each other. Browsers import this file.
//
//   GET  ?id=ID                a Snapshot of the latest turns
//   GET  ?id=ID&revision=N     the same once the revision differs, or 204 after a while
//   GET  ?id=ID&before=N       a Snapshot of earlier turns
//   GET  ?id=ID&turn=TASK      the TurnEvents of that turn, from its beginning. 'latest': of the open turn, of one that
//                              waits for the page's tools, or 204
//   GET  ?id=ID&turn=TASK:CALL the same after the step of that tool call
//   &tab=TAB                   in any request of a page that follows the conversation: a random id of that page
//   POST a Command             for 'send', the TurnEvents of the new turn, or 204 if there is nothing to answer

import type { UiChunk } from '../ai/web/parts.js';
import type { ChatMessage, MessagePart } from './conversations/contract.js';

/** The header of TurnEvents that has the value of `turn` with which to read them again. */
export const TURN_HEADER = 'muster-turn';

export interface Snapshot {
  /** 0 if the conversation does not exist. */
  readonly revision: number;
  /** An opaque id of this user in this conversation. */
  readonly viewer: string;
  readonly messages: readonly ChatMessage[];
  /** The value of `before` for the turns that precede these messages, if there are any. */
  readonly before?: number;
  /** Whether the latest turn is open, and does not wait for the page. */
  readonly isOpen: boolean;
  /** A tool of a turn that has ended is still running. Its result changes no revision until the turn is read again. */
  readonly hasRunningTools?: true;
}

/** Sent as server-sent events. They are complete if the last chunk is `finish`, `abort` or `error`. */
export type TurnEvent =
  /** The messages up to the turn's question, whenever the page may lack some of them. */
  | { readonly type: 'messages'; readonly messages: readonly ChatMessage[]; readonly before?: number }
  /** The id of the answer, the parts that it has taken over from an earlier turn, and the viewer as in a Snapshot. */
  | { readonly type: 'start'; readonly id: string; readonly kept: readonly UiChunk[]; readonly viewer: string }
  | { readonly type: 'chunks'; readonly chunks: readonly UiChunk[] }
  /** Changes of data parts while no agent writes to the stream. Another connection need not repeat them. */
  | { readonly type: 'status'; readonly chunks: readonly UiChunk[] }
  /** Precedes the chunks of calls that another tab has received first, and may run. */
  | ({ readonly type: 'taken' } & Taken)
  /** Some of the chunks so far were discarded. */
  | { readonly type: 'reset' };

export interface Taken {
  readonly calls: readonly unknown[];
}

/** The result of a tool that the page has run. */
export type ToolResult =
  | { readonly toolCallId: string; readonly errorText: string }
  | { readonly toolCallId: string; readonly output: unknown };

/** Whether this part of a completed answer is a call that waits for the page. */
export const isForPage = (part: MessagePart): boolean => part.state === 'input-available' && !part.providerExecuted;

/** The data of a part of the type `data-approval`. */
export interface ChatApproval {
  /** The task that asks. */
  readonly task: string;
  /** The key of the approval within that task. */
  readonly key: string;
  /** Whether it is still open, or how it ended. */
  readonly state: 'waiting' | 'approved' | 'refused' | 'expired' | 'withdrawn';
  /** While it is waiting: whether this user may decide. Otherwise it waits for your staff. */
  readonly mayDecide?: boolean;
  /** The tool call that needs the approval. */
  readonly toolCallId: string;
  /** The name of that tool. */
  readonly toolName: string;
  /** The input of that call. */
  readonly input: unknown;
}

/** The data of the part `data-delay`, which an open answer gets while a deployment, a limit, a model or a missing agent holds it. */
export interface ChatDelay {
  /** False once the answer continues. */
  readonly isDelayed: boolean;
  /** A sentence for the user. */
  readonly message: string;
}

/** `message`: empty once the answer continues. */
export const delayPart = (message: string) => ({
  type: 'data-delay',
  id: 'delay',
  data: { isDelayed: message !== '', message } satisfies ChatDelay,
});

/** The data of the part `data-ending`, the last one of an answer that was stopped or has failed. */
export type ChatEnding =
  { readonly state: 'stopped' } | { readonly state: 'failed'; readonly code: string; readonly message: string };
