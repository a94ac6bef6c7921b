// Keeps the turn of a chat from repeating the calls of the turn that it replaces, and calls that are still running.

import { decodeValue } from '../agent/durable/values.js';
import { canonical } from '../base/json/digest.js';
import type { CalledTool, KeptCall, KeptStep, KeptWork } from '../features/conversations/contract.js';
import { ToolFailed } from '../features/models/errors.js';
import { effectsText } from '../features/workflows/tool-failures.js';
import type { CallResult } from './call.js';
import { type Exact, fromExact } from './exact.js';
import type { Outcome } from './tool-run.js';

// The user sees only the first line.
const STILL_RUNNING =
  'The tool was not called, because its call for an earlier message is still running.\nDo not call it again now. A later message will have its result.';
const ALREADY_RUN =
  'The tool was not called, because it has already run for this message.\nCall it again only for additional work.';

export interface Earlier {
  readonly work?: KeptWork | undefined;
  /** The finished calls of a regenerated answer. The model sees them, but `prepareStep` may force it to call again. */
  readonly shown?: readonly CalledTool[] | undefined;
  /** The calls of earlier turns that still have no result. */
  readonly running?: readonly CalledTool[] | undefined;
}

export class EarlierWork {
  readonly #responses: KeptStep[];
  readonly #calls: KeptCall[];
  readonly #shown: readonly CalledTool[];
  readonly #running: readonly CalledTool[];
  readonly #coversOtherInput: boolean;
  /** By tool: the round in which a model was told about its earlier calls. */
  readonly #toldIn = new Map<string, unknown>();

  /** `coversOtherInput`: a call with other input may be the same request in other words. */
  constructor({ work = {}, shown = [], running = [] }: Earlier, coversOtherInput: boolean) {
    const { responses = [], calls = [] } = work;
    this.#shown = shown;
    this.#responses = [...responses];
    this.#calls = [...calls];
    this.#running = running;
    this.#coversOtherInput = coversOtherInput;
  }

  /** `request`: its digest. Each response is returned once. */
  takeResponse(request: string): CallResult | undefined {
    const kept = take(this.#responses, ({ name }) => name === request);
    if (kept === undefined) return undefined;
    const { provider, model, reason, answer, tokens, cost, saved } = fromExact(decodeValue(kept) as Exact<CallResult>);
    return { provider, model, reason, answer, tokens, cost: {}, saved: saved ?? cost };
  }

  /** The code that replaces the tool in this call. Undefined if the tool may run. */
  takeCall({ name, input }: CalledTool, round: unknown): (() => unknown) | undefined {
    const isSame = (call: CalledTool): boolean => call.name === name && canonical(call.input) === canonical(input);
    const mayBeSame = (call: CalledTool): boolean => (this.#coversOtherInput ? call.name === name : isSame(call));
    const kept = take(this.#calls, isSame);
    if (kept !== undefined) return () => outcomeOf(kept).output;
    if (this.#running.some(mayBeSame)) return () => Promise.reject(ToolFailed(STILL_RUNNING));
    const similar = this.#calls.filter(mayBeSame);
    if (similar.length === 0 && !this.#shown.some(mayBeSame)) return undefined;
    if ((this.#toldIn.get(name) ?? round) !== round) return undefined;
    this.#toldIn.set(name, round);
    const done = similar.map(
      (call) => ({ ...outcomeOf(call), id: '', name, input: call.input, state: 'returned', inner: [] }) as const,
    );
    return () => Promise.reject(ToolFailed(ALREADY_RUN + effectsText(done)));
  }
}

const outcomeOf = (call: KeptCall): Outcome =>
  call.isTask ? { output: decodeValue(call), told: null } : fromExact(decodeValue(call) as Exact<Outcome>);

function take<T>(items: T[], fits: (item: T) => boolean): T | undefined {
  const index = items.findIndex(fits);
  return index === -1 ? undefined : items.splice(index, 1)[0];
}
