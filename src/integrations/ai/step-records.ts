// What the steps of model calls and tool calls store in the history.
import type { CallResult } from './call.js';
import type { PromptDigests } from './identity.js';
import type { Part } from './protocol.js';
import type { ShownMessage } from './transcript.js';

/** By the place of a call in its answer: what the model was told about a call that the SDK has not executed. */
export type Rejected = Readonly<Record<number, Part>>;

/** The result of a model step, as the timeline shows it. */
export interface ModelRecord extends CallResult {
  /** Digests of the prompt, by which a replay recognizes the call. */
  readonly prompt: PromptDigests;
  /** The messages since the last answer, and the instructions if they have changed, as shortened text. */
  readonly messages: readonly ShownMessage[];
  /** The tool calls of the previous answer that did not run. */
  readonly rejected?: Rejected;
  /** The ids of its tool calls that other answers in the task had before. */
  readonly reusedIds?: readonly string[];
  /** Set if the call emitted its answer to the task's stream. */
  readonly emitted?: true;
  /** Set in the turn of a chat if the call is not streamed. */
  readonly aside?: true;
  /** Inside ai.stream(): the lengths of the deltas in which each block of text arrived. */
  readonly deltas?: Readonly<Record<string, string>>;
}

/** The result of a tool step, as the timeline shows it. */
export interface ToolRecord {
  /** The name of the tool. */
  readonly tool: string;
  /** What the model wrote for it. */
  readonly input: unknown;
  /** What it returned. */
  readonly output: unknown;
  /** The result of the tool's toModelOutput(), or null if it has none. Absent if that result is not recorded. */
  readonly told?: Part | null | undefined;
}

export type Outcome = Pick<ToolRecord, 'output' | 'told'>;
