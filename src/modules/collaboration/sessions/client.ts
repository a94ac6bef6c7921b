// client.sessions: a shared record of findings, questions and proposed actions for agents that investigate together.

import type { z } from 'zod';
import type { Call, Calls } from '../../../base/calls.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { Forbidden } from '../../../base/errors/http-errors.js';
import { digestOf } from '../../../base/json/digest.js';
import { asJson } from '../../../base/json/encode.js';
import { limitKey } from '../../../base/names.js';
import { lastOfFull } from '../../../base/paging.js';
import type { Participant } from '../../../base/participant.js';
import { readList } from '../../../base/read-list.js';
import { isoTime, sleep } from '../../../base/time/clock.js';
import { type Duration, plainTimes } from '../../../base/time/temporal.js';
import { checkFilter, checkOptions } from '../../../base/validation/options.js';
import { validate } from '../../../base/validation/validate.js';
import type { CallerContext } from '../../../core/context/caller-context.js';
import { type Decider, type Decision, recordable } from '../../../core/journal/decisions.js';
import { marked } from '../../../core/policies/untrusted/marked.js';
import { SESSION_REFERRER } from '../../../core/ports/retention/store.js';
import { type Owned, requireOwn, storedName } from '../../../core/queue/submit/tenant-names.js';
import { requireDecider } from '../../../core/tasks/approvals/deciders.js';
import { decisionAbout } from '../../../core/tasks/approvals/decision.js';
import type {
  Action,
  ActionType,
  Category,
  Claimed,
  Finding,
  NewAction,
  NewFinding,
  NewTest,
  SessionRecord,
} from './contract.js';
import * as contract from './contract.js';
import {
  ActionDecided,
  ActionNotFound,
  FindingNotFound,
  OwnAction,
  SessionChanged,
  SessionCompleted,
  SessionExists,
  SessionFull,
  SessionNotFound,
} from './errors.js';
import type { SessionHost } from './ports.js';
import type { ActionStep, Claim, PostedFinding, Refusal, StoredSession } from './redis-store.js';
import { actionText, confidenceOf, sameQuestion } from './rules.js';
import type { StoredSummary } from './store.js';

export type SessionContext = Record<string, unknown>;

export interface SessionOptions {
  /** The subject of the investigation. Default: the id. */
  readonly topic?: string;
  /** Data shared with all participants: a JSON object of at most 64 KiB. */
  readonly context?: Readonly<SessionContext>;
  /** The aspect that the caller is investigating. */
  readonly focus?: string;
  /** The action types that need approval. Default: all but 'query'. An agent can add that, but omit none. */
  readonly requireApproval?: readonly ActionType[];
  /** The tenant that it belongs to, for a caller without one, such as a web server. Default: the caller's. */
  readonly tenant?: string;
}

export interface ReadOptions {
  /** The `next` cursor of the previous result. Default: read from the beginning. */
  readonly after?: string;
  /** The page size, up to 100. Default: 50. */
  readonly limit?: number;
}

/** How many times update() tries before it rejects with SESSION_CHANGED. */
const MAX_UPDATE_TRIES = 200;
const MAX_WAIT_MS = 100;
const DEFAULT_CLAIM_MS = 600_000;

/** The actor that the journal records for a decision. Default: this client. */
type JournalOptions = Partial<Decider>;

interface SessionDeps {
  readonly participant: Participant;
  readonly callerContext: CallerContext;
  readonly calls: Calls;
  /** '<task>/<attempt>/' in a handler, otherwise empty. */
  readonly attempt: string;
}

/** Joint investigations, as `client.sessions`. See docs/guides/collaboration.md. */
export class Sessions {
  readonly #instance: SessionHost;
  readonly #deps: SessionDeps;

  /** Use client.sessions. */
  constructor(instance: SessionHost, deps: SessionDeps) {
    this.#instance = instance;
    this.#deps = deps;
  }

  /**
   * Starts and joins a session. Repeating an identical call returns the same session. Rejects with SESSION_EXISTS if a
   * different session has the id.
   */
  async start(id: string, options: SessionOptions = {}): Promise<Session> {
    checkOptions('sessions.start', options, {
      topic: true,
      context: true,
      focus: true,
      requireApproval: true,
      tenant: true,
    });
    const owner = this.#ownerNamed(options.tenant);
    const stored = await this.#storedId(id, owner);
    const topic = validate(contract.topic, options.topic ?? id, 'The topic');
    const focus = options.focus === undefined ? undefined : validate(contract.question, options.focus, 'The focus');
    const context = checkedContext(options.context ?? {});
    const { ports, emitter } = this.#instance;
    const policy = this.#checkedPolicy(options.requireApproval);
    const ownPolicy = policy === undefined ? [] : [policy];
    const content = [
      id,
      topic,
      context,
      focus,
      ...ownPolicy,
      ...(options.tenant === undefined ? [] : [options.tenant]),
    ];
    const spec = { name: 'sessions.start', content, by: this.#deps.participant.identity };
    await this.#deps.calls.once(spec, async ({ by }) => {
      const digest = digestOf([by, topic, context, ...ownPolicy]);
      const { tenant } = owner;
      const session = { topic, context, digest, focus, policy, tenant, ...marked(this.#deps.callerContext.mark) };
      await this.#instance.blobs.keepFor(SESSION_REFERRER + stored, JSON.stringify(context));
      const answer = await ports.sessions.start(stored, by, session);
      if (answer !== 'started') requireOwn('session', id, await ports.sessions.ownerOf(stored), owner);
      if (answer === 'exists') throw SessionExists(id);
      if (answer === 'started') {
        emitter.emit('session.started', { session: stored, agent: by, topic }, { context });
        emitter.emit('agent.collab.started', { agent: by, session: stored, focus });
      }
    });
    return this.#session(stored);
  }

  /** Joins a session. Rejects with SESSION_NOT_FOUND, SESSION_COMPLETED or SESSION_FULL. */
  async join(id: string, options: Pick<SessionOptions, 'focus'> = {}): Promise<Session> {
    checkOptions('sessions.join', options, { focus: true });
    const stored = await this.#storedId(id);
    const focus = options.focus === undefined ? undefined : validate(contract.question, options.focus, 'The focus');
    const { calls, participant, callerContext } = this.#deps;
    await calls.once({ name: 'sessions.join', content: [id, focus], by: participant.identity }, async ({ by }) => {
      if (focus !== undefined) await markWritten(this.#instance, stored, callerContext);
      const { joined } = acceptedBy(stored, await this.#instance.ports.sessions.join(stored, by, focus));
      if (joined) this.#instance.emitter.emit('agent.collab.started', { agent: by, session: stored, focus });
    });
    return this.#session(stored);
  }

  /** Returns a session with its context, participants and open questions, or undefined if it does not exist. */
  async get(id: string): Promise<SessionRecord | undefined> {
    const found = await this.#instance.ports.sessions.find(await this.#storedId(id));
    const stored = requireOwn('session', id, found, this.#deps.callerContext);
    // The parts of a session are read separately, so the mark in `stored` may be older than they are.
    if (stored !== undefined && this.#deps.callerContext.isReader)
      await this.#deps.callerContext.read(await this.#instance.ports.sessions.markOf(stored.id));
    return stored && toSession(stored);
  }

  /** Lists all sessions, or up to `limit`, most recently changed first. */
  async list(options: { readonly limit?: number } = {}): Promise<readonly contract.SessionSummary[]> {
    checkOptions('sessions.list', options, { limit: true });
    checkFilter('sessions.list', options);
    const found = await readList(options.limit, async (size, before?: { at: number; id: string }) => {
      const page = await this.#instance.ports.sessions.list(size, before);
      const last = lastOfFull(page, size);
      return { items: this.#deps.callerContext.visible(page), next: last && { at: last.changedAt, id: last.id } };
    });
    return this.#deps.callerContext.pass(found.map(toSummary));
  }

  /** Returns a handle without joining the session. The caller becomes a participant with its first change. */
  at(id: string): Session {
    // Only the store knows which session the id means for the caller, so each call asks it first.
    return new Proxy(this.#session(validate(contract.sessionId, id, 'The session')), {
      get: (handle, name) => {
        const member = Reflect.get(handle, name);
        if (typeof member !== 'function' || name in Object.prototype) return member;
        return async (...args: unknown[]) => member.apply(this.#session(await this.#storedId(id)), args);
      },
    });
  }

  #ownerNamed(given: string | undefined): Owned {
    if (given === undefined) return { tenant: this.#deps.callerContext.tenant };
    const tenant = validate(limitKey, given, 'The tenant');
    if ((this.#deps.callerContext.apparent.tenant ?? tenant) !== tenant)
      throw InvalidInput('The tenant', "the work of one tenant cannot start a session of another; omit 'tenant'");
    return { tenant };
  }

  /** Every use of a session begins here. A task that uses it keeps it from expiring. */
  async #storedId(id: string, owner: Owned = this.#deps.callerContext): Promise<string> {
    validate(contract.sessionId, id, 'The session');
    const { sessions, retention } = this.#instance.ports;
    const stored = await storedName('session', id, owner, (name) => sessions.ownerOf(name));
    const { task } = this.#deps.callerContext;
    if (task !== undefined && (await retention.refer(task, [`session:${stored}`])))
      await sessions.applyRetention(stored);
    return stored;
  }

  #checkedPolicy(given: readonly ActionType[] | undefined): readonly ActionType[] | undefined {
    if (given === undefined) return undefined;
    const types = validate(contract.policy, given, 'The list of types that need approval');
    const isPerson = !this.#deps.participant.isAgent && this.#deps.callerContext.mark === undefined;
    if (!isPerson && !contract.DEFAULT_POLICY.every((type) => types.includes(type)))
      throw Forbidden("A session in which an action other than 'query' needs no approval", 'an agent cannot start one');
    return contract.ACTION_TYPES.filter((type) => types.includes(type));
  }

  #session(id: string): Session {
    return new Session(this.#instance, this.#deps, id);
  }
}

/** A handle to a session. Contributions are attributed to the calling agent or user. */
export class Session {
  /** The id of the session. */
  readonly id: string;
  readonly #instance: SessionHost;
  readonly #deps: SessionDeps;

  /** Use client.sessions. */
  constructor(instance: SessionHost, deps: SessionDeps, id: string) {
    this.#instance = instance;
    this.#deps = deps;
    this.id = id;
  }

  /** Returns the context, participants, open questions, confidence and outcome. Rejects with SESSION_NOT_FOUND. */
  async read(): Promise<SessionRecord> {
    return toSession(await this.#stored());
  }

  /**
   * Updates the context. `change` receives the current context and returns the new one. It is called again after a
   * concurrent update, so no update is lost. Resolves to the new context.
   */
  async update<C extends SessionContext = SessionContext>(
    change: (context: C) => SessionContext | Promise<SessionContext>,
  ): Promise<SessionContext> {
    const { clock, random } = this.#instance.ports;
    const read = async (): Promise<Pick<StoredSession, 'context' | 'version'>> => {
      const { context, version } = await this.#stored();
      return { context, version };
    };
    // Functions cannot be compared, so the call is identified by its result on the first context that it read.
    const first = await this.#once('read', undefined, read);
    const intended = checkedContext(await change(first.context as C));
    const merged = await this.#once('update', [first.version, intended], async (call) => {
      let { version } = first;
      let context = intended;
      for (let tries = 1; ; tries++) {
        const answer = await this.#replace(call, version, context);
        if (answer.outcome === 'done') return context === intended ? undefined : context;
        if (tries === MAX_UPDATE_TRIES) throw SessionChanged(this.id, answer.version);
        await sleep(clock, random() * Math.min(MAX_WAIT_MS, 2 * tries));
        const current = await read();
        version = current.version;
        context = checkedContext(await change(current.context as C));
      }
    });
    return merged ?? intended;
  }

  /**
   * Replaces the context if it is still at `version`, and resolves to the new version. Rejects with SESSION_CHANGED.
   */
  async replace(version: number, context: Readonly<SessionContext>): Promise<number> {
    const checked = checkedContext(context);
    return this.#once('replace', [version, checked], async (call) => {
      const answer = await this.#replace(call, version, checked);
      if (answer.outcome === 'changed') throw SessionChanged(this.id, answer.version, { details: { ...answer } });
      return answer.version;
    });
  }

  /**
   * Claims a question, so that participants do not duplicate work. Resolves to false if the question is already claimed
   * or answered; ask() returns the details. The claim expires after `forMs` (default 10 minutes) or when the agent goes
   * offline. A handler that runs again takes over its earlier claims.
   */
  async claim(question: string, options: { readonly forMs?: Duration } = {}): Promise<boolean> {
    checkOptions('session.claim', options, { forMs: true });
    return (await this.ask(question, plainTimes(options).forMs)).granted;
  }

  /** Like claim(), but also returns who holds the claim or which finding answers the question. */
  async ask(question: string, forMs = DEFAULT_CLAIM_MS): Promise<Claimed & { readonly granted: boolean }> {
    const text = validate(contract.question, question, 'The question');
    const seconds = validate(contract.claimSeconds, forMs / 1000, 'The time in seconds');
    const asked = { digest: questionDigest(text), text };
    const { sessions, names } = this.#instance.ports;
    await markWritten(this.#instance, this.id, this.#deps.callerContext);
    const by = this.#deps.participant.identity;
    const answer = await sessions.ask(this.id, by, asked, seconds * 1000, this.#deps.attempt + names.name(10));
    if (await this.#isOwnCompletion(answer)) return { granted: false, question: text, by };
    const { granted, claim } = this.#taken(answer);
    if (!granted) await this.#readMark();
    return { granted, ...toClaimed(claim) };
  }

  /**
   * Releases a claimed question. Resolves to false if the caller did not hold the claim or the question is answered.
   */
  async release(question: string): Promise<boolean> {
    const digest = questionDigest(validate(contract.question, question, 'The question'));
    const answer = await this.#instance.ports.sessions.release(this.id, this.#deps.participant.identity, digest);
    return !(await this.#isOwnCompletion(answer)) && this.#taken(answer).released;
  }

  /**
   * Whether the session refused a call because an earlier attempt of this task completed it. Claims and releases repeat
   * in every attempt, so that refusal must not fail the task.
   */
  async #isOwnCompletion(answer: object | Refusal): Promise<boolean> {
    if (!('outcome' in answer) || answer.outcome !== 'completed') return false;
    return (await this.#deps.calls.reachedEarlier?.(completionPoint(this.id))) === true;
  }

  /**
   * Reports a finding and resolves to its id. Repeating a finding returns the same id. `answers` names the question
   * that it answers. Rejects with INVALID_INPUT, SESSION_COMPLETED or SESSION_FULL.
   */
  async post(finding: NewFinding): Promise<string> {
    const checked = validate(contract.newFinding, finding, 'The finding');
    const { answers } = checked;
    return this.#post(checked, answers === undefined ? undefined : questionDigest(answers));
  }

  /**
   * Confirms or refutes a hypothesis with evidence. The test is stored as a conclusion, and the call resolves to its
   * id. Rejects with FINDING_NOT_FOUND.
   */
  async validate(hypothesis: string, test: NewTest): Promise<string> {
    const tests = validate(contract.entryId, hypothesis, 'The hypothesis');
    const checked = validate(contract.newTest, test, 'The test');
    return this.#post({ ...checked, category: 'conclusion', tests });
  }

  /** Lists findings in the order they were reported. Pass `next` as `after` to read newer ones. */
  async findings(
    options: ReadOptions & { readonly category?: Category } = {},
  ): Promise<{ readonly findings: readonly Finding[]; readonly next: string }> {
    checkOptions('session.findings', options, { after: true, limit: true, category: true });
    const { after, limit, category } = validate(contract.findingQuery, options, 'The query');
    const findings = await this.#instance.ports.sessions.findings(this.id, { after: Number(after), limit, category });
    if (findings === undefined) throw SessionNotFound(this.id);
    await this.#readMark();
    return { findings, next: findings.at(-1)?.id ?? after };
  }

  /**
   * Proposes an action, which may be carried out once its status is `approved`. The session's policy decides whether a
   * person must approve it. Repeat the call to poll for the decision: it returns the same action until that has been
   * carried out, and keeps returning a rejection.
   *
   * An approval is single-use: it belongs to the first task that receives it, and ends with finish(). A caller that
   * never calls finish() passes `useOnce`, so that only this call receives the approval.
   */
  async propose(action: NewAction, options: { readonly useOnce?: boolean } = {}): Promise<Action> {
    checkOptions('session.propose', options, { useOnce: true });
    const checked = validate(contract.newAction, action, 'The action');
    const { sessions, names } = this.#instance.ports;
    const user = options.useOnce === true ? `#${names.name(10)}` : this.#deps.participant.task;
    for (;;) {
      const found = await this.#action(await this.#propose(checked, user));
      await this.#readMark();
      if (found.status !== 'approved' || !found.requires_approval || user === undefined) return found;
      // If another caller used the approval first, the next proposal creates a new action.
      if (await sessions.use(this.id, found.id, user)) return found;
    }
  }

  #propose(checked: z.output<typeof contract.newAction>, user: string | undefined): Promise<string> {
    const { type, target, parameters, requires_approval: asks, ask_again: shouldRetry } = checked;
    const { ports, emitter } = this.#instance;
    const { task } = this.#deps.participant;
    // The proposer's request for approval is not part of the action's identity. The field remains for stored digests.
    const same = storable({ type, target, parameters, requires_approval: type === 'modify' }, 'The action');
    const content = { ...same, requires_approval: asks ?? same.requires_approval, ask_again: shouldRetry };
    return this.#once('propose', content, async ({ by }) => {
      const proposed = storable({ ...same, requires_approval: asks === true, by, task }, 'The action');
      const options = { alias: task && digestOf({ ...same, task }), user, shouldRetry };
      const answer = await ports.sessions.propose(this.id, by, proposed, digestOf({ ...same, by }), options);
      const { id, isNew } = this.#taken(answer, by);
      if (!isNew) return id;
      const { requires_approval } = await this.#action(id);
      emitter.emit('agent.action.proposed', {
        session: this.id,
        action: id,
        type,
        target,
        agent: by,
        requires_approval,
      });
      return id;
    });
  }

  /** Lists actions with their current status, in the order they were proposed. */
  async actions(options: ReadOptions = {}): Promise<{ readonly actions: readonly Action[]; readonly next: string }> {
    checkOptions('session.actions', options, { after: true, limit: true });
    const { after, limit } = validate(contract.actionQuery, options, 'The query');
    const actions = await this.#instance.ports.sessions.actions(this.id, { after: Number(after), limit });
    if (actions === undefined) throw SessionNotFound(this.id);
    await this.#readMark();
    return { actions, next: actions.at(-1)?.id ?? after };
  }

  /**
   * Approves a proposed action. Rejects with ACTION_NOT_FOUND or ACTION_DECIDED, and with OWN_ACTION if the calling
   * agent or task proposed it.
   */
  async approve(action: string, entry: JournalOptions & { readonly note?: string | undefined } = {}): Promise<Action> {
    await requireDecider(this.#instance.ports, this.#deps.callerContext, 'session.approve');
    return this.#decide(action, 'approved', entry.note, entry);
  }

  /** Rejects a proposed action. It must not be carried out, and every later action on its target needs approval. */
  async reject(action: string, reason: string, entry: JournalOptions = {}): Promise<Action> {
    await requireDecider(this.#instance.ports, this.#deps.callerContext, 'session.reject');
    return this.#decide(action, 'rejected', validate(contract.reason, reason, 'The reason'), entry);
  }

  #decide(
    action: string,
    to: 'approved' | 'rejected',
    reason: string | undefined,
    entry: JournalOptions,
  ): Promise<Action> {
    const details = to === 'rejected' && reason !== undefined ? { reason } : {};
    const describe = (proposed: Action, by: string) =>
      decisionAbout(this.#instance.ports, proposed.task, {
        by: entry.by ?? by,
        byLabel: entry.byLabel,
        action: to === 'approved' ? 'session.approve' : 'session.reject',
        object: `${this.id}/${proposed.id}`,
        reason,
        details: { question: actionText(proposed), input: recordable(proposed.parameters) },
      });
    return this.#move(action, { from: 'proposed', to, details }, 'decided_by', describe);
  }

  /** Reports the result of an approved action, or its failure if `error` is set. */
  async finish(action: string, end: { readonly result?: unknown; readonly error?: string } = {}): Promise<Action> {
    checkOptions('session.finish', end, { result: true, error: true });
    const { result, error } = validate(contract.actionEnd, end, 'The end of the action');
    const details = storable({ result, error }, 'The result of the action');
    const to = error === undefined ? 'completed' : 'failed';
    const finished = await this.#move(action, { from: 'approved', to, details }, 'ended_by');
    await this.#readMark();
    return finished;
  }

  /**
   * Completes the session with an outcome. `right` lists the ids of the correct findings. If it is given, all findings
   * are graded, and future findings of agents that were often right weigh more. The session is deleted after the
   * retention period (MUSTER_RETENTION_MS).
   */
  async complete(end: { readonly outcome: string; readonly right?: readonly string[] }): Promise<void> {
    const { outcome, right } = validate(contract.completion, end, 'The end of the session');
    const once = right && [...new Set(right)];
    const { ports, emitter } = this.#instance;
    await this.#once('complete', [outcome, once], async ({ by }) => {
      await this.#deps.calls.reach?.(completionPoint(this.id));
      const digest = digestOf([by, outcome, once]);
      const answer = await ports.sessions.complete(this.id, by, { outcome, right: once, digest });
      if (answer.outcome === 'missing') throw FindingNotFound(this.id, answer.finding);
      const { isNew, findings, startedAt, participants } = acceptedBy(this.id, answer);
      if (!isNew) return;
      const duration_ms = Math.max(0, ports.clock.now() - startedAt);
      emitter.emit('session.completed', { session: this.id, agent: by, findings, duration_ms }, { outcome });
      for (const agent of participants) emitter.emit('agent.collab.ended', { agent, session: this.id });
    });
  }

  /**
   * Deduplicates a write across attempts. Claims bypass this: they expire with their agent, so each attempt repeats
   * them.
   */
  #once<T>(name: string, content: unknown, write: (call: Call) => Promise<T>): Promise<T> {
    const mayVary = name === 'read' || name === 'update' || name === 'replace';
    const { calls, participant, callerContext } = this.#deps;
    const spec = { name: `session.${name}`, content: [this.id, content], target: this.id, mayVary };
    return calls.once({ ...spec, by: participant.identity }, async (call) => {
      if (name !== 'read') await markWritten(this.#instance, this.id, callerContext);
      await this.#instance.blobs.keepFor(SESSION_REFERRER + this.id, JSON.stringify(content ?? null));
      return write(call);
    });
  }

  /** Call it after a read, before the caller gets the data. */
  async #readMark(): Promise<void> {
    if (this.#deps.callerContext.isReader)
      await this.#deps.callerContext.read(await this.#instance.ports.sessions.markOf(this.id));
  }

  async #replace({ by, key }: Call, version: number, context: Readonly<SessionContext>) {
    const { sessions, names } = this.#instance.ports;
    const answer = await sessions.update(this.id, by, version, context, key ?? names.name(10), key !== undefined);
    return answer.outcome === 'changed' ? answer : this.#taken(answer, by);
  }

  async #post(reported: Omit<PostedFinding['finding'], 'by'>, question?: string): Promise<string> {
    const content = storable(reported, 'The finding');
    const { ports, emitter } = this.#instance;
    return this.#once('post', content, async ({ by }) => {
      const finding = storable({ ...content, by }, 'The finding');
      const answer = await ports.sessions.post(this.id, by, { finding, digest: digestOf(finding), question });
      const { category, confidence, tests, holds = false } = finding;
      if (answer.outcome === 'missing') throw FindingNotFound(this.id, tests!);
      const { id, isNew } = this.#taken(answer, by);
      if (!isNew) return id;
      const about = { session: this.id, agent: by };
      emitter.emit('finding.reported', { ...about, finding: id, category, confidence }, finding);
      if (category === 'hypothesis') emitter.emit('hypothesis.proposed', { ...about, finding: id }, finding);
      if (tests !== undefined) emitter.emit('hypothesis.validated', { ...about, finding: tests, holds }, finding);
      return id;
    });
  }

  /** `authorField` is the field that records the caller. */
  async #move(
    action: string,
    step: ActionStep,
    authorField: 'decided_by' | 'ended_by',
    describe?: (action: Action, by: string) => Promise<Decision>,
  ): Promise<Action> {
    const id = validate(contract.entryId, action, 'The action');
    const { ports, emitter } = this.#instance;
    const { to } = step;
    await this.#once('move', [id, step], async ({ by }) => {
      const before = await this.#action(id);
      const { identity, isAgent, task } = this.#deps.participant;
      const isProposer = [by, identity].includes(before.by) || (task !== undefined && before.task === task);
      if (to === 'approved' && before.status === 'proposed' && isAgent && isProposer) throw OwnAction(this.id, id);
      const answer = await ports.sessions.move(this.id, id, {
        ...step,
        ...(to === 'rejected' && { guards: before.target }),
        decision: await describe?.(before, by),
        details: { [authorField]: by, ...step.details },
      });
      if (answer.outcome === 'unknown') throw SessionNotFound(this.id);
      if (answer.outcome === 'missing') throw ActionNotFound(this.id, id);
      if (answer.outcome === 'conflict') {
        const { status } = answer;
        throw ActionDecided(id, status, status === to ? `${status} again, with other details` : to);
      }
      if (!answer.moved) return;
      if (describe !== undefined) await ports.journal.flush();
      if (to === 'completed' || to === 'failed')
        emitter.emit('agent.action.completed', {
          session: this.id,
          action: id,
          type: before.type,
          agent: by,
          status: to,
        });
      else if (!isAgent && before.task !== undefined)
        emitter.emit('person.decided', { deed: to === 'approved' ? 'approved' : 'refused', task: before.task });
    });
    return this.#action(id);
  }

  async #action(id: string): Promise<Action> {
    const found = await this.#instance.ports.sessions.actions(this.id, { after: Number(id) - 1, limit: 1 });
    if (found === undefined) throw SessionNotFound(this.id);
    if (found[0] === undefined) throw ActionNotFound(this.id, id);
    return found[0];
  }

  async #stored(): Promise<StoredSession> {
    const stored = await this.#instance.ports.sessions.find(this.id);
    if (stored === undefined) throw SessionNotFound(this.id);
    await this.#readMark();
    return stored;
  }

  /** Returns the store's result or throws its refusal. Emits an event for a new participant. */
  #taken<A extends { readonly joined: boolean }>(answer: A | Refusal, agent = this.#deps.participant.identity): A {
    const accepted = acceptedBy(this.id, answer);
    if (accepted.joined) this.#instance.emitter.emit('agent.collab.started', { agent, session: this.id });
    return accepted;
  }
}

/** Call it before a write. Rejects with SESSION_NOT_FOUND. */
async function markWritten({ ports }: SessionHost, id: string, { mark }: CallerContext): Promise<void> {
  if (mark !== undefined && !(await ports.sessions.mark(id, mark))) throw SessionNotFound(id);
}

/** Returns the store's result, or throws if the session refused the change. */
function acceptedBy<A extends object>(id: string, answer: A | Refusal): A {
  if (!('outcome' in answer)) return answer;
  if (answer.outcome === 'unknown') throw SessionNotFound(id);
  if (answer.outcome === 'completed') throw SessionCompleted(id);
  if (answer.outcome === 'full') throw SessionFull(id, answer.of);
  return answer as A;
}

const completionPoint = (session: string): string => `complete session ${session}`;

const questionDigest = (question: string): string => digestOf(sameQuestion(question));

const checkedContext = (context: Readonly<SessionContext>): SessionContext =>
  storable(validate(contract.context, context, 'The context') as SessionContext, 'The context');

/** Returns the JSON form of a value. Throws INVALID_INPUT if it is not serializable or exceeds 64 KiB. */
function storable<T extends object>(value: T, what: string): T {
  const copy = asJson(value, what);
  const bytes = Buffer.byteLength(JSON.stringify(copy));
  if (bytes <= contract.MAX_BYTES) return copy;
  const why = `it is ${bytes} bytes, above the limit of ${contract.MAX_BYTES}; store the data elsewhere and pass a reference`;
  throw InvalidInput(what, why);
}

const toClaimed = ({ question, by, ends, finding }: Claim): Claimed => ({
  question,
  by,
  ...(finding === undefined ? { until: isoTime(ends!) } : { finding }),
});

export const toSummary = (stored: StoredSummary): contract.SessionSummary => ({
  id: stored.id,
  topic: stored.topic,
  state: stored.completedAt === undefined ? 'open' : 'completed',
  started_by: stored.startedBy,
  started_at: isoTime(stored.startedAt),
  changed_at: isoTime(stored.changedAt),
  findings: stored.findings,
  actions: stored.actions,
  ...marked(stored.untrusted),
});

export function toSession(stored: StoredSession): SessionRecord {
  const { participants, weights, expertise, asking, outcome, completedBy, completedAt } = stored;
  return {
    ...toSummary(stored),
    context: stored.context as SessionRecord['context'],
    version: stored.version,
    ...(stored.policy !== undefined && { require_approval: [...stored.policy] }),
    confidence: confidenceOf(weights, expertise),
    participants: participants.map(({ name, joinedAt, focus, isAgent }) => ({
      name,
      ...(isAgent && { is_agent: isAgent }),
      joined_at: isoTime(joinedAt),
      ...(focus === undefined ? {} : { focus }),
    })),
    questions: asking.map(toClaimed),
    ...(outcome === undefined
      ? {}
      : { outcome, completed_by: completedBy, completed_at: isoTime(completedAt ?? stored.changedAt) }),
  };
}
