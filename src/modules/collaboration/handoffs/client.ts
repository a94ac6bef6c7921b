// client.handoffs: lists the handoffs of a task, and accepts or declines handoff requests. Handoffs are kept in the
// task store.

import { type Calls, directCalls } from '../../../base/calls.js';
import { checkJson } from '../../../base/json/encode.js';
import { isoTime } from '../../../base/time/clock.js';
import { checkOptions } from '../../../base/validation/options.js';
import { validate } from '../../../base/validation/validate.js';
import { CallerContext } from '../../../core/context/caller-context.js';
import { type Marked, marked, markOfTasks } from '../../../core/policies/untrusted/marked.js';
import {
  type Handoff,
  type HandoffTerms,
  handoffTerms,
  readHandoffId,
  toHandoffId,
} from '../../../core/ports/handoffs/contract.js';
import { idOfKey } from '../../../core/queue/submit/prepare.js';
import { LeaseLost, TaskNotFound } from '../../../core/queue/task/errors.js';
import type { StoredHandoff } from '../../../core/queue/task/lookup.js';
import { isProcessOf } from '../../../core/registry/contract.js';
import type { Transfer } from '../../../core/tasks/effects/store.js';
import { Threads } from '../threads/client.js';
import { MAX_METADATA } from '../threads/contract.js';
import type { ThreadHost } from '../threads/ports.js';
import { HandoffNotFound, HandoffOver, NotAsked, TooManyHandoffs } from './errors.js';

/** The stored JSON of a request and its response. */
type Request = HandoffTerms & { readonly from: string; readonly at: string };
interface Answer extends Marked {
  readonly accepted: boolean;
  readonly by: string;
  readonly reason?: string;
  readonly at: string;
}

/** The attempt that hands off its task. */
export interface SourceAttempt {
  /** The id of the task. */
  readonly id: string;
  /** The fencing token of the attempt. */
  readonly token: number;
  /** The agent that runs it. */
  readonly agent: string;
}

export interface HandoffAsked {
  /** The id of the handoff. */
  readonly id: string;
  /** Its number among the handoffs of the task. */
  readonly number: number;
  /** The thread about the handoff, and the message that gives the reason. */
  readonly thread: string;
  /** The id of that message. */
  readonly message: string;
}

/** Transfers of running tasks, as `client.handoffs`. See docs/guides/collaboration.md. */
export class Handoffs {
  readonly #instance: ThreadHost;
  readonly #identity: string;
  readonly #calls: Calls;
  readonly #callerContext: CallerContext;

  /** Use client.handoffs. `identity`: the name under which requests are accepted or declined. */
  constructor(
    instance: ThreadHost,
    identity: string,
    calls: Calls = directCalls,
    callerContext = new CallerContext(instance.ports.tasks, {}),
  ) {
    this.#callerContext = callerContext;
    this.#calls = calls;
    this.#instance = instance;
    this.#identity = identity;
  }

  /** The handoffs of a task, oldest first. */
  async list(task: string | { readonly id: string }): Promise<readonly Handoff[]> {
    const id = typeof task === 'string' ? task : task.id;
    const found = await this.#callerContext.pass(await this.#list(id));
    if (found.length > 0) await this.#callerContext.readTasks([id]);
    return found;
  }

  async #list(id: string): Promise<readonly Handoff[]> {
    return (await this.#instance.ports.tasks.handoffs(id)).map((stored, i) => toHandoff(id, i + 1, stored));
  }

  /**
   * Accepts a handoff, which queues the task for the caller. `id` is the id of the handoff or of its thread. Rejects
   * with NOT_ASKED, HANDOFF_OVER or HANDOFF_NOT_FOUND.
   */
  async accept(id: string): Promise<void> {
    await this.#calls.once({ name: 'handoffs.accept', content: id, by: this.#identity }, async ({ by, key }) => {
      const asked = await this.#find(id, by);
      if (key !== undefined && asked.status === 'accepted' && asked.answered_by === by) return;
      await this.#requireCapability(asked, by);
      await this.#answer(asked, { accepted: true, by }, await this.#transfer(asked.task, asked.capability, by));
    });
  }

  /** Declines a handoff, so that the task resumes under its current capability. Rejects like accept(). */
  async decline(id: string, reason = ''): Promise<void> {
    const spec = { name: 'handoffs.decline', content: [id, reason], by: this.#identity };
    await this.#calls.once(spec, async ({ by, key }) => {
      const asked = await this.#find(id, by);
      if (key !== undefined && asked.status === 'declined' && asked.answered_by === by) return;
      if (asked.agent === undefined) await this.#requireCapability(asked, by);
      await this.#answer(
        asked,
        {
          accepted: false,
          by,
          reason,
          ...marked(reason === '' ? undefined : this.#callerContext.mark),
        },
        await this.#awayFrom(asked, by),
      );
    });
  }

  /** @internal Closes the threads of a task's expired handoffs. */
  async closeExpired(task: string): Promise<void> {
    const threads = this.#threadsOf(this.#identity, this.#callerContext);
    for (const { id, status } of await this.#list(task)) {
      const thread = threadOf(id);
      if (status === 'expired' && (await this.#instance.ports.threads.find(thread))?.status === 'open')
        await threads.close(thread);
    }
  }

  #threadsOf(identity: string, callerContext: CallerContext): Threads {
    // The id of the thread must follow from that of the handoff alone.
    const deps = { identity, caller: undefined, calls: directCalls, callerContext, hasSharedKeys: true };
    return new Threads(this.#instance, deps);
  }

  async #requireCapability({ id, capability }: Handoff, by: string): Promise<void> {
    const agent = (await this.#instance.agents()).get(by);
    if (agent?.capabilities.some(({ name }) => name === capability) !== true)
      throw NotAsked(by, id, `agents that offer '${capability}'`);
  }

  /**
   * A task that was offered under its own capability would return to a queue that the declining agent reads. It is
   * assigned to the requester instead, or to a peer that has not declined it. Without either, it returns to that queue,
   * since a task that is assigned to an absent agent may never run.
   */
  async #awayFrom({ task, capability, from }: Handoff, by: string): Promise<Transfer | undefined> {
    const current = await this.#instance.ports.tasks.find(task);
    if (current?.capability !== capability || current.assigned_to !== undefined) return undefined;
    const declined = (await this.#list(task)).filter(({ status }) => status === 'declined');
    const decliners = [by, ...declined.map((one) => one.answered_by!)];
    const willing = (await this.#instance.agents())
      .byCapability(capability)
      .filter(
        (agent) => agent.status !== 'offline' && !agent.draining && !decliners.some((id) => isProcessOf(agent, id)),
      );
    const next = willing.find(({ agent_id }) => agent_id === from) ?? willing[0];
    return next && this.#transfer(task, capability, next.agent_id);
  }

  async #find(id: string, by: string): Promise<Handoff> {
    const task = readHandoffId(id)?.task ?? (await this.#instance.ports.threads.find(id))?.task;
    const number = readHandoffId(id)?.number;
    const all = task === undefined ? [] : await this.#list(task);
    const found = number === undefined ? all.find((one) => threadOf(one.id) === id) : all[number - 1];
    if (found === undefined) throw HandoffNotFound(id);
    if (found.agent !== undefined && found.agent !== by) throw NotAsked(by, id, `agent '${found.agent}'`);
    return found;
  }

  async #answer(asked: Handoff, answer: Omit<Answer, 'at'>, transfer?: Transfer): Promise<void> {
    const { ports, emitter, taskCommands } = this.#instance;
    const { id, task, capability, from } = asked;
    const { number } = readHandoffId(id)!;
    const text = JSON.stringify({ ...answer, at: isoTime(ports.clock.now()) });
    const { outcome, ready } = await ports.tasks.answerHandoff({ id: task, number, answer: text, transfer });
    if (outcome !== 'answered') throw HandoffOver(id);
    taskCommands.release(ready);
    const about = { handoff: id, task, capability, from, by: answer.by };
    if (answer.accepted) emitter.emit('agent.handoff.accepted', about);
    else emitter.emit('agent.handoff.declined', { ...about, reason: answer.reason ?? '' });
  }

  async #transfer(task: string, capability: string, agent: string | undefined): Promise<Transfer> {
    const body = await this.#instance.ports.tasks.body(task);
    if (body === undefined) throw TaskNotFound(task);
    const { assigned_to: _, ...message } = JSON.parse(body) as Record<string, unknown>;
    const next = { ...message, capability, ...(agent === undefined ? {} : { assigned_to: agent }) };
    return { capability, agent, body: JSON.stringify(next) };
  }

  /**
   * Hands off a running task immediately. The caller must then suspend its attempt on `#handoff:<number>`. Rejects with
   * TOO_MANY_HANDOFFS or LEASE_LOST.
   */
  async give(attempt: SourceAttempt, terms: HandoffTerms): Promise<number> {
    const { capability, agent } = terms;
    const by = agent ?? capability;
    const number = await this.#request(attempt, terms, await this.#transfer(attempt.id, capability, agent), by);
    const { id: task, agent: from } = attempt;
    const handoff = toHandoffId(task, number);
    this.#instance.emitter.emit('agent.handoff.accepted', { handoff, task, capability, from, by });
    return number;
  }

  /** Requests a handoff of a running task, and opens a thread about it. Otherwise like give(). */
  async ask(attempt: SourceAttempt, terms: HandoffTerms): Promise<HandoffAsked> {
    const number = await this.#request(attempt, terms);
    const { id: task, agent: from } = attempt;
    const { capability, agent, reason, context } = terms;
    const id = toHandoffId(task, number);
    const { tasks } = this.#instance.ports;
    const threads = this.#threadsOf(from, new CallerContext(tasks, { untrusted: await markOfTasks(tasks, [task]) }));
    const idempotencyKey = threadKey(id);
    const thread = await threads.open(`Handoff of task ${task}`, {
      task,
      idempotencyKey,
      with: agent === undefined ? [] : [agent],
    });
    const whole = { handoff: id, capability, ...(context === undefined ? {} : { context }) };
    // A context that does not fit into a message can be read from the handoff.
    const fits = Buffer.byteLength(JSON.stringify(whole)) <= MAX_METADATA;
    const metadata = fits ? whole : { handoff: id, capability, context_omitted: true };
    const message = await thread.send(reason, { type: 'handoff', metadata, idempotencyKey });
    this.#instance.emitter.emit(
      'agent.handoff.requested',
      { handoff: id, task, capability, from, agent, reason },
      { thread: thread.id },
    );
    return { id, number, thread: thread.id, message: message.id };
  }

  async #request(attempt: SourceAttempt, given: HandoffTerms, transfer?: Transfer, by = ''): Promise<number> {
    checkOptions('handOff', given, { capability: true, agent: true, reason: true, context: true });
    checkJson(given.context, 'The context of the handoff');
    const terms = validate(handoffTerms, given, 'The handoff');
    const { ports, config } = this.#instance;
    const { id, token, agent: from } = attempt;
    const at = isoTime(ports.clock.now());
    const request: Request = { ...terms, from, at };
    const answer: Answer = { accepted: true, by, at };
    const recorded = await ports.tasks.handOff({
      id,
      token,
      maxHandoffs: config.MUSTER_MAX_HOPS,
      request: JSON.stringify(request),
      ...(transfer === undefined ? {} : { transfer: { ...transfer, answer: JSON.stringify(answer) } }),
    });
    if (recorded.outcome === 'noted') return recorded.number;
    if (recorded.outcome === 'stale') throw LeaseLost(id);
    const path = (await this.#list(id)).filter(({ status }) => status === 'accepted').map((each) => each.from);
    throw TooManyHandoffs(id, config.MUSTER_MAX_HOPS, [...path, from]);
  }
}

/** The idempotency key of the thread about a handoff, and of its first message. */
const threadKey = (handoff: string): string => `handoff ${handoff}`;
const threadOf = (handoff: string): string => idOfKey(threadKey(handoff));

/** `number`: the position among the task's handoffs, starting at 1. */
export function toHandoff(task: string, number: number, stored: StoredHandoff): Handoff {
  const { at: requested_at, ...request } = JSON.parse(stored.request) as Request;
  const about = { id: toHandoffId(task, number), task, ...request, requested_at };
  if (stored.answer === undefined) return { ...about, status: stored.isExpired === true ? 'expired' : 'requested' };
  const { accepted, by, reason, at, untrusted } = JSON.parse(stored.answer) as Answer;
  return {
    ...about,
    status: accepted ? 'accepted' : 'declined',
    answered_by: by,
    answered_at: at,
    ...(reason === undefined || reason === '' ? {} : { answer: reason }),
    ...marked(untrusted),
  };
}
