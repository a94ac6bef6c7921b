// The position of a model call, from which its step is named.
//
//   the first call of a conversation   '2'       the number is that of its first execution
//   a call with the results of tools   '2.3'     by the answer that asked for these tools (tool-calls.ts)
import type { PromptDigests } from './identity.js';

export interface Turn {
  readonly conversation: string;
  readonly round: number;
  readonly prompt: PromptDigests;
  /** Of a first call: a digest that is recorded with its start, and identifies the conversation in its task. */
  readonly identity?: string;
}

export const positionOf = ({ conversation, round }: Omit<Turn, 'prompt'>): string =>
  round === 1 ? conversation : `${conversation}.${round}`;
export const modelStep = (position: string): string => `model ${position}`;
