// The VoteStore on Redis. The scripts are in this folder.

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
import { replies } from '../../../core/tasks/queries/reading.js';
import type { VoteKeys } from './keys.js';
import { VOTE } from './keys.js';
import type { CastResult, NewVote, StoredBallot, StoredVote, VoteQuery, VoteStore } from './store.js';

const script = (name: string) => loadScript('modules/collaboration/votes', name);
const scripts = { open: script('open'), cast: script('cast'), keep: script('keep'), sweep: script('sweep') };

export interface VoteStoreOptions {
  /** How long votes are kept after they end, in ms. Default: a day. */
  readonly retentionMs?: number;
  /** For tests only: the current time for the scripts, in ms. */
  readonly now?: () => number;
}

export class RedisVoteStore implements VoteStore {
  readonly #redis: Redis;
  readonly #keys: VoteKeys;
  readonly #options: VoteStoreOptions;
  readonly #notices: Channels<string>;

  /** `redis` runs commands, `subscriber` is a second connection in subscribe mode. */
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

  async open(vote: NewVote): ReturnType<VoteStore['open']> {
    const { id, question, quorum, thousandths, openedBy, timeoutMs, digest, voters } = vote;
    const terms = [quorum, thousandths ?? '', openedBy, timeoutMs, digest ?? ''];
    const about = [vote.tenant ?? '', JSON.stringify(vote.untrusted) ?? ''];
    const answer = await this.#run('open', [id, question, ...terms, jsonForLua(voters), ...about]);
    return answer as 'opened' | 'repeated' | 'conflict';
  }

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

  async keep(id: string, reader: string, isNeeded: boolean): Promise<void> {
    await this.#run('keep', [id, reader, isNeeded ? 1 : 0]);
  }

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

  async list({ isOpen, waitingFor, after, limit }: VoteQuery): Promise<readonly StoredVote[]> {
    const { votes, openVotes, votesDue } = this.#keys;
    const key = waitingFor !== undefined ? votesDue(waitingFor) : isOpen === true ? openVotes : votes;
    const from = after === undefined ? '+' : `(${chronologicalKey(after)}`;
    const places = await this.#query(() => this.#redis.zrange(key, from, '-', 'BYLEX', 'REV', 'LIMIT', 0, limit));
    return this.#load(places.map((place) => place.slice(place.indexOf(' ') + 1)));
  }

  async sweep(limit: number): ReturnType<VoteStore['sweep']> {
    const [examined, found] = (await this.#run('sweep', [limit])) as [number, (string | string[])[]];
    const expired: StoredVote[] = [];
    for (let i = 0; i < found.length; i += 2)
      expired.push(toVote(found[i] as string, recordOf(found[i + 1] as string[])));
    return { examined, expired };
  }

  async *review(purge?: Purge): AsyncGenerator<Reviewed> {
    for await (const ids of scanMembers(this.#redis, this.#keys.voteTimes)) {
      const reply = await this.#run('sweep', ['', purge?.before ?? '', purge?.dryRun ? 1 : 0, ...ids]);
      const [, , votes, unfinished, needed] = reply as [number, Reply, number, number, number];
      yield { deleted: { votes }, kept: { unfinished, needed } };
    }
  }

  onOpened(voter: string, listener: () => void): Promise<Cancel> {
    return this.#notices.listen(this.#keys.votesDueChannel(voter), listener);
  }

  onEnded(listener: (id: string) => void): Promise<Cancel> {
    return this.#notices.listen(this.#keys.voteChannel, listener);
  }

  async #load(ids: readonly string[]): Promise<StoredVote[]> {
    if (ids.length === 0) return [];
    const pipeline = this.#redis.pipeline();
    for (const id of ids) pipeline.hgetall(this.#keys.vote(id));
    const hashes = (await this.#query(() => replies(pipeline))) as Hash[];
    // An empty hash: the vote was deleted between the two reads.
    return hashes.flatMap((hash, i) => (Object.keys(hash).length === 0 ? [] : [toVote(ids[i]!, hash)]));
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
    ...ownedBy(stored.tenant),
    ...marked(untrusted as Untrusted | undefined),
    ...(decision === undefined
      ? {}
      : { result: { decision: decision as Decision, endedAt: endedAt!, yes, no, abstain, silent } }),
  };
}
