// What a library that is built on steps, such as `muster/ai`, may add to the engine.

import type { Handoff } from '../../ports/handoffs/contract.js';
import type { Step } from './step.js';

/** An error of nested() or completion() fails the attempt. */
export interface LibraryRules {
  /** The code of the step `within` begins `step`. */
  nested(step: Step, within: string): Error | undefined;
  /** What handOff() throws if the step `within` repeats its handoff after the task has come back through `last`. */
  handedBack(within: string, last: Handoff): Error | undefined;
  /** The calling code begins a step, or reaches it in a replay. */
  onBegun(): void;
  /** The code has returned. */
  completion(): Error | undefined;
  /** The steps whose results have caused this error, and which a retry therefore repeats. */
  unusable(error: unknown): readonly string[];
  /** Whether the steps around a wait lend the slot. Other steps keep it, since their code may be working meanwhile. */
  blocks(wait: string, around: readonly string[]): boolean;
}
