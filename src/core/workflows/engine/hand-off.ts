// Implements context.handOff(): transfers the task to another capability, or requests that and waits for the response.

import { untilAborted } from '../../../base/async/on-abort.js';
import { plainTimes } from '../../../base/time/temporal.js';
import { validate } from '../../../base/validation/validate.js';
import type { Marked } from '../../policies/untrusted/marked.js';
import { type Handoff, handoffTerms, readHandoffId } from '../../ports/handoffs/contract.js';
import { handoffKeyOf } from '../../queue/task/rules/reserved-keys.js';
import { shortKey } from './context-steps.js';
import type { Execution } from './execution.js';
import type { Host } from './host.js';
import type { LibraryRules } from './library-rules.js';
import type { HandOffOptions } from './step-options.js';
import { checkExpiry, type Named } from './waits.js';

type Declined = { readonly accepted: false; readonly by?: string; readonly reason?: string };
/** What the task is suspended for after a request. Without `until`, the request is accepted. */
type Pending = { readonly target: string; readonly until: number | undefined };

export class HandOffs {
  readonly #host: Host;
  readonly #execution: Execution;
  /** By receiver: how often this attempt, or a run of a graph's node, has called handOff(). */
  readonly #calls = new WeakMap<object, Map<string, number>>();

  constructor(host: Host, execution: Execution) {
    this.#host = host;
    this.#execution = execution;
  }

  /** Resolves only if the handoff is declined. Otherwise the attempt ends. */
  async handOff(to: string | Named, options: HandOffOptions = { reason: '' }): Promise<Declined> {
    const host = this.#host;
    const execution = this.#execution;
    const calls = this.#calls.getOrInsertComputed(host.calls.node ?? this, () => new Map());
    let count: number | undefined;
    const countCall = (receiver: string): number => {
      count ??= calls.set(receiver, (calls.get(receiver) ?? 0) + 1).get(receiver)!;
      return count!;
    };
    const request = async (): Promise<Declined | Pending> => {
      await execution.beforeHandOff((to as Named)?.name ?? to);
      for (;;) {
        const now = execution.now();
        const answer = await requestHandOff(host, to, options, now, countCall, execution.rules);
        if (!('target' in answer) || answer.until === undefined || !host.isResident) return answer;
        await untilAborted(
          host.reside({ kind: 'suspended', for: [answer.target], afterMs: answer.until - now }),
          host.signal,
        );
      }
    };
    const release = execution.hold();
    const answer = await request().finally(release);
    return 'target' in answer ? execution.suspendFor(answer) : answer;
  }
}

/** `now`: by the clock of the task store. `countCall`: the number of this call among those for the same receiver. */
export async function requestHandOff(
  host: Host,
  to: string | Named,
  options: HandOffOptions,
  now: number,
  countCall: (receiver: string) => number,
  rules?: LibraryRules,
): Promise<Declined | Pending> {
  host.signal.throwIfAborted();
  const { ask = false, expiresMs = 300_000, ...about } = plainTimes(options);
  checkExpiry('The time to wait for an answer', expiresMs);
  const terms = validate(handoffTerms, { ...about, capability: (to as Named)?.name ?? to }, 'The handoff');
  const { handoffs } = host.client;
  const transfers = (await handoffs.list(host.id)).filter(({ status }) => status === 'accepted');
  // A replay skips the code of finished steps, so each step counts its own calls.
  const { step } = host.calls;
  const within = step === undefined ? '' : ` in ${step}`;
  const receiverAfter = (before: number): string => `${before} ${terms.capability} ${terms.agent ?? ''}${within}`;
  const refusal = step !== undefined && transfers.length > 0 ? rules?.handedBack(step, transfers.at(-1)!) : undefined;
  if (refusal !== undefined && (await hasHandedOff(host, transfers, receiverAfter))) throw refusal;
  const receiver = await ofNode(host, receiverAfter(transfers.length));
  const count = countCall(receiver);
  const asked = await host.effects.once(
    `#hand:${shortKey(count === 1 ? receiver : `${receiver} ${count}`)}`,
    async () => {
      const number = ask ? (await handoffs.ask(host, terms)).number : await handoffs.give(host, terms);
      return { number, until: ask ? now + expiresMs : undefined };
    },
  );
  if (host.message.budgeted === true || host.message.tenant !== undefined)
    await host.effects.once(handoffKeyOf(host.token, asked.number), () => true);
  const target = `#handoff:${asked.number}`;
  const answer = await host.effects.recall(target);
  if (answer !== undefined) {
    const { accepted, by, reason, untrusted } = JSON.parse(answer) as {
      accepted: boolean;
      by: string;
      reason?: string;
    } & Marked;
    if (untrusted !== undefined) await host.readUntrusted(untrusted);
    // Once it is accepted, this attempt only has to end.
    return accepted ? { target, until: undefined } : { accepted, by, reason };
  }
  const isOver = asked.until !== undefined && asked.until <= now;
  return isOver ? { accepted: false, reason: 'nobody answered in time' } : { target, until: asked.until };
}

/**
 * A graph skips its finished nodes, so each node has its own requests. The first node keeps the plain key, under which
 * an agent of format 1 may have recorded its request.
 */
async function ofNode({ calls, effects }: Host, receiver: string): Promise<string> {
  const scope = calls.node?.scope;
  if (scope === undefined) return receiver;
  const first = await effects.once(`#hand by:${shortKey(receiver)}`, () => scope);
  return first === scope ? receiver : `${receiver} in ${scope}`;
}

/** Whether the calling step has requested one of the transfers, and the task has since come back. */
async function hasHandedOff(
  { effects }: Host,
  transfers: readonly Handoff[],
  receiverAfter: (before: number) => string,
): Promise<boolean> {
  for (let before = 0; before < transfers.length - 1; before++) {
    const asked = await effects.recall(`#hand:${shortKey(receiverAfter(before))}`);
    if (asked !== undefined && JSON.parse(asked).number === readHandoffId(transfers[before]!.id)!.number) return true;
  }
  return false;
}
