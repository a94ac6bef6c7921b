// The AgentStore on Redis: agents, their load, and expired leases. Each method calls a script in this folder.

import type { Redis } from 'ioredis';
import { inBatches } from '../../base/in-batches.js';
import { isAlive, isManager, keepsStoreConnection } from '../../base/instances.js';
import type { NameRange } from '../../base/name-range.js';
import { Channels } from '../../base/redis/channels.js';
import { type Command, serverTime, writeAll } from '../../base/redis/commands.js';
import { pairs } from '../../base/redis/fields.js';
import { WATERMARK_PERCENT } from '../../base/redis/memory.js';
import { jsonForLua, loadScript, type ScriptRunner, scriptRunner } from '../../base/redis/script.js';
import { withStoreErrors } from '../../base/redis/store-errors.js';
import { type Cancel, type Clock, systemClock } from '../../base/time/clock.js';
import type { CoreKeys } from '../catalog.js';
import { writeTraits } from '../policies/releases/traits.js';
import type { LabelFields } from '../tasks/contract.js';
import { beat } from './beat.js';
import { storedCard } from './card.js';
import type { AgentCard, AgentRecord, CapabilityRecord } from './contract.js';
import { pauseGate } from './keys.js';
import { type CachedRecord, openBreakers, type StoredRecord, upToDate } from './live-fields.js';
import { ProcessWatch } from './process-watch.js';
import {
  type AgentStore,
  type BeatOutcome,
  KEEP_LEFT_MS,
  type LeftGuard,
  type Pause,
  type RegistryChange,
} from './store.js';

const script = (name: string) => loadScript('core/registry', name);
const scripts = {
  join: script('join'),
  leave: script('leave'),
  load: script('load'),
  silent: script('silent'),
  isFull: script('is-full'),
  find: script('find'),
  mark: script('mark'),
  lent: script('lent'),
  forget: script('forget'),
  needQueues: script('need-queues'),
  unneededQueues: script('unneeded-queues'),
  finishQueueCleanup: script('finish-queue-cleanup'),
  popExpiredAddresses: script('pop-expired-addresses'),
};

/** Keeps the run time of the scripts below a millisecond or two. */
const AGENTS_PER_CALL = 250;
const CHANNELS_PER_CALL = 1000;

export interface AgentStoreOptions {
  readonly clock?: Clock;
  /** Tests only: replaces the Redis clock in the scripts, in ms. */
  readonly now?: () => number;
}

export class RedisAgentStore implements AgentStore {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #run: ScriptRunner<typeof scripts>;
  readonly #clock: Clock;
  readonly #now: (() => number) | undefined;
  readonly #processes = new ProcessWatch();
  readonly #changes: Channels<RegistryChange>;
  /** Cached records: parsing 10,000 of them every second would block the process for tens of ms. */
  #known = new Map<string, CachedRecord>();

  /** `redis` runs commands, `subscriber` is a second connection in subscribe mode. */
  constructor(redis: Redis, subscriber: Redis, keys: CoreKeys, options: AgentStoreOptions = {}) {
    this.#redis = redis;
    this.#changes = new Channels(subscriber, (text) => [JSON.parse(text)]);
    this.#keys = keys;
    this.#run = scriptRunner(redis, scripts, keys.prefix, options.now);
    this.#clock = options.clock ?? systemClock;
    this.#now = options.now;
    redis.on('close', () => this.#processes.reset());
  }

  async join(card: AgentCard, instance: string, kind: AgentRecord['kind'], leaseMs: number): Promise<AgentRecord> {
    return (await this.#join(card, instance, kind, leaseMs, ''))!;
  }

  async labelFields(): Promise<ReadonlyMap<string, LabelFields>> {
    const stored = await withStoreErrors(() => this.#redis.hgetall(this.#keys.labelFields), 'labelFields');
    return new Map(Object.entries(stored).map(([capability, json]) => [capability, JSON.parse(json)]));
  }

  joinIfFree(...[card, instance, leaseMs, state]: Parameters<AgentStore['joinIfFree']>) {
    return this.#join(card, instance, keepsStoreConnection(instance) ? 'full' : 'http', leaseMs, state);
  }

  async #join(card: AgentCard, instance: string, kind: AgentRecord['kind'], leaseMs: number, ifFree: string) {
    const stored = storedCard(card);
    const names = stored.capabilities.map(
      ({ name, expiration_ms = 0, limits = [] }) => `${name} ${Math.ceil(expiration_ms)} ${limits.join(',')}`,
    );
    const tail = jsonForLua(stored).slice(1);
    const args = [
      stored.agent_id,
      instance,
      kind,
      leaseMs,
      stored.capacity,
      tail,
      ifFree,
      writeTraits(stored, kind),
      ...names,
    ];
    const reply = await this.#run('join', args);
    if (reply === null) return undefined;
    await this.#changes.caughtUp();
    return JSON.parse(reply as string) as AgentRecord;
  }

  async leave(agentId: string, instance: string, reason: 'stopped' | 'lease_expired'): Promise<boolean> {
    // Serialized here, because cjson would damage the schemas.
    const offered = reason === 'stopped' ? ((await this.find(agentId))?.capabilities ?? []) : [];
    const exposed = offered.flatMap((one) => (one.expose === undefined ? [] : [one.name, JSON.stringify(one)]));
    const left = (await this.#run('leave', [agentId, instance, reason, KEEP_LEFT_MS, ...exposed])) === 1;
    await this.#changes.caughtUp();
    return left;
  }

  async leftExposed(name?: string): Promise<readonly CapabilityRecord[]> {
    const key = this.#keys.leftExposed;
    const read = async () =>
      name === undefined ? Object.values(await this.#redis.hgetall(key)) : [(await this.#redis.hget(key, name)) ?? ''];
    const stored = await withStoreErrors(read, 'exposed capabilities');
    const since = (this.#now?.() ?? this.#clock.now()) - KEEP_LEFT_MS;
    const recent = stored.filter((text) => Number.parseInt(text, 10) > since);
    return recent.map((text) => JSON.parse(text.slice(text.indexOf(' '))) as CapabilityRecord);
  }

  async leftGuards(capability: string): Promise<readonly LeftGuard[]> {
    const since = (this.#now?.() ?? this.#clock.now()) - KEEP_LEFT_MS;
    const read = () => this.#redis.zrangebyscore(this.#keys.leftGuards(capability), `(${since}`, '+inf');
    return (await withStoreErrors(read, 'guards')).map((member) => {
      const [guard, agent] = member.split(' ');
      return { agent, guard } as LeftGuard;
    });
  }

  beat(instance: string, leaseMs: number, stalledMs?: number): Promise<BeatOutcome> {
    return beat(this.#redis, this.#keys.prefix, { instance, leaseMs, stalledMs }, this.#now?.());
  }

  async find(agentId: string, instance = ''): Promise<AgentRecord | undefined> {
    const reply = await this.#run('find', [agentId, instance]);
    return reply === null ? undefined : (JSON.parse(reply as string) as AgentRecord);
  }

  async setLent(instance: string, count: number): Promise<void> {
    await this.#run('lent', [instance, count]);
  }

  async forget(instance: string): Promise<void> {
    await this.#run('forget', [instance]);
  }

  async #isFull(): Promise<boolean> {
    return (await this.#run('isFull', [WATERMARK_PERCENT])) === 1;
  }

  async silent(afterLossMs = 0): ReturnType<AgentStore['silent']> {
    const keys = this.#keys;
    const now = await this.#time();
    const leases = await withStoreErrors(() =>
      this.#redis.zrangebyscore(keys.instances, `(${now}`, '+inf', 'WITHSCORES'),
    );
    const live = [...pairs(leases)]
      .filter(([instance]) => keepsStoreConnection(instance))
      .map(([instance, lease]) => ({ instance, subscribers: 0, lease }));
    for (const some of inBatches(live, CHANNELS_PER_CALL)) {
      const channels = some.map(({ instance }) => keys.instanceChannel(instance));
      const counts = (await withStoreErrors(() => this.#redis.call('PUBSUB', 'NUMSUB', ...channels))) as unknown[];
      some.forEach((entry, i) => {
        entry.subscribers = Number(counts[2 * i + 1]);
      });
    }
    // A full Redis may refuse subscriptions, so only an expired lease then proves that a process is gone.
    if (live.some(({ subscribers }) => subscribers === 0) && (await this.#isFull())) this.#processes.reset();
    const gone = this.#processes.poll(live, this.#clock.monotonic());
    const dead = live.filter(({ instance }) => gone.has(instance)).flatMap(({ instance, lease }) => [instance, lease]);
    const replies = (await this.#run('silent', [afterLossMs, ...dead])) as [
      string,
      string,
      'lease_expired' | 'agent_gone',
    ][];
    const silent = replies.map(([instance, agent, cause]) => ({ instance, cause, ...(agent === '' ? {} : { agent }) }));
    const listed = new Set(silent.map(({ instance }) => instance));
    const vanished = this.#processes.takeVanished(this.#clock.monotonic()).filter((instance) => !listed.has(instance));
    return [...silent, ...vanished.map((instance) => ({ instance, cause: 'agent_gone' as const }))];
  }

  async nextPollMs(): Promise<number | undefined> {
    return this.#processes.provenInMs(this.#clock.monotonic());
  }

  async managers(): Promise<readonly string[]> {
    const now = await this.#time();
    const alive = await withStoreErrors(() => this.#redis.zrangebyscore(this.#keys.instances, `(${now}`, '+inf'));
    return alive.filter(isManager);
  }

  async needQueues(capabilities: readonly string[], max?: number): ReturnType<AgentStore['needQueues']> {
    const reply = (await this.#run('needQueues', [max ?? '', ...capabilities])) as string[];
    return Array.from(pairs(reply), ([capability, why]) => ({ capability, why: why as 'removing' | 'too_many' }));
  }

  async announceQueues(...[capabilities, priority]: Parameters<AgentStore['announceQueues']>): Promise<void> {
    const change: RegistryChange = { kind: 'queues', capabilities, ...(priority !== undefined && { priority }) };
    await withStoreErrors(() => this.#redis.publish(this.#keys.registryChannel, JSON.stringify(change)));
  }

  async hasQueues(capability: string): Promise<boolean> {
    return (await withStoreErrors(() => this.#redis.zscore(this.#keys.queues, capability))) !== null;
  }

  async unneededQueues(idleMs: number, holdMs: number, limit: number): ReturnType<AgentStore['unneededQueues']> {
    const reply = (await this.#run('unneededQueues', [idleMs, holdMs, limit])) as (string | number)[];
    return Array.from({ length: reply.length / 2 }, (_, i) => ({
      capability: String(reply[2 * i]),
      ended: Number(reply[2 * i + 1]),
    }));
  }

  async finishQueueCleanup(...[capability, found]: Parameters<AgentStore['finishQueueCleanup']>): Promise<boolean> {
    const how = found === 'gone' ? ['gone', 0, 0] : ['kept', found.laterMs, found.swept ? 1 : 0];
    return (await this.#run('finishQueueCleanup', [capability, ...how])) === 1;
  }

  async popExpiredAddresses(ttlMs: number, limit: number): Promise<readonly string[]> {
    return (await this.#run('popExpiredAddresses', [ttlMs, limit])) as string[];
  }

  async all({ after = '', limit }: NameRange = {}): Promise<readonly AgentRecord[]> {
    const keys = this.#keys;
    const [now, json, leases, health, draining, open, stalled] = await withStoreErrors(() =>
      Promise.all([
        this.#time(),
        this.#redis.hgetall(keys.agents),
        this.#redis.zrange(keys.instances, '0', '-1', 'WITHSCORES'),
        this.#redis.hgetall(keys.health),
        this.#redis.smembers(keys.draining),
        this.#redis.smembers(keys.openBreakers),
        this.#redis.hgetall(keys.stalled),
      ]),
    );
    const ends = new Map(Array.from(pairs(leases), ([instance, end]) => [instance, Number(end)]));
    const drained = new Set(draining);
    const broken = openBreakers(open);
    const first = new Set(
      Object.keys(json)
        .filter((id) => id > after)
        .sort()
        .slice(0, limit),
    );
    const known = this.#parse(json).filter(({ stored }) => first.has(stored.agent_id));
    const records: AgentRecord[] = [];
    for (const some of inBatches(known, AGENTS_PER_CALL)) {
      const args = some.flatMap(({ stored }) => [stored.agent_id, stored.instance]);
      const loads = (await this.#run('load', args)) as (string | number)[];
      some.forEach((agent, i) => {
        const { agent_id, instance, capacity, updated_at } = agent.stored;
        const inFlight = Number(loads[2 * i]);
        const beatAt = loads[2 * i + 1] === '' ? undefined : Number(loads[2 * i + 1]);
        const endsAt = ends.get(instance) ?? 0;
        const here = endsAt > now && (beatAt === undefined || isAlive(instance, now - beatAt, endsAt - beatAt));
        agent.record = upToDate(agent, {
          status: !here ? 'offline' : inFlight >= capacity ? 'busy' : 'active',
          health_status: (health[agent_id] ?? 'unknown') as AgentRecord['health_status'],
          draining: drained.has(agent_id),
          in_flight: inFlight,
          stalled_since: here && stalled[instance] ? new Date(Number(stalled[instance])).toISOString() : undefined,
          open_breakers: broken.get(agent_id),
          // If the heartbeat key has expired, the last known time is when the agent joined.
          last_heartbeat: beatAt === undefined ? updated_at : new Date(beatAt).toISOString(),
        });
        records.push(agent.record);
      });
    }
    return records;
  }

  #parse(json: Readonly<Record<string, string>>): CachedRecord[] {
    const known = new Map<string, CachedRecord>();
    for (const [agent, text] of Object.entries(json)) {
      const before = this.#known.get(agent);
      known.set(agent, before?.json === text ? before : { json: text, stored: JSON.parse(text) as StoredRecord });
    }
    this.#known = known;
    return [...known.values()];
  }

  async setDraining(agentId: string, draining: boolean, instance = ''): Promise<boolean> {
    const marked = (await this.#run('mark', [agentId, 'draining', draining ? 1 : 0, instance])) === 1;
    await this.#changes.caughtUp();
    return marked;
  }

  async setHealth(agentId: string, health: AgentRecord['health_status']): Promise<boolean> {
    return (await this.#run('mark', [agentId, 'health', health])) === 1;
  }

  async setPaused(capability: string, paused: boolean, why: Pick<Pause, 'by' | 'reason'> = {}): Promise<void> {
    const keys = this.#keys;
    const change: RegistryChange = { kind: paused ? 'paused' : 'resumed', capability };
    const since = await this.#time();
    const isKnown = paused && (await withStoreErrors(() => this.#redis.sismember(keys.paused, capability))) === 1;
    const commands: Command[] = paused
      ? [['SADD', keys.paused, capability]]
      : [
          ['SREM', keys.paused, capability],
          ['HDEL', keys.pauses, capability],
          ['ZADD', keys.gates, 'XX', since, pauseGate(capability)],
        ];
    if (paused && (!isKnown || why.reason !== undefined))
      commands.push(['HSET', keys.pauses, capability, JSON.stringify({ ...why, since })]);
    commands.push(['PUBLISH', keys.registryChannel, JSON.stringify(change)]);
    await writeAll(this.#redis, keys.prefix, commands);
    await this.#changes.caughtUp();
  }

  paused(): Promise<readonly string[]> {
    return withStoreErrors(() => this.#redis.smembers(this.#keys.paused));
  }

  async pauses(): Promise<ReadonlyMap<string, Pause>> {
    const [paused, known] = await withStoreErrors(() =>
      Promise.all([this.#redis.smembers(this.#keys.paused), this.#redis.hgetall(this.#keys.pauses)]),
    );
    return new Map(paused.map((capability) => [capability, JSON.parse(known[capability] ?? '{}') as Pause]));
  }

  onChange(listener: (change: RegistryChange) => void, missed?: () => void): Promise<Cancel> {
    return this.#changes.listen(this.#keys.registryChannel, listener, missed);
  }

  async #time(): Promise<number> {
    return this.#now?.() ?? withStoreErrors(() => serverTime(this.#redis));
  }
}
