// client.votes: questions that several agents or people decide together.

import type { z } from 'zod';
import { onAbort } from '../../../base/async/on-abort.js';
import { reportFailure } from '../../../base/async/service.js';
import type { Call, Calls } from '../../../base/calls.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { agentOf } from '../../../base/instances.js';
import { digestOf } from '../../../base/json/digest.js';
import { type HandlerCall, throughMiddleware } from '../../../base/middleware.js';
import { MAX_PARTICIPANTS } from '../../../base/names.js';
import { lastOfFull } from '../../../base/paging.js';
import type { Participant } from '../../../base/participant.js';
import { readList } from '../../../base/read-list.js';
import { isoTime } from '../../../base/time/clock.js';
import { plainTimes } from '../../../base/time/temporal.js';
import { checkFilter, checkOptions, type NamesOf } from '../../../base/validation/options.js';
import { validate } from '../../../base/validation/validate.js';
import type { LimitedAwait, WaitOptions } from '../../../base/waiting.js';
import type { CallerContext } from '../../../core/context/caller-context.js';
import type { Listening } from '../../../core/messaging/events/listeners.js';
import { marked } from '../../../core/policies/untrusted/marked.js';
import type { ListenerContext } from '../../../core/ports/listener-context.js';
import {
  type BallotSpec,
  ballotSpec,
  toThousandths,
  type Vote,
  type VoteOptions,
  voteSpec,
} from '../../../core/ports/votes/contract.js';
import { idOfKey } from '../../../core/queue/submit/prepare.js';
import { ownedBy, requireOwn } from '../../../core/queue/submit/tenant-names.js';
import { IdempotencyConflict } from '../../../core/queue/task/errors.js';
import { type AgentRecord, isReplica } from '../../../core/registry/contract.js';
import { BallotWatcher } from './ballot-watcher.js';
import { announceEnded } from './closer.js';
import { BallotCast, NotAVoter, VoteNotFound, VoteOver } from './errors.js';
import type { VoteHost } from './ports.js';
import type { StoredBallot, StoredVote, VoteQuery, VoteStore } from './redis-store.js';
import { proposedAction } from './rules.js';

const VOTE_OPTIONS: NamesOf<VoteOptions> = {
  voters: true,
  session: true,
  quorum: true,
  threshold: true,
  timeoutMs: true,
  idempotencyKey: true,
};
const DEFAULT_THRESHOLD = 0.7;
/** The polling interval for an awaited vote, since notifications can be lost. */
const POLL_MS = 2000;

/** A vote, or its id. */
type VoteRef = string | { readonly id: string };
const idOf = (vote: VoteRef): string => (typeof vote === 'string' ? vote : vote.id);

interface VotesDeps<Client> extends Participant {
  /** Idempotency keys are scoped to the caller. */
  readonly caller: string | undefined;
  readonly calls: Calls;
  readonly callerContext: CallerContext<Client>;
  readonly wait: LimitedAwait;
  readonly participantsOf: (session: string) => Promise<readonly { readonly name: string; readonly is_agent?: true }[]>;
}

/** Decisions by several agents or people, as `client.votes`. See docs/guides/collaboration.md. */
export class Votes<Client = unknown> {
  readonly #instance: VoteHost;
  readonly #deps: VotesDeps<Client>;

  /** Use client.votes. */
  constructor(instance: VoteHost, deps: VotesDeps<Client>) {
    this.#instance = instance;
    this.#deps = deps;
  }

  /**
   * Opens a vote. Rejects with INVALID_INPUT, or with IDEMPOTENCY_CONFLICT if the key was used for another question.
   */
  async open(question: string, options: VoteOptions = {}): Promise<Vote> {
    checkOptions('votes.open', options, VOTE_OPTIONS);
    const { timeoutMs: timeout_ms, idempotencyKey: key, ...rest } = plainTimes(options);
    const spec = validate(voteSpec, { ...rest, question, timeout_ms }, 'The vote');
    const { calls, callerContext, caller, identity: by } = this.#deps;
    const find = (stored: string) => this.#instance.ports.votes.find(idOfKey(stored, caller));
    const call = { name: 'votes.open', content: spec, by };
    const id =
      key === undefined
        ? await calls.once(call, (own) => this.#open(spec, own))
        : await this.#open(spec, { by, key: await callerContext.storedKey(key, find) });
    return this.#deps.callerContext.pass(toVote(await this.#found(id)));
  }

  async #open(spec: z.output<typeof voteSpec>, { by, key }: Call): Promise<string> {
    const { ports, emitter } = this.#instance;
    const id = key === undefined ? ports.names.runId() : idOfKey(key, this.#deps.caller);
    const { quorum } = spec;
    const voters = spec.voters ?? (await ports.votes.find(id))?.voters ?? (await this.#liveVoters(spec.session));
    const terms = quorum === 'threshold' ? { thousandths: toThousandths(spec.threshold ?? DEFAULT_THRESHOLD) } : {};
    const outcome = await ports.votes.open({
      id,
      question: spec.question,
      session: spec.session,
      ...ownedBy(this.#deps.callerContext.tenant),
      voters,
      quorum,
      ...terms,
      openedBy: by,
      timeoutMs: spec.timeout_ms,
      ...(key === undefined ? {} : { digest: digestOf(spec) }),
      ...marked(this.#deps.callerContext.mark),
    });
    if (outcome === 'conflict') throw IdempotencyConflict(key ?? id);
    if (outcome !== 'opened') return id;
    const { task } = this.#deps;
    const closes_at = isoTime((await this.#found(id)).closesAt);
    emitter.emit('vote.opened', { vote: id, voters, quorum, closes_at, ...(task !== undefined && { task }) });
    return id;
  }

  /** Replicas cast one ballot, in the name of their agent. */
  async #liveVoters(session: string | undefined): Promise<readonly string[]> {
    const agents = await this.#instance.ports.agents.all();
    const namesOf = (records: readonly AgentRecord[]) =>
      new Set(records.map((one) => (isReplica(one) ? agentOf(one.instance) : one.agent_id)));
    const [known, live] = [namesOf(agents), namesOf(agents.filter(({ status }) => status !== 'offline'))];
    const participants = session === undefined ? undefined : await this.#deps.participantsOf(session);
    // An agent that has stopped leaves the registry.
    const present = participants?.filter(({ name, is_agent }) => live.has(name) || !(is_agent || known.has(name)));
    const voters = present?.map(({ name }) => name) ?? [...live].sort();
    if (voters.length > 0 && voters.length <= MAX_PARTICIPANTS) return voters;
    throw InvalidInput(
      'The vote',
      `${voters.length} can answer, and it needs 1 to ${MAX_PARTICIPANTS}; name them in 'voters'`,
    );
  }

  /**
   * Casts the caller's ballot. The voter is the agent whose handler makes the call, or otherwise the person or program
   * as named in the journal. Only the first ballot counts; casting the same ballot again has no effect. Rejects with
   * NOT_A_VOTER, BALLOT_CAST, VOTE_OVER or VOTE_NOT_FOUND.
   */
  async cast(vote: VoteRef, ballot: BallotSpec): Promise<void> {
    const id = idOf(vote);
    const { calls, identity } = this.#deps;
    const checked = validate(ballotSpec, ballot, 'The ballot');
    const spec = { name: 'votes.cast', content: [id, checked], by: identity };
    await calls.once(spec, ({ by }) => this.#cast(id, by, checked));
  }

  async #cast(id: string, identity: string, ballot: BallotSpec): Promise<void> {
    if (this.#deps.callerContext.apparent.tenant !== undefined) await this.#found(id);
    const cast = (acceptsLate: boolean) =>
      this.#instance.ports.votes.cast(id, identity, ballot, this.#deps.callerContext.mark, acceptsLate);
    let answer = await cast(false);
    // A vote on an action reports every voter's ballot. Its decision is final all the same.
    if (answer.outcome === 'over' && proposedAction((await this.#found(id)).question) !== undefined)
      answer = await cast(true);
    switch (answer.outcome) {
      case 'unknown':
        throw VoteNotFound(id);
      case 'stranger':
        throw NotAVoter(identity, id);
      case 'over':
        throw VoteOver(id);
      case 'cast':
        throw BallotCast(identity, id);
      case 'counted':
        if (!this.#deps.isAgent) this.#instance.emitter.emit('person.decided', { deed: 'voted', vote: id });
        if (answer.ended !== undefined) announceEnded(this.#instance, answer.ended);
    }
  }

  /**
   * Returns a vote, with its ballots once it has ended. undefined: it does not exist, or its retention period has
   * ended.
   */
  async get(vote: VoteRef): Promise<Vote | undefined> {
    const { callerContext } = this.#deps;
    return callerContext.pass(
      requireOwn('vote', idOf(vote), await findVote(this.#instance.ports.votes, idOf(vote)), callerContext.apparent),
    );
  }

  /**
   * Calls the handler for every current and future vote that awaits the caller's ballot, and casts the ballot that the
   * handler returns, if any. If the handler throws, it is called again after 30 seconds.
   */
  async answer(
    handler: (vote: Vote, context: ListenerContext<Client>) => BallotSpec | undefined | Promise<BallotSpec | undefined>,
  ): Promise<Listening> {
    const ask = this.#deps.callerContext.listener(async (vote: StoredVote, context) => {
      const input = toVote(vote);
      const { tenant } = context;
      const describe = (): HandlerCall => ({
        kind: 'vote',
        name: input.question,
        id: input.id,
        attempt: 1,
        tenant,
        input,
      });
      const ballot = await throughMiddleware(this.#instance.ports.middleware, describe, () => handler(input, context));
      if (ballot === undefined) return;
      await this.cast(vote, ballot).catch((error) => {
        // The other voters decided the vote in the meantime.
        if ((error as { code?: unknown }).code !== 'VOTE_OVER') throw error;
      });
    });
    const instance = this.#instance;
    return instance.listeners.listen(ask, (counted) => new BallotWatcher(instance, this.#deps.identity, counted));
  }

  /**
   * Waits until the vote has ended, and resolves to its decision, counts and ballots. Rejects with VOTE_NOT_FOUND, with
   * WAIT_TIMEOUT after `timeoutMs`, or with the signal's reason if it aborts. Giving up does not affect the vote.
   */
  async result(vote: VoteRef, options?: WaitOptions | AbortSignal): Promise<Vote> {
    const id = idOf(vote);
    const stateOf = async (): Promise<string> => `The vote closes at ${toVote(await this.#found(id)).closes_at}.`;
    const ended = await this.#deps.wait(id, options, (signal) => this.#ended(id, signal), stateOf);
    return this.#deps.callerContext.pass(toVote(ended, await this.#instance.ports.votes.ballots(ended)));
  }

  /**
   * Lists votes without their ballots, newest first. `open`: only open votes. Without `limit`, the list is complete.
   */
  async list(options: { readonly open?: boolean; readonly limit?: number } = {}): Promise<readonly Vote[]> {
    checkOptions('votes.list', options, { open: true, limit: true });
    checkFilter('votes.list', options);
    return this.#list({ isOpen: options.open === true }, options.limit);
  }

  /** Lists the open votes that await the caller's ballot, newest first. Without `limit`, the list is complete. */
  async waiting(options: { readonly limit?: number } = {}): Promise<readonly Vote[]> {
    checkOptions('votes.waiting', options, { limit: true });
    return this.#list({ waitingFor: this.#deps.identity }, options.limit);
  }

  async #list(query: Omit<VoteQuery, 'limit'>, limit: number | undefined): Promise<readonly Vote[]> {
    const { callerContext } = this.#deps;
    const found = await readList(limit, async (size, after?: StoredVote) => {
      const page = await this.#instance.ports.votes.list({ ...query, after, limit: size });
      return { items: callerContext.visible(page), next: lastOfFull(page, size) };
    });
    return callerContext.pass(found.map((one) => toVote(one)));
  }

  async #ended(id: string, signal: AbortSignal | undefined): Promise<StoredVote> {
    const { votes, clock } = this.#instance.ports;
    let wake = (): void => undefined;
    const off = await votes.onEnded((ended) => {
      if (ended === id) wake();
    });
    const offs = [signal, this.#instance.ending].map((each) => onAbort(each, () => wake()));
    try {
      for (;;) {
        // Created before the read, since the vote may end right after it.
        const woken = new Promise<void>((resolve) => {
          wake = resolve;
        });
        signal?.throwIfAborted();
        this.#instance.ending.throwIfAborted();
        const vote = await this.#readAgain(id);
        if (vote?.result !== undefined) return vote;
        const cancel = clock.after(POLL_MS, wake, 'poll');
        await woken;
        cancel();
      }
    } finally {
      for (const end of [off, ...offs]) end();
    }
  }

  /** undefined: the store is unavailable, and the caller should poll again. */
  async #readAgain(id: string): Promise<StoredVote | undefined> {
    try {
      return await this.#found(id);
    } catch (error) {
      if ((error as { code?: unknown }).code !== 'STORE_UNAVAILABLE') throw error;
      reportFailure(this.#instance.emitter, 'vote results', error);
      return undefined;
    }
  }

  async #found(id: string): Promise<StoredVote> {
    const vote = await this.#instance.ports.votes.find(id);
    if (vote === undefined) throw VoteNotFound(id);
    return requireOwn('vote', id, vote, this.#deps.callerContext.apparent);
  }
}

/** The public form of a vote, with its ballots once it has ended. */
export async function findVote(store: VoteStore, id: string): Promise<Vote | undefined> {
  const stored = await store.find(id);
  return stored && toVote(stored, await store.ballots(stored));
}

/** Converts a stored vote to its public form. Lists omit `ballots`. */
export function toVote(stored: StoredVote, ballots?: readonly StoredBallot[]): Vote {
  const { id, question, voters, quorum, thousandths, openedBy, openedAt, closesAt, result } = stored;
  const vote = {
    id,
    question,
    voters: [...voters],
    quorum,
    ...(thousandths === undefined ? {} : { threshold: thousandths / 1000 }),
    opened_by: openedBy,
    opened_at: isoTime(openedAt),
    closes_at: isoTime(closesAt),
    ...(stored.session !== undefined && { session: stored.session }),
    ...ownedBy(stored.tenant),
    ...marked(stored.untrusted),
  };
  if (result === undefined) return vote;
  const { endedAt, ...counts } = result;
  const action = result.decision === 'approved' ? proposedAction(question) : undefined;
  return {
    ...vote,
    ...counts,
    ...(action !== undefined && { action }),
    ended_at: isoTime(endedAt),
    ...(ballots === undefined ? {} : { ballots: ballots.map((ballot) => ({ ...ballot, at: isoTime(ballot.at) })) }),
  };
}
