// The store of votes. The scripts are in this folder.

import type { Redis } from 'ioredis';
import { chronologicalKey } from '../../../base/paging.js';
import { Channels } from '../../../base/redis/channels.js';
import { readHash, recordOf } from '../../../base/redis/fields.js';
import { scanMembers } from '../../../base/redis/scan-members.js';
import { type Argument, jsonForLua, loadScript, type Reply, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { Cancel } from '../../../base/time/clock.js';
import { type Marked, marked } from '../../../core/policies/untrusted/marked.js';
import type { Purge, Reviewed } from '../../../core/ports/retention/contract.js';
import type { BallotSpec, Decision, Quorum } from '../../../core/ports/votes/contract.js';
import { ownedBy } from '../../../core/queue/submit/tenant-names.js';
import { strictest, type Untrusted } from '../../../core/queue/task/untrusted/contract.js';
import { readExisting } from '../../../core/tasks/queries/reading.js';
import { VOTE, type VoteKeys } from './keys.js';
import type { Counts, Terms } from './rules.js';

export interface NewVote extends Terms, Marked {
  readonly id: string;
  readonly question: string;
  /** The tenant of the task that opens it. */
  readonly tenant?: string | undefined;
  /** The session that it is opened for. */
  readonly session?: string | undefined;
  readonly voters: readonly string[];
  readonly openedBy: string;
  /** The maximum time that the vote stays open. */
  readonly timeoutMs: number;
  /** With an idempotency key: a digest of the request. */
  readonly digest?: string;
}

export interface StoredBallot extends BallotSpec {
  readonly voter: string;
  /** Unix time in ms. */
  readonly at: number;
}

/**
 * Times are Unix times in ms, by the clock of the store. `untrusted` is the mark of the opener or, once the vote has
 * ended and shows its ballots, of the first marked ballot.
 */
export interface StoredVote extends Omit<NewVote, 'timeoutMs' | 'digest'> {
  readonly openedAt: number;
  readonly closesAt: number;
  /** undefined while the vote is open. */
  readonly result?: Counts & { readonly decision: Decision; readonly endedAt: number };
}

export type CastResult =
  /** `ended`: this ballot decided the vote. */
  | { readonly outcome: 'counted'; readonly ended?: StoredVote }
  /**
   * Nothing was changed.
   * - 'repeated': the same ballot was already counted.
   * - 'cast': a different ballot was already counted.
   * - 'stranger': the caller is not a voter.
   * - 'over': the vote has ended.
   * - 'unknown': there is no such vote.
   */
  | { readonly outcome: 'repeated' | 'cast' | 'stranger' | 'over' | 'unknown' };

export interface VoteQuery {
  /** Only open votes. */
  readonly isOpen?: boolean;
  /** Only open votes that wait for the ballot of this voter. */
  readonly waitingFor?: string;
  /** Only votes that come after this one in the list. */
  readonly after?: Pick<StoredVote, 'id' | 'openedAt'>;
  readonly limit: number;
}

const script = (name: string) => loadScript('modules/collaboration/votes', name);
const scripts = { open: script('open'), cast: script('cast'), keep: script('keep'), sweep: script('sweep') };

export interface VoteStoreOptions {
  /** How long votes are kept after they end, in ms. Default: a day. */
  readonly retentionMs?: number;
  /** For tests only: the current time for the scripts, in ms. */
  readonly now?: () => number;
}

/** Each method is atomic. Rejects with STORE_UNAVAILABLE if the outcome is unknown. */
export class VoteStore {
  readonly #redis: Redis;
  readonly #keys: VoteKeys;
  readonly #options: VoteStoreOptions;
  readonly #notices: Channels<string>;

  /** @internal `redis` runs commands, `subscriber` is a second connection in subscribe mode. */
  constructor(redis: Redis, subscriber: Redis, keys: VoteKeys, options: VoteStoreOptions = {}) {
    this.#redis = redis;
    this.#keys = keys;
    this.#options = options;
    this.#notices = new Channels(subscriber, (id) => [id]);
  }

  #run(name: keyof typeof scripts, args: readonly Argument[]): Promise<Reply> {
    const { now, retentionMs = 86_400_000 } = this.#options;
    return runScript(this.#redis, scripts[name], [this.#keys.prefix, now?.() ?? '', retentionMs, ...args]);
  }

  /**
   * 'repeated': a vote with this id and digest exists. 'conflict': a vote with this id and a different digest exists.
   */
  async open(vote: NewVote): Promise<'opened' | 'repeated' | 'conflict'> {
    const { id, question, quorum, thousandths, openedBy, timeoutMs, digest, voters } = vote;
    const terms = [quorum, thousandths ?? '', openedBy, timeoutMs, digest ?? ''];
    const about = [vote.tenant ?? '', JSON.stringify(vote.untrusted) ?? '', vote.session ?? ''];
    const answer = await this.#run('open', [id, question, ...terms, jsonForLua(voters), ...about]);
    return answer as 'opened' | 'repeated' | 'conflict';
  }

  /**
   * Only the first ballot of each voter counts. Ends the vote as soon as the remaining ballots cannot change its
   * result. With `acceptsLate`, a ballot still counts after that until the vote's time is up.
   */
  async cast(
    id: string,
    voter: string,
    ballot: BallotSpec,
    mark?: Untrusted,
    acceptsLate = false,
  ): Promise<CastResult> {
    const args = [id, voter, ballot.choice, ballotText(ballot), JSON.stringify(mark) ?? '', acceptsLate ? 1 : 0];
    const [outcome, fields] = (await this.#run('cast', args)) as [string, string[]];
    if (outcome === 'ended') return { outcome: 'counted', ended: toVote(id, recordOf(fields)) };
    return { outcome } as CastResult;
  }

  async find(id: string): Promise<StoredVote | undefined> {
    return (await this.#load([id]))[0];
  }

  /**
   * Records whether a task still has to read the result. A vote with such readers outlives its retention, until KEPT_MS
   * after its end. No effect on an unknown vote.
   */
  async keep(id: string, reader: string, isNeeded: boolean): Promise<void> {
    await this.#run('keep', [id, reader, isNeeded ? 1 : 0]);
  }

  /** The ballots of a vote, in the order of its voters. Empty while it is open. */
  async ballots({ id, voters, result }: StoredVote): Promise<readonly StoredBallot[]> {
    if (result === undefined) return [];
    const stored = await this.#query(() => this.#redis.hgetall(this.#keys.ballots(id)));
    return voters.flatMap((voter) => {
      const text = stored[voter];
      if (text === undefined || text === '') return [];
      const space = text.indexOf(' ');
      return [{ voter, ...(JSON.parse(text.slice(space)) as BallotSpec), at: Number(text.slice(0, space)) }];
    });
  }

  /** Newest first. */
  async list({ isOpen, waitingFor, after, limit }: VoteQuery): Promise<readonly StoredVote[]> {
    const { votes, openVotes, votesDue } = this.#keys;
    const key = waitingFor !== undefined ? votesDue(waitingFor) : isOpen === true ? openVotes : votes;
    const from = after === undefined ? '+' : `(${chronologicalKey(after)}`;
    const places = await this.#query(() => this.#redis.zrange(key, from, '-', 'BYLEX', 'REV', 'LIMIT', 0, limit));
    return this.#load(places.map((place) => place.slice(place.indexOf(' ') + 1)));
  }

  /**
   * Ends votes that have timed out, and deletes those whose retention period has ended. `examined` counts both; if it
   * equals `limit`, more votes may be due.
   */
  async sweep(limit: number): Promise<{ readonly examined: number; readonly expired: readonly StoredVote[] }> {
    const [examined, found] = (await this.#run('sweep', [limit])) as [number, (string | string[])[]];
    const expired: StoredVote[] = [];
    for (let i = 0; i < found.length; i += 2)
      expired.push(toVote(found[i] as string, recordOf(found[i + 1] as string[])));
    return { examined, expired };
  }

  /** Applies the policy, or a purge, to every vote that has ended. */
  async *review(purge?: Purge): AsyncGenerator<Reviewed> {
    for await (const ids of scanMembers(this.#redis, this.#keys.voteTimes)) {
      const reply = await this.#run('sweep', ['', purge?.before ?? '', purge?.dryRun ? 1 : 0, ...ids]);
      const [, , votes, unfinished, needed] = reply as [number, Reply, number, number, number];
      yield { deleted: { votes }, kept: { unfinished, needed } };
    }
  }

  /** Calls the listener whenever a vote is opened for this voter. Notifications can be lost when a connection drops. */
  onOpened(voter: string, listener: () => void): Promise<Cancel> {
    return this.#notices.listen(this.#keys.votesDueChannel(voter), listener);
  }

  /** Calls the listener with the id of every vote that ends. Notifications can be lost when a connection drops. */
  onEnded(listener: (id: string) => void): Promise<Cancel> {
    return this.#notices.listen(this.#keys.voteChannel, listener);
  }

  #load(ids: readonly string[]): Promise<StoredVote[]> {
    return readExisting(this.#redis, ids, this.#keys.vote, toVote, 'votes');
  }

  #query<T>(command: () => Promise<T>): Promise<T> {
    return withStoreErrors(command, 'votes');
  }
}

type Hash = Readonly<Record<string, string>>;

/** Uses a fixed field order, so that equal ballots give equal strings. */
const ballotText = ({ choice, confidence, reason }: BallotSpec): string =>
  JSON.stringify({ choice, confidence, reason });

function toVote(id: string, hash: Hash): StoredVote {
  const stored = readHash(VOTE, hash);
  const { yes = 0, no = 0, abstain = 0, silent = 0, decision, ended_at: endedAt } = stored;
  const untrusted = strictest([stored.untrusted, decision && stored.untrusted_ballot] as Marked['untrusted'][]);
  return {
    id,
    question: stored.question!,
    voters: stored.voters as string[],
    quorum: stored.quorum as Quorum,
    ...(stored.thousandths === undefined ? {} : { thousandths: stored.thousandths }),
    openedBy: stored.opened_by!,
    openedAt: stored.opened_at!,
    closesAt: stored.closes_at!,
    ...(stored.session !== undefined && { session: stored.session }),
    ...ownedBy(stored.tenant),
    ...marked(untrusted as Untrusted | undefined),
    ...(decision === undefined
      ? {}
      : { result: { decision: decision as Decision, endedAt: endedAt!, yes, no, abstain, silent } }),
  };
}
