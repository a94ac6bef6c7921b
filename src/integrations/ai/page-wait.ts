// The wait of a chat's turn for the calls of one response that the page runs. See integrations/chat/conversations/page-waits.ts.
//
// Invariant: either all these calls get a result, or the SDK executes none of them, and so ends its loop. It cannot take
// back a call that it has begun, so a wait that ends without results replays the code.

import { flowOf, outputOf, type Steps } from '../../core/adapter/index.js';
import type { PageCalls, PageResult } from '../chat/conversations/page-waits.js';
import type { Pipe } from './pipe.js';

/** An open turn is subject to every deployment, and its code has not finished. Later results continue the stored answer. */
const EXPIRES_MS = 3_600_000;
/** How long a source may be idle before a call counts as removed from it. */
const UNSHOWN_MS = 2000;

export const pageStep = (position: string): string => `ask browser ${position}`;

export interface StreamedCall {
  readonly id: string;
  readonly isForPage: boolean;
}

export class PageWait {
  readonly #steps: Steps;
  readonly #pipe: Pipe;
  readonly #step: string;
  readonly #event: string;
  readonly #calls: readonly StreamedCall[];
  /** The ids of the calls that wait. */
  readonly #ids: readonly string[];
  #results: Promise<readonly PageResult[]> | undefined;

  /** `calls`: all calls of the response at this position. */
  constructor(steps: Steps, pipe: Pipe, position: string, calls: readonly StreamedCall[]) {
    this.#steps = steps;
    this.#pipe = pipe;
    this.#step = pageStep(position);
    this.#event = `browser ${position}`;
    this.#calls = calls;
    const recorded = steps.ended(this.#step)?.output as PageCalls | undefined;
    const ended = steps.ended(this.#event);
    const isClosed = ended !== undefined && ended.output == null;
    const wanted = calls.filter(({ isForPage }) => isForPage).map(({ id }) => id);
    this.#ids = isClosed ? [] : (recorded?.pageCalls ?? wanted);
  }

  /** Reaches the steps of a closed wait, which no tool will. */
  async replayIfClosed(): Promise<void> {
    if (this.#ids.length > 0) return;
    const ended = [this.#step, this.#event].filter((name) => this.#steps.ended(name) !== undefined);
    await Promise.all(ended.map((name) => this.#steps.recall(name)));
  }

  includes(id: string): boolean {
    return this.#ids.includes(id);
  }

  async resultOf(id: string): Promise<PageResult> {
    this.#results ??= this.#wait();
    return (await this.#results)[this.#ids.indexOf(id)]!;
  }

  async #wait(): Promise<readonly PageResult[]> {
    const steps = this.#steps;
    const { pageCalls } = await steps.code(this.#step, () => this.#show());
    if (pageCalls.length === 0) return steps.replay();
    const flow = flowOf(steps.context);
    return (await flow!.event<PageResult[] | null>(this.#event, { expiresMs: EXPIRES_MS })) ?? steps.replay();
  }

  /** The route ends the page's stream at the wait, so all calls must be stored before it. */
  async #show(): Promise<PageCalls> {
    await Promise.all(this.#calls.map(({ id }) => this.#pipe.reach(id, UNSHOWN_MS)));
    await outputOf(this.#steps.context).stored();
    const isShown = this.#ids.every((id) => this.#pipe.hasShown(id));
    return { event: this.#event, pageCalls: isShown ? this.#ids : [] };
  }
}
