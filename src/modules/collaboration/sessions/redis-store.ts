// The store of sessions. Each write is a script. Reads need none, since findings and actions are numbered
// consecutively.

import type { ChainableCommander, Redis } from 'ioredis';
import { serverTime } from '../../../base/redis/commands.js';
import { readHash } from '../../../base/redis/fields.js';
import { scanMembers } from '../../../base/redis/scan-members.js';
import { type Argument, jsonForLua, loadScript, type Reply, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import { isoTime } from '../../../base/time/clock.js';
import type { CoreKeys } from '../../../core/catalog.js';
import type { Decision } from '../../../core/journal/decisions.js';
import { type Marked, marked } from '../../../core/policies/untrusted/marked.js';
import type { Purge, Reviewed } from '../../../core/ports/retention/contract.js';
import { type Owned, ownedBy } from '../../../core/queue/submit/tenant-names.js';
import type { Untrusted } from '../../../core/queue/task/untrusted/contract.js';
import { replies } from '../../../core/tasks/queries/reading.js';
import {
  type Action,
  type ActionStatus,
  type ActionType,
  CATEGORIES,
  type Category,
  type Finding,
} from './contract.js';
import { SESSION, type SessionKeys } from './keys.js';
import { isBefore, weightedOf, weightOf } from './rules.js';
import type { Expertise, StoredSummary, Weight } from './store.js';

/** The capacity of a session. Must match `common.lua`. */
export const SESSION_LIMITS = { participants: 500, findings: 100_000, actions: 10_000, questions: 10_000 } as const;
export interface NewSession extends Marked {
  readonly topic: string;
  /** The tenant of the task that starts it. */
  readonly tenant?: string | undefined;
  readonly context: Readonly<Record<string, unknown>>;
  /** A digest of topic, context and caller, which identifies a repeated start. */
  readonly digest: string;
  readonly focus?: string | undefined;
  /** The types of actions that need approval. Default: DEFAULT_POLICY. */
  readonly policy?: readonly ActionType[] | undefined;
}

/** Why a session refuses a change. `full`: one of SESSION_LIMITS is reached. */
export type Refusal =
  | { readonly outcome: 'unknown' }
  | { readonly outcome: 'completed' }
  | { readonly outcome: 'full'; readonly of: keyof typeof SESSION_LIMITS };

/** `joined`: the caller became a participant with this call. */
interface Done {
  readonly outcome: 'done';
  readonly joined: boolean;
}

/** A claimed or answered question. Times are ms since 1970. */
export interface Claim {
  readonly question: string;
  readonly by: string;
  /** When the claim ends, if there is no answer by then. */
  readonly ends?: number;
  /** The claiming agent's instance. The claim also expires with that instance's lease. */
  readonly instance?: string;
  /** The number of the finding that answers it. */
  readonly finding?: string;
}

export interface PostedFinding {
  readonly finding: Omit<Finding, 'id' | 'at' | 'status'>;
  /** Identifies a repeated finding by the same caller. */
  readonly digest: string;
  /** The digest of the question that it answers. */
  readonly question?: string | undefined;
}

/** `requires_approval`: the proposer asks for approval. The store may require it too. */
export type ProposedAction = Pick<Action, 'by' | 'task' | 'type' | 'target' | 'parameters' | 'requires_approval'>;

export interface ProposeOptions {
  /** A second digest of the same action, which is tried first. */
  readonly alias?: string | undefined;
  /** Who would use an approval, as in use(). */
  readonly user?: string | undefined;
  /** Adds the action although the same one was rejected. It then needs approval. */
  readonly shouldRetry?: boolean | undefined;
}

/** A status transition of an action, and who made it. */
export interface ActionStep {
  readonly from: ActionStatus;
  readonly to: ActionStatus;
  /** The target of an action that is rejected. Later actions on it need approval. */
  readonly guards?: string;
  /** Recorded for the journal if the action moves. */
  readonly decision?: Decision | undefined;
  readonly details: Partial<Pick<Action, 'decided_by' | 'reason' | 'ended_by' | 'result' | 'error'>>;
}

export interface Participant {
  readonly name: string;
  readonly joinedAt: number;
  /** It was in the registry when it joined. */
  readonly isAgent?: true;
  readonly focus?: string;
}

export interface UndecidedSession extends Pick<StoredSummary, 'id' | 'topic' | 'actions'> {
  /** How many of its first actions are known to be decided. */
  readonly decided: number;
}

export interface StoredSession extends StoredSummary {
  readonly context: Readonly<Record<string, unknown>>;
  readonly version: number;
  readonly policy?: readonly ActionType[];
  readonly participants: readonly Participant[];
  readonly weights: readonly Weight[];
  /** The expertise of each author of a finding, by name. */
  readonly expertise: ReadonlyMap<string, Expertise>;
  /** Claimed questions without an answer, at most 100. */
  readonly asking: readonly Claim[];
  readonly outcome?: string;
  readonly completedBy?: string;
}

export interface SessionRead {
  /** Reads only entries after this number. */
  readonly after: number;
  readonly limit: number;
}

const script = (name: string) => loadScript('modules/collaboration/sessions', name);
const scripts = {
  start: script('start'),
  mark: script('mark'),
  join: script('join'),
  update: script('update'),
  ask: script('ask'),
  release: script('release'),
  post: script('post'),
  propose: script('propose'),
  use: script('use'),
  move: script('move'),
  complete: script('complete'),
  review: script('review'),
};

const DAY_MS = 86_400_000;
/** The maximum number of claimed questions that find() returns. */
const MAX_ASKING = 100;

type Hash = Readonly<Record<string, string>>;

/**
 * Each method is atomic except find(), which reads its parts separately. `by` is the authenticated caller, who becomes
 * a participant by changing the session. A session expires one retention period after its last change. Methods reject
 * with STORE_UNAVAILABLE if the outcome is unknown.
 */
export class SessionStore {
  readonly #redis: Redis;
  readonly #keys: SessionKeys & CoreKeys;
  readonly #options: { readonly retentionMs?: number; readonly now?: (() => number) | undefined };

  /** @internal `now`, for tests only: the time for the scripts, in ms. */
  constructor(
    redis: Redis,
    keys: SessionKeys & CoreKeys,
    options: { readonly retentionMs?: number; readonly now?: (() => number) | undefined } = {},
  ) {
    this.#redis = redis;
    this.#keys = keys;
    this.#options = options;
  }

  get #retentionMs(): number {
    return this.#options.retentionMs ?? DAY_MS;
  }

  #run(name: keyof typeof scripts, id: string, by: string, args: readonly Argument[]): Promise<Reply> {
    const now = this.#options.now?.() ?? '';
    return runScript(this.#redis, scripts[name], [this.#keys.prefix, now, this.#retentionMs, id, by, ...args]);
  }

  /** Runs a script, and returns its refusal or the reply as parsed by `read`. */
  async #ask<T>(
    name: keyof typeof scripts,
    id: string,
    by: string,
    args: readonly Argument[],
    read: (reply: readonly Reply[]) => T,
  ): Promise<T | Refusal> {
    const reply = (await this.#run(name, id, by, args)) as Reply[];
    const [outcome, of] = reply;
    if (outcome === 'unknown' || outcome === 'completed') return { outcome };
    if (outcome === 'full') return { outcome, of } as Refusal;
    return read(reply);
  }

  /** 'repeated': the same caller started it with the same topic and context before. */
  async start(
    id: string,
    by: string,
    { topic, context, digest, focus, policy, tenant, untrusted }: NewSession,
  ): Promise<'started' | 'repeated' | 'exists'> {
    const reply = await this.#run('start', id, by, [
      topic,
      JSON.stringify(context),
      digest,
      textOf(focus),
      textOf(policy),
      tenant ?? '',
      textOf(untrusted),
    ]);
    return reply as 'started' | 'repeated' | 'exists';
  }

  /** Marks a session, unless it has a mark. Call it before untrusted work writes. false: there is no such session. */
  async mark(id: string, mark: Untrusted): Promise<boolean> {
    return (await this.#run('mark', id, '', [textOf(mark)])) === 1;
  }

  /** undefined: there is no such session. */
  async ownerOf(id: string): Promise<Owned | undefined> {
    const fields = [SESSION.started_at.stored, SESSION.tenant.stored];
    const [startedAt, tenant] = await this.#read(() => this.#redis.hmget(this.#keys.session(id), ...fields));
    return startedAt === null ? undefined : ownedBy(tenant ?? undefined);
  }

  /** Call it after a read, so that the mark covers everything that was read. */
  async markOf(id: string): Promise<Untrusted | undefined> {
    const json = await this.#read(() => this.#redis.hget(this.#keys.session(id), SESSION.untrusted.stored));
    return json === null ? undefined : JSON.parse(json);
  }

  /** Omitting `focus` keeps the previous one. */
  join(id: string, by: string, focus?: string): Promise<Done | Refusal> {
    return this.#ask('join', id, by, [textOf(focus)], done);
  }

  /**
   * Returns 'changed' without writing if the context has another version. `call` is a unique id that deduplicates the
   * call until the next update, or with `isDurable` for the life of the session.
   */
  update(
    id: string,
    by: string,
    version: number,
    context: Readonly<Record<string, unknown>>,
    call: string,
    isDurable?: boolean,
  ): Promise<
    (Done & { readonly version: number }) | { readonly outcome: 'changed'; readonly version: number } | Refusal
  > {
    return this.#ask('update', id, by, [version, JSON.stringify(context), call, isDurable ? 1 : 0], (reply) => {
      const now = { version: Number(reply[2]) };
      return reply[0] === 'changed' ? { outcome: 'changed' as const, ...now } : { ...done(reply), ...now };
    });
  }

  /**
   * Claims a question, unless it is already claimed or answered. `call` is a unique id. In a handler it starts with
   * '<task>/<attempt>/', and a later attempt can take over the claim.
   */
  ask(
    id: string,
    by: string,
    { digest, text }: { readonly digest: string; readonly text: string },
    forMs: number,
    call: string,
  ): Promise<(Done & { readonly granted: boolean; readonly claim: Claim }) | Refusal> {
    const claim = jsonForLua({ question: text, by });
    return this.#ask('ask', id, by, [digest, claim, Math.round(forMs), call], (reply) => ({
      ...done(reply),
      granted: reply[2] === 1,
      claim: readClaim(String(reply[3])),
    }));
  }

  /** `released` is false if the caller had not claimed it, or if it has an answer. */
  release(id: string, by: string, digest: string): Promise<(Done & { readonly released: boolean }) | Refusal> {
    return this.#ask('release', id, by, [digest], (reply) => ({ ...done(reply), released: reply[2] === 1 }));
  }

  /**
   * Deduplicates findings by the same caller, except for a test whose result has since been overturned. 'missing': the
   * hypothesis `finding.tests` does not exist.
   */
  post(
    id: string,
    by: string,
    { finding, digest, question }: PostedFinding,
  ): Promise<(Done & { readonly id: string; readonly isNew: boolean }) | { readonly outcome: 'missing' } | Refusal> {
    const { category, evidence, confidence, answers, tests, holds } = finding;
    const args = [
      category,
      digest,
      jsonForLua(finding),
      confidence === undefined ? 0 : weightOf(evidence),
      weightedOf(evidence, confidence ?? 0),
      question ?? '',
      question === undefined ? '' : jsonForLua({ question: answers, by }),
      tests ?? '',
      tests === undefined ? '' : holds ? 'validated' : 'refuted',
    ];
    return this.#ask('post', id, by, args, (reply) =>
      reply[0] === 'missing' ? { outcome: 'missing' as const } : added(reply),
    );
  }

  /**
   * Returns the earlier action with this digest if it is pending, was rejected, or has an approval that no other user
   * holds. A new action needs approval if the proposer asks for it, if the policy lists its type, or if an action on
   * its target was rejected. An automatically approved action is not returned if a new one would need approval.
   */
  propose(
    id: string,
    by: string,
    proposed: ProposedAction,
    digest: string,
    { alias, user = '', shouldRetry }: ProposeOptions = {},
  ): Promise<(Done & { readonly id: string; readonly isNew: boolean }) | Refusal> {
    const { requires_approval: asks, ...action } = proposed;
    const terms = [action.type, action.target, asks ? 1 : 0, shouldRetry ? 1 : 0, user];
    const digests = alias === undefined ? [digest] : [alias, digest];
    return this.#ask('propose', id, by, [jsonForLua(action), ...terms, ...digests], added);
  }

  /** Assigns an action's approval to the first user. false if another user holds it or the action does not exist. */
  async use(id: string, action: string, user: string): Promise<boolean> {
    return (await this.#run('use', id, '', [action, user])) === 1;
  }

  /** `moved` is false if the same step was made before. 'conflict': the action has another status. */
  async move(
    id: string,
    action: string,
    { from, to, details, guards = '', decision }: ActionStep,
  ): Promise<
    | { readonly outcome: 'done'; readonly moved: boolean }
    | { readonly outcome: 'conflict'; readonly status: ActionStatus }
    | { readonly outcome: 'missing' }
    | { readonly outcome: 'unknown' }
  > {
    const part = to === 'approved' || to === 'rejected' ? 'p' : 'e';
    const reply = (await this.#run('move', id, '', [
      action,
      from,
      to,
      part,
      JSON.stringify(details),
      guards,
      JSON.stringify(decision) ?? '',
    ])) as Reply[];
    const [outcome, value] = reply;
    if (outcome === 'done') return { outcome, moved: value === 1 } as const;
    if (outcome === 'conflict') return { outcome, status: value as ActionStatus } as const;
    return outcome === 'missing' ? ({ outcome } as const) : ({ outcome: 'unknown' } as const);
  }

  /**
   * With `right`, all findings are graded and count toward the expertise of their authors. `digest` identifies a
   * repeated completion by the same caller. 'missing': an id in `right` does not exist.
   */
  complete(
    id: string,
    by: string,
    end: { readonly outcome: string; readonly right?: readonly string[] | undefined; readonly digest: string },
  ): Promise<
    | {
        readonly outcome: 'done';
        readonly isNew: boolean;
        readonly findings: number;
        readonly startedAt: number;
        readonly participants: readonly string[];
      }
    | { readonly outcome: 'missing'; readonly finding: string }
    | Refusal
  > {
    const args = [end.outcome, end.digest, end.right === undefined ? 0 : 1, (end.right ?? []).join(' ')];
    return this.#ask('complete', id, by, args, (reply) => {
      if (reply[0] === 'missing') return { outcome: 'missing' as const, finding: String(reply[1]) };
      const [, isNew, findings, startedAt, participants] = reply;
      return {
        outcome: 'done' as const,
        isNew: isNew === 1,
        findings: Number(findings),
        startedAt: Number(startedAt),
        participants: participants as string[],
      };
    });
  }

  async find(id: string): Promise<StoredSession | undefined> {
    const now = await this.#time();
    const [hash, members, asked] = (await this.#all((all) =>
      all
        .hgetall(this.#keys.session(id))
        .hgetall(this.#keys.sessionMembers(id))
        .zrangebyscore(this.#keys.sessionAsking(id), now, '+inf', 'LIMIT', 0, MAX_ASKING),
    )) as [Hash, Hash, string[]];
    const summary = toSummary(id, hash);
    if (summary === undefined) return undefined;
    const { context, version, policy, outcome, completed_by } = readHash(SESSION, hash);
    const { participants, weights } = readMembers(members);
    const names = [...new Set(weights.map(({ name }) => name))];
    const [claims, ...known] = (await this.#all((all) => {
      if (asked.length > 0) all.hmget(this.#keys.sessionQuestions(id), ...asked);
      else all.hmget(this.#keys.sessionQuestions(id), '-');
      for (const name of names) all.hgetall(this.#keys.expertise(name));
    })) as [(string | null)[], ...Hash[]];
    return {
      ...summary,
      context: context as StoredSession['context'],
      version: version!,
      ...(policy !== undefined && { policy: policy as ActionType[] }),
      participants,
      weights,
      expertise: new Map(names.map((name, i) => [name, readExpertise(known[i]!)])),
      asking: claims.flatMap((claim) => (claim === null ? [] : [readClaim(claim)])),
      ...(outcome === undefined ? {} : { outcome, completedBy: completed_by }),
    };
  }

  /** Most recently changed first. `before` is an exclusive cursor on the time of change and the id. */
  async list(limit: number, before?: { readonly at: number; readonly id: string }): Promise<readonly StoredSummary[]> {
    const key = this.#keys.sessions;
    const found: StoredSummary[] = [];
    const upTo = before?.at ?? '+inf';
    for (let offset = 0; found.length < limit;) {
      const page = await this.#read(() => this.#redis.zrevrangebyscore(key, upTo, '-inf', 'LIMIT', offset, limit));
      if (page.length === 0) break;
      offset += page.length;
      const hashes = (await this.#all((all) => {
        for (const id of page) all.hgetall(this.#keys.session(id));
      })) as Hash[];
      const sessions = page.map((id, i) => toSummary(id, hashes[i]!)).filter((session) => session !== undefined);
      found.push(...sessions.filter((session) => before === undefined || isBefore(session, before)));
    }
    return found.slice(0, limit);
  }

  /** Those of the `limit` most recently changed sessions that may have actions which await approval. */
  async undecided(limit: number): Promise<readonly UndecidedSession[]> {
    const { sessions, decidedSessions, session } = this.#keys;
    const changes = await this.#read(() =>
      this.#redis.zrevrangebyscore(sessions, '+inf', '-inf', 'WITHSCORES', 'LIMIT', 0, limit),
    );
    const latest = changes.filter((_, i) => i % 2 === 0);
    const decidedAt = latest.length === 0 ? [] : await this.#read(() => this.#redis.zmscore(decidedSessions, latest));
    const ids = latest.filter((_, i) => decidedAt[i] !== changes[2 * i + 1]);
    const hashes = (await this.#all((all) => ids.map((id) => all.hgetall(session(id))))) as Hash[];
    return ids.map((id, i) => {
      const { topic = '', actions = 0, decided = 0 } = readHash(SESSION, hashes[i]!);
      return { id, topic, actions, decided };
    });
  }

  /** Call after the referrers of a session have changed, since it has no expiry while it has any. */
  async applyRetention(id: string): Promise<void> {
    await this.#run('review', id, '', ['', 0]);
  }

  /** Applies the policy, or a purge, to every session. A purge deletes only completed ones. */
  async *review(purge?: Purge): AsyncGenerator<Reviewed> {
    const terms = [purge?.before ?? '', purge?.dryRun ? 1 : 0];
    for await (const ids of scanMembers(this.#redis, this.#keys.sessions)) {
      const outcomes = await Promise.all(ids.map((id) => this.#run('review', id, '', terms)));
      const count = (outcome: string): number => outcomes.filter((each) => each === outcome).length;
      yield { deleted: { sessions: count('deleted') }, kept: { unfinished: count('open') } };
    }
  }

  /** In the order they were reported. undefined if the session does not exist. */
  async findings(
    id: string,
    { after, limit, category }: SessionRead & { readonly category?: Category | undefined },
  ): Promise<readonly Finding[] | undefined> {
    const key = this.#keys.sessionFindings(id);
    const numbers =
      category === undefined ? following(after, limit) : await this.#ofCategory(id, category, after, limit);
    const found = await this.#entries(id, key, numbers, ['s']);
    return found?.map(([json, status]): Finding => {
      const finding = readEntry<Finding>(json!);
      if (finding.category !== 'hypothesis') return finding;
      return { ...finding, status: (status as Finding['status']) ?? 'proposed' };
    });
  }

  async actions(id: string, { after, limit }: SessionRead): Promise<readonly Action[] | undefined> {
    const found = await this.#entries(id, this.#keys.sessionActions(id), following(after, limit), ['s', 'p', 'e']);
    return found?.map(([json, status, decided, ended]) => ({
      ...readEntry<Action>(json!),
      status: status as ActionStatus,
      ...JSON.parse(decided ?? '{}'),
      ...JSON.parse(ended ?? '{}'),
    }));
  }

  #ofCategory(id: string, category: Category, after: number, limit: number): Promise<readonly string[]> {
    const key = this.#keys.sessionCategory(id, category);
    return this.#read(() => this.#redis.zrangebyscore(key, `(${after}`, '+inf', 'LIMIT', 0, limit));
  }

  /** Reads numbered entries, each with its fields prefixed by `letters`. undefined if the session does not exist. */
  async #entries(id: string, key: string, numbers: readonly string[], letters: readonly string[]) {
    const fields = numbers.flatMap((number) => [number, ...letters.map((letter) => `${letter}${number}`)]);
    const [exists, values] = (await this.#all((all) => {
      all.exists(this.#keys.session(id)).hmget(key, ...(fields.length === 0 ? ['-'] : fields));
    })) as [number, (string | null)[]];
    if (exists === 0) return undefined;
    const width = letters.length + 1;
    return numbers.map((_, i) => values.slice(i * width, (i + 1) * width)).filter(([json]) => json !== null);
  }

  async #time(): Promise<number> {
    return this.#options.now?.() ?? this.#read(() => serverTime(this.#redis));
  }

  async #all(fill: (all: ChainableCommander) => unknown): Promise<unknown[]> {
    const all = this.#redis.pipeline();
    fill(all);
    return this.#read(() => replies(all));
  }

  #read<T>(question: () => Promise<T>): Promise<T> {
    return withStoreErrors(question, 'sessions');
  }
}

const textOf = (value: unknown): string => (value === undefined ? '' : JSON.stringify(value));
const done = (reply: readonly Reply[]) => ({ outcome: 'done' as const, joined: reply[1] === 1 });
const added = (reply: readonly Reply[]) => ({ ...done(reply), id: String(reply[2]), isNew: reply[3] === 1 });
const following = (after: number, limit: number): string[] =>
  Array.from({ length: limit }, (_, i) => String(after + i + 1));

function readClaim(json: string): Claim {
  const { question, by, ends, instance, finding } = JSON.parse(json) as Claim;
  return { question, by, ends, instance, finding };
}

function readEntry<T extends { readonly at: string }>(json: string): T {
  const entry = JSON.parse(json);
  return { ...entry, at: isoTime(entry.at) };
}

function toSummary(id: string, hash: Hash): StoredSummary | undefined {
  const stored = readHash(SESSION, hash);
  if (stored.started_at === undefined) return undefined;
  return {
    ...marked(stored.untrusted as Untrusted | undefined),
    ...ownedBy(stored.tenant),
    id,
    topic: stored.topic!,
    startedBy: stored.started_by!,
    startedAt: stored.started_at,
    changedAt: stored.changed_at!,
    findings: stored.findings ?? 0,
    actions: stored.actions ?? 0,
    ...(stored.completed_at === undefined ? {} : { completedAt: stored.completed_at }),
  };
}

function readMembers(hash: Hash): { participants: Participant[]; weights: Weight[] } {
  const participants: Participant[] = [];
  const weights: Weight[] = [];
  for (const [field, value] of Object.entries(hash)) {
    const of = field.slice(2);
    if (field.startsWith('m:')) {
      const { joined_at: joinedAt, focus, is_agent: isAgent } = JSON.parse(value);
      participants.push({ name: of, joinedAt, ...(isAgent && { isAgent }), ...(focus === undefined ? {} : { focus }) });
    }
    if (!field.startsWith('w:')) continue;
    const category = CATEGORIES.find((one) => of.startsWith(`${one}:`))!;
    const name = of.slice(category.length + 1);
    weights.push({ name, category, weight: Number(value), weighted: Number(hash[`c:${of}`]) });
  }
  participants.sort((a, b) => a.joinedAt - b.joinedAt || (a.name < b.name ? -1 : 1));
  return { participants, weights };
}

function readExpertise(hash: Hash): Expertise {
  const known = CATEGORIES.filter((category) => `${category}:judged` in hash);
  return Object.fromEntries(
    known.map((category) => [
      category,
      { judged: Number(hash[`${category}:judged`]), right: Number(hash[`${category}:right`]) },
    ]),
  );
}
