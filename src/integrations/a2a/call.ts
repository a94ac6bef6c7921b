// One attempt at a task that a remote agent performs. A round is one remote task: its id is recorded with the Muster
// task, every later attempt continues it, and the next round begins only after its end has been recorded. An agent may
// forget a task as soon as it has ended, so an end is trusted wherever it is seen, and a result is recorded immediately.

import { setTimeout as delay } from 'node:timers/promises';
import type { Message, Task } from '@a2a-js/sdk';
import { errorMessage, propertyOf } from '../../base/errors/record.js';
import { digestOf } from '../../base/json/digest.js';
import {
  type Context,
  meteringOf,
  outputOf,
  payerOfTask,
  type RunningTask,
  servicesOf,
  taskOf,
} from '../../core/adapter/index.js';
import type { Amounts } from '../../core/policies/budgets/contract.js';
import type { Reservation } from '../../core/policies/budgets/reservations.js';
import { RETRYABLE_KEY } from '../../core/ports/exposure/contract.js';
import { isUnderBudget } from '../../core/queue/task/lineage.js';
import { remoteSource } from '../../core/queue/task/untrusted/contract.js';
import { isGivenUp, stateOf, submitCleanup } from './cleanup.js';
import { codeOf, failed, failedPermanently, mayPass, REFUSED, refused, UNAVAILABLE } from './errors.js';
import { applyEvent, isEmpty, partOf, type RemoteResult, resultOf, wordsOf } from './parts.js';
import type { Caller, Outgoing, Peer } from './peer.js';
import { Relay } from './relay.js';

/** A remote task is polled in memory for this long after a message, since a suspension costs more. */
const SOON_MS = 1000;
const MIN_POLL_MS = 50;
/** A stream without events for this long is closed, and the task is suspended. */
const IDLE_MS = 10_000;
/** A peer's question is untrusted, and is quoted only up to this length. */
const MAX_QUESTION = 700;
const MAX_PROBLEM = 200;
/** The progress note during an outage. It carries the start from poll to poll, and a replay clears it. */
const OUTAGE_NOTE = /^no response since (\S+Z)\. /;

export interface CallSpec {
  readonly peer: Peer;
  readonly price: Amounts | undefined;
  readonly pollMs: number;
  readonly outageMs: number;
}

/** The record of a round's first message. `task` is null if the agent responded with a message. */
interface Sent {
  readonly task: string | null;
  readonly at: number;
}

export class RemoteCall {
  readonly #spec: CallSpec;
  readonly #peer: Peer;
  readonly #context: Context;
  readonly #task: RunningTask;
  readonly #caller: Caller;
  readonly #relay: Relay;
  #round = 1;
  /** When the last message was sent. */
  #sentAt = 0;
  /** Whether this attempt has read the remote task. */
  #hasRead = false;

  constructor(spec: CallSpec, context: Context) {
    this.#spec = spec;
    this.#peer = spec.peer;
    this.#context = context;
    this.#task = taskOf(context);
    this.#caller = {
      config: servicesOf(context.client).config,
      traceparent: context.traceparent,
      signal: context.signal,
    };
    this.#relay = new Relay(context.emit);
  }

  async run(input: unknown): Promise<RemoteResult> {
    const context = this.#context;
    this.#task.waitWithoutMemory();
    await context.markUntrusted(remoteSource(this.#task.message.capability));
    // A spent budget lets a task resume only if it has a recorded step, and the call may spend the rest of it.
    if (isUnderBudget(this.#task.message)) await context.sleep('begin', 0);
    while ((await this.#task.effects.recall(this.#key('ended'))) !== undefined) this.#round += 1;
    const message = this.#message('start', input);
    const { sent, response } = await this.#start(message);
    this.#sentAt = sent.at;
    if (sent.task !== null) return this.#finish(sent.task, response as Task | undefined);
    const recorded = response === undefined ? await this.#recordedResult() : undefined;
    if (recorded) return recorded;
    const reply = response ?? (await this.#peer.send(this.#caller, message));
    if ('id' in reply) throw await this.#ended(failed(this.#peer.host, 'replaces a reply that was lost'));
    return resultOf(reply);
  }

  /** `response` is undefined if an earlier attempt sent the message. */
  async #start(message: Outgoing): Promise<{ sent: Sent; response: Task | Message | undefined }> {
    const context = this.#context;
    const { price } = this.#spec;
    const { deadline_at } = this.#task.message;
    // Not abortable: without the response, the remote task could not be cancelled.
    const caller = { ...this.#caller, signal: undefined };
    let response: Task | Message | undefined;
    let reservation: Pick<Reservation, 'release'> | undefined;
    let accepted: Sent | undefined;
    try {
      const sent = await context.once(this.#key('sent'), async (): Promise<Sent> => {
        reservation = price && (await payerOfTask(context).setAside(price));
        response = await this.#peer.send(caller, message, deadline_at === undefined ? undefined : { deadline_at });
        if ('id' in response && !(response.id.length > 0 && response.id.length <= 1000))
          throw refused(this.#peer.host, 'its task has no id of 1 to 1000 characters');
        accepted = { task: 'id' in response ? response.id : null, at: this.#now() };
        await this.#recordResult(response);
        return accepted;
      });
      // After the record, so that a message that has to be repeated finds its price still in the budget.
      if (price !== undefined) await this.#task.effects.once(this.#key('charged'), () => this.#charge(sent));
      await reservation?.release();
      const { task } = sent;
      const key = this.#key('cleanup');
      if (task !== null && !(response !== undefined && this.#hasEnded(response as Task)))
        await this.#task.effects.once(key, () =>
          servicesOf(context.client).throughOutages(context.signal, () => submitCleanup(context, key, task)),
        );
      return { sent, response };
    } catch (error) {
      // The task ended before its charge or its cleanup task was stored.
      if (accepted !== undefined && isGivenUp(await stateOf(context, context.id))) {
        await this.#charge(accepted);
        if (accepted.task !== null)
          await this.#peer
            .cancel(caller, accepted.task)
            .catch((failure) => context.log.warn(`The remote task was not cancelled: ${errorMessage(failure)}`));
      }
      throw error;
    }
  }

  /** Unlike the settlement of a reservation, this counts once even if another attempt repeats it. */
  async #charge({ at }: Sent): Promise<void> {
    const { price } = this.#spec;
    const { client } = this.#context;
    const options = { id: `remote:${this.#round}:${at}`, isOver: servicesOf(client).isClosed };
    if (price !== undefined) await meteringOf(client).spend(payerOfTask(this.#context).spender(), price, options);
  }

  async #finish(id: string, first: Task | undefined): Promise<RemoteResult> {
    const { TaskState: State } = this.#peer.sdk;
    const { host } = this.#peer;
    let mayStream = true;
    /** The task as a response or a stream has shown it since the last poll. */
    let seen = first;
    for (let known = first?.artifacts.length ? first : undefined; ; known = undefined) {
      const [task, isStreamed] = await this.#orLater(
        async () =>
          [
            known ?? (await this.#read(id, seen)),
            (await this.#peer.card(this.#caller)).capabilities?.streaming === true,
          ] as const,
        this.#hasRead,
      );
      this.#hasRead = true;
      seen = undefined;
      if (task === undefined) return this.#forgotten();
      if (isStreamed) await this.#relay.snapshot(task.artifacts);
      const text = wordsOf(task.status?.message?.parts);
      const said = text === '' ? '' : `: ${this.#peer.quote(this.#caller, text)}`;
      switch (task.status?.state) {
        case State.TASK_STATE_COMPLETED:
          await this.#recordResult(task);
          if (this.#relay.isStale) throw this.#suspend(0);
          if (!isEmpty(resultOf(task))) return resultOf(task);
          return resultOf((await this.#orLater(() => this.#peer.get(this.#caller, id, true))) ?? task);
        case State.TASK_STATE_FAILED: {
          const isPermanent = task.status.message?.metadata?.[RETRYABLE_KEY] === false;
          throw await this.#ended((isPermanent ? failedPermanently : failed)(host, `failed${said}`));
        }
        case State.TASK_STATE_REJECTED:
          throw await this.#ended(refused(host, `it rejected the task${said}`));
        case State.TASK_STATE_CANCELED:
          if (await this.#wasCleanedUp()) throw await this.#ended(undefined);
          throw await this.#ended(refused(host, `it cancelled the task${said}`));
        case State.TASK_STATE_AUTH_REQUIRED:
          throw refused(host, `it requires further authentication${said}`);
        case State.TASK_STATE_INPUT_REQUIRED:
          seen = await this.#answer(task, text);
          if (seen !== undefined) mayStream = true;
      }
      if (seen !== undefined && this.#hasEnded(seen)) continue;
      if (isStreamed && mayStream && !this.#relay.isStale) {
        mayStream = false;
        await this.#note(`waits for the remote agent at ${host}${said}`);
        seen = await this.#task.lendSlot(`the remote agent at ${host}`, () => this.#follow(task));
      } else if (this.#now() - this.#sentAt < SOON_MS) {
        await delay(this.#pollMs(), undefined, { signal: this.#context.signal });
      } else {
        await this.#note(`waits for the remote agent at ${host}${said}`);
        throw this.#suspend(this.#pollMs());
      }
    }
  }

  /** Polls the task. If its end has been seen, the poll can only add artifacts that a response or a stream omitted. */
  async #read(id: string, seen: Task | undefined): Promise<Task | undefined> {
    if (seen === undefined || !this.#hasEnded(seen)) return this.#peer.get(this.#caller, id);
    if (!this.#isCompleted(seen)) return seen;
    const polled = await this.#peer.get(this.#caller, id).catch((error) => {
      const isRemote = codeOf(error) === UNAVAILABLE || codeOf(error) === REFUSED;
      if (!isRemote || isEmpty(resultOf(seen))) throw error;
      this.#context.log.debug(`Using the final response, since the poll has failed: ${errorMessage(error)}`);
    });
    return polled && this.#isCompleted(polled) && polled.artifacts.length > 0 ? polled : seen;
  }

  /** Records the result of a reply or of a completed task, or null if it is too large. */
  async #recordResult(response: Task | Message): Promise<void> {
    if ('id' in response && !this.#isCompleted(response)) return;
    const { effects } = this.#task;
    const key = this.#key('result');
    await effects.record(key, resultOf(response)).catch((error) => {
      if (propertyOf(error, 'code') !== 'NOT_SUPPORTED') throw error;
      return effects.record(key, null);
    });
  }

  /** undefined: the work is not known to be finished. */
  async #recordedResult(): Promise<RemoteResult | null | undefined> {
    const { effects } = this.#task;
    const key = this.#key('result');
    return (await effects.recall(key)) === undefined ? undefined : effects.once(key, () => null);
  }

  /** The agent no longer knows the task. */
  async #forgotten(): Promise<RemoteResult> {
    const { host } = this.#peer;
    const result = await this.#recordedResult();
    if (result) return result;
    if (result === undefined) throw await this.#ended(failed(host, 'is no longer known there'));
    const why = 'completed, but its result was lost and is no longer known there. A replay repeats the work';
    throw await this.#ended(failedPermanently(host, why));
  }

  /** Relays the stream until the task stops working, or the stream is idle or breaks. Resolves to the task by then. */
  async #follow(from: Task): Promise<Task> {
    let task = from;
    const { signal, log } = this.#context;
    const { stopping } = this.#task;
    const { TASK_STATE_WORKING, TASK_STATE_SUBMITTED } = this.#peer.sdk.TaskState;
    const closed = new AbortController();
    const idle = setTimeout(() => closed.abort(), Math.min(IDLE_MS, this.#spec.pollMs));
    const caller = { ...this.#caller, signal: AbortSignal.any([signal, stopping, closed.signal]) };
    try {
      for await (const event of this.#peer.subscribe(caller, task.id)) {
        // A stale relay needs another attempt soon, but the end often follows a replacement and must not be missed.
        if (!this.#relay.isStale) idle.refresh();
        task = applyEvent(task, event);
        await this.#recordResult(task);
        const { payload } = event;
        if (payload?.$case === 'task') await this.#relay.snapshot(payload.value.artifacts);
        if (payload?.$case === 'artifactUpdate' && payload.value.artifact !== undefined)
          await this.#relay.update(payload.value.artifact, payload.value.append);
        const state = payload !== undefined && 'status' in payload.value ? payload.value.status?.state : undefined;
        if (![undefined, TASK_STATE_WORKING, TASK_STATE_SUBMITTED].includes(state)) break;
      }
    } catch (error) {
      signal.throwIfAborted();
      if (caller.signal.aborted) return task;
      if (codeOf(error) !== UNAVAILABLE && codeOf(error) !== REFUSED) throw error;
      log.debug(`Polling, since the stream has ended: ${errorMessage(error)}`);
    } finally {
      clearTimeout(idle);
      closed.abort();
    }
    return task;
  }

  /**
   * Asks a person until the agent accepts the answer. Resolves to the task in the response, or to undefined if the
   * answer was sent before, and the agent has yet to read it.
   */
  async #answer(task: Task, question: string): Promise<Task | undefined> {
    const { host } = this.#peer;
    const { message, timestamp } = task.status!;
    const first = this.#key(`question ${digestOf([message?.messageId || timestamp || '', question]).slice(0, 16)}`);
    await this.#task.effects.once(`${first} noted`, () => this.#note(`the remote agent at ${host} requires input`));
    for (let count = 1, before = ''; ; count++) {
      const key = count === 1 ? first : `${first} ${count}`;
      const asked = this.#peer.quote(this.#caller, question, MAX_QUESTION - before.length);
      const decision = await this.#context.decision(key, {
        question: `The remote agent at ${host} ${before}asks: ${asked}`,
      });
      if (!decision.approved) throw refused(host, `its question was ${decision.outcome}`);
      const answer = this.#message(key, decision.data ?? decision.comment ?? 'yes');
      let answered: Task | undefined;
      // When the answer was accepted, or why it was not.
      const sent = await this.#task.effects.once(key, async () => {
        const response = await this.#orLater(() => this.#sendAnswer(answer, task));
        if (typeof response === 'string') return this.#peer.quote(this.#caller, response, MAX_PROBLEM);
        answered = 'id' in response ? response : task;
        await this.#recordResult(answered);
        return this.#now();
      });
      if (typeof sent === 'number') {
        this.#sentAt = sent;
        return answered;
      }
      before = `rejected the answer with ${sent}, and `;
    }
  }

  /** The question may have expired since the last poll. If the task has then ended, the answer is dropped. */
  async #sendAnswer(answer: Outgoing, task: Task): Promise<Task | Message | string> {
    try {
      return await this.#peer.answer(this.#caller, answer, task);
    } catch (error) {
      if (codeOf(error) !== REFUSED) throw error;
      const polled = await this.#peer.get(this.#caller, task.id);
      if (polled === undefined || !this.#hasEnded(polled)) throw error;
      return polled;
    }
  }

  /**
   * A short outage does not fail a task whose remote task may be running: that would discard paid work. `hasSucceeded`:
   * the same call has succeeded in this attempt, so an earlier outage is over.
   */
  async #orLater<T>(call: () => Promise<T>, hasSucceeded = false): Promise<T> {
    const context = this.#context;
    try {
      return await call();
    } catch (error) {
      if (!mayPass(error)) throw error;
      const { progress } = (await servicesOf(context.client).tasks.find(context.id)) ?? {};
      const now = this.#now();
      const noted = Date.parse(OUTAGE_NOTE.exec(progress?.note ?? '')?.[1] ?? '');
      const since = !hasSucceeded && noted >= this.#sentAt ? noted : now;
      if (now - since >= this.#spec.outageMs) throw error;
      if (since === now) context.log.warn(errorMessage(error));
      await this.#note(`no response since ${new Date(since).toISOString()}. ${errorMessage(error)}`);
      if (!this.#hasRead) outputOf(context).keepEarlier();
      const askedMs = Math.min(Number(propertyOf(error, 'retryAfterMs') ?? 0), 86_400_000);
      throw this.#suspend(Math.max(this.#pollMs(), Math.ceil(askedMs)));
    }
  }

  #note(text: string): Promise<void> {
    return this.#context.progress(0, text.slice(0, 300));
  }

  /** Whether this fleet cancelled the remote task, in which case the Muster task has been replayed since. */
  async #wasCleanedUp(): Promise<boolean> {
    const cleanup = await this.#task.effects.recall(this.#key('cleanup'));
    return cleanup !== undefined && (await stateOf(this.#context, JSON.parse(cleanup))) === 'completed';
  }

  /** Records the end of the round, and resolves to what to throw. Without an error, the next round begins immediately. */
  async #ended(error: Error | undefined): Promise<Error> {
    await this.#task.effects.once(this.#key('ended'), () => true);
    return error ?? this.#suspend(0);
  }

  /** Unlike context.sleep(), this records no step, so a task may be polled any number of times. */
  #suspend(afterMs: number): Error {
    this.#context.signal.throwIfAborted();
    return this.#task.suspend(afterMs);
  }

  /** The id is the same in every attempt of a round, so that the agent can recognize a repetition. */
  #message(purpose: string, value: unknown): Outgoing {
    const { MUSTER_PREFIX } = this.#caller.config;
    return { messageId: digestOf([MUSTER_PREFIX, this.#context.id, this.#round, purpose, [partOf(value)]]), value };
  }

  #isCompleted({ status }: Task): boolean {
    return status?.state === this.#peer.sdk.TaskState.TASK_STATE_COMPLETED;
  }

  #hasEnded({ status }: Task): boolean {
    const { TaskState: State } = this.#peer.sdk;
    const ends = [
      State.TASK_STATE_COMPLETED,
      State.TASK_STATE_FAILED,
      State.TASK_STATE_REJECTED,
      State.TASK_STATE_CANCELED,
    ];
    return status !== undefined && ends.includes(status.state);
  }

  /** A quarter of the time waited so far, which bounds both the delay of the result and the number of polls. */
  #pollMs(): number {
    return Math.ceil(Math.min(this.#spec.pollMs, Math.max(MIN_POLL_MS, (this.#now() - this.#sentAt) / 4)));
  }

  #key(what: string): string {
    return `remote ${this.#round} ${what}`;
  }

  #now(): number {
    return servicesOf(this.#context.client).clock.now();
  }
}
