// Decides which tab runs the tools of the page.
//
// Invariant: of the tabs that follow a conversation, at most one may run the calls of a step. The route cannot tell which
// tools are the page's, so the first tab that is about to receive any call of the step claims them all.

import { digestOf } from '../../../base/json/digest.js';
import { sleep } from '../../../base/time/clock.js';
import type { UiChunk } from '../../ai/web/parts.js';
import type { Turn } from '../conversations/contract.js';
import type { Taken } from '../protocol.js';
import type { Visit } from './visit.js';

/** Other tabs give the one that has sent the message this long to claim a step. */
const SENDER_FIRST_MS = 200;

export class Claims {
  readonly #visit: Visit;
  readonly #turn: Turn;
  readonly #isSender: boolean;
  /** Of the current step, once it has a call. */
  #mayRun: boolean | undefined;

  constructor(visit: Visit, turn: Turn, isSender: boolean) {
    this.#visit = visit;
    this.#turn = turn;
    this.#isSender = isSender;
  }

  /** The calls that this tab must not run. Pass all chunks of the turn, in order. */
  async takenAmong(chunks: readonly UiChunk[]): Promise<Taken> {
    const taken: unknown[] = [];
    for (const { type, toolCallId, providerExecuted } of this.#visit.tab === undefined ? [] : chunks) {
      if (type === 'start-step') this.#mayRun = undefined;
      if (type !== 'tool-input-available' || providerExecuted) continue;
      this.#mayRun ??= await this.#claim(toolCallId);
      if (!this.#mayRun) taken.push(toolCallId);
    }
    return { calls: taken };
  }

  /** The history accepts each `once` key one time. The second key lets the tab recognize its own claim. */
  async #claim(firstCall: unknown): Promise<boolean> {
    const { deps, access, tab } = this.#visit;
    const { clock } = deps;
    const { workflows } = deps.histories;
    const { task, user } = this.#turn;
    if (access.user !== user) return false;
    const [claim, own] = [digestOf(['claim', firstCall]), digestOf(['claim', firstCall, tab])];
    // No state has this version, so nothing is written.
    const has = async (once: string) => (await workflows.write(task, { once, version: -1 })).outcome === 'repeated';
    if (await has(claim)) return has(own);
    if (!this.#isSender) await sleep(clock, SENDER_FIRST_MS);
    if ((await workflows.write(task, { once: claim })).outcome === 'repeated') return has(own);
    await workflows.write(task, { once: own });
    return true;
  }
}
