// The guard that every tool call in the tree of a chat's turn passes, whichever task or page would run it.
//
// Invariant: a call that has had effects for this message, at any depth, is not made again unless the model asks once
// more after being told so. One that still runs, or would repeat its own steps, is not made at all.

import { canonical } from '../../base/json/digest.js';
import { decodeValue } from '../../core/adapter/history.js';
import type { CalledTool, KeptCall, KeptStep, KeptWork, MadeCall } from '../chat/conversations/contract.js';
import type { CallResult } from './call.js';
import { type Exact, fromExact } from './exact.js';
import type { RecordedCall } from './history/tool-calls.js';
import { effectsText } from './history/tool-failures.js';
import { ToolFailed } from './models/errors.js';
import type { Outcome } from './step-records.js';

// The user sees only the first line.
const STILL_RUNNING =
  'The tool was not called, because its call for an earlier message is still running.\nDo not call it again now. A later message will have its result.';
const ALREADY_RUN =
  'The tool was not called, because it has already run for this message.\nCall it again only for additional work, or if it only reads.';
const PARTLY_RUN =
  'The tool was not called, because it has already done part of its work for this message. Write a new message to continue.\nDo not call it again now. Tell the user what has been done.';

export interface Earlier {
  readonly work?: KeptWork | undefined;
  /** For a regenerated answer: the calls with effects in the trees of the earlier answers. */
  readonly made?: readonly MadeCall[] | undefined;
  /** The calls of earlier turns that still have no result. */
  readonly running?: readonly CalledTool[] | undefined;
}

export class EarlierWork {
  readonly #responses: KeptStep[];
  readonly #calls: KeptCall[];
  readonly #made: readonly MadeCall[];
  readonly #running: readonly CalledTool[];
  /** By tool: the round in which a model was told about its earlier calls. */
  readonly #toldIn = new Map<string, unknown>();

  constructor({ work = {}, made = [], running = [] }: Earlier) {
    const { responses = [], calls = [] } = work;
    this.#made = made.filter((call) => !calls.some((kept) => isSame(kept, call)));
    this.#responses = [...responses];
    this.#calls = [...calls];
    this.#running = running;
  }

  /** `request`: its digest. Each response is returned once. */
  takeResponse(request: string): CallResult | undefined {
    const kept = take(this.#responses, ({ name }) => name === request);
    if (kept === undefined) return undefined;
    const { provider, model, reason, answer, tokens, cost, saved } = fromExact(decodeValue(kept) as Exact<CallResult>);
    return { provider, model, reason, answer, tokens, cost: {}, saved: saved ?? cost };
  }

  /** The code that replaces the tool in this call. Undefined if the tool may run. */
  takeCall(asked: CalledTool, round: unknown): (() => unknown) | undefined {
    const { name } = asked;
    // A call with other input may be the same request in other words.
    const mayBeSame = (call: CalledTool): boolean => call.name === name;
    const kept = take(this.#calls, (call) => isSame(call, asked));
    if (kept !== undefined) return () => outcomeOf(kept).output;
    if (this.#running.some(mayBeSame)) return refusal(STILL_RUNNING);
    const earlier = [...this.#made, ...this.#calls].filter(mayBeSame).map(reportOf);
    if (earlier.some(({ state }) => state !== 'returned')) return refusal(PARTLY_RUN);
    if (earlier.length === 0 || (this.#toldIn.get(name) ?? round) !== round) return undefined;
    this.#toldIn.set(name, round);
    return refusal(ALREADY_RUN + effectsText(earlier));
  }
}

/** The code of a call that does not run. */
const refusal = (text: string) => (): Promise<never> => Promise.reject(ToolFailed(text));

const isSame = (a: CalledTool, b: CalledTool): boolean =>
  a.name === b.name && canonical(a.input) === canonical(b.input);

function reportOf(call: MadeCall | KeptCall): RecordedCall {
  const common = { id: '', name: call.name, input: call.input, inner: [] };
  if ('isTask' in call) return { ...outcomeOf(call), ...common, state: 'returned' };
  return { ...common, state: call.isPartial ? 'interrupted' : 'returned' };
}

const outcomeOf = (call: KeptCall): Outcome =>
  call.isTask ? { output: decodeValue(call), told: null } : fromExact(decodeValue(call) as Exact<Outcome>);

function take<T>(items: T[], fits: (item: T) => boolean): T | undefined {
  const index = items.findIndex(fits);
  return index === -1 ? undefined : items.splice(index, 1)[0];
}
