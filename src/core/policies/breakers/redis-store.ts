// The BreakerStore on Redis. One method for each script; the scripts are in this folder.
import type { Redis } from 'ioredis';
import { Channels } from '../../../base/redis/channels.js';
import {
  type Argument,
  jsonForLua,
  loadReader,
  loadScript,
  type Reply,
  runScript,
} from '../../../base/redis/script.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { CoreKeys } from '../../catalog.js';
import type { BreakerAnswer, BreakerChange, BreakerReport, BreakerStore, ProbeAnswer } from './store.js';

const script = (name: string) => loadScript('core/policies/breakers', name);
const scripts = {
  report: script('report'),
  probe: script('probe'),
  probed: script('probed'),
  order: script('order'),
  list: loadReader('core/policies/breakers', 'list'),
};

/** Keeps the run time of the script short. */
const REPORTS_PER_CALL = 100;

export class RedisBreakerStore implements BreakerStore {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #now: (() => number) | undefined;
  readonly #changes: Channels<BreakerChange>;

  /** `subscriber` is a second connection, in subscribe mode. Tests set `now` to override the scripts' clock, in ms. */
  constructor(redis: Redis, subscriber: Redis, keys: CoreKeys, options: { readonly now?: () => number } = {}) {
    this.#redis = redis;
    this.#changes = new Channels(subscriber, (text) => [JSON.parse(text)]);
    this.#keys = keys;
    this.#now = options.now;
  }

  #run(name: keyof typeof scripts, args: readonly Argument[]): Promise<Reply> {
    const now = this.#now === undefined ? '' : this.#now();
    return runScript(this.#redis, scripts[name], [this.#keys.prefix, now, ...args]);
  }

  async report(reports: readonly BreakerReport[]): Promise<readonly BreakerAnswer[]> {
    const answers: BreakerAnswer[] = [];
    for (let from = 0; from < reports.length; from += REPORTS_PER_CALL) {
      const some = reports.slice(from, from + REPORTS_PER_CALL);
      const replies = (await this.#run('report', some.flatMap(argumentsOf))) as string[];
      some.forEach(({ name }, i) => {
        answers.push(answerOf(name, replies.slice(3 * i, 3 * i + 3)));
      });
    }
    return answers;
  }

  async probe(name: string, holder: string, leaseMs: number): Promise<ProbeAnswer> {
    const [outcome, ...rest] = (await this.#run('probe', [name, holder, leaseMs])) as string[];
    return { outcome: outcome as ProbeAnswer['outcome'], ...answerOf(name, rest) };
  }

  async probed(...[name, holder, result, more]: Parameters<BreakerStore['probed']>): Promise<BreakerAnswer> {
    const { random, error } = more;
    const args = [name, holder, result, random, error === undefined ? '' : jsonForLua(error)];
    return answerOf(name, (await this.#run('probed', args)) as string[]);
  }

  async open(...[name, order]: Parameters<BreakerStore['open']>): Promise<BreakerAnswer> {
    const { by, reason, rules, forMs } = order;
    const args = [name, 'open', by, reason, JSON.stringify(rules), forMs ?? ''];
    return answerOf(name, (await this.#run('order', args)) as string[]);
  }

  async close(...[name, { by, reason }]: Parameters<BreakerStore['close']>): Promise<BreakerAnswer> {
    return answerOf(name, (await this.#run('order', [name, 'closed', by, reason, '', ''])) as string[]);
  }

  async list(): Promise<readonly BreakerChange[]> {
    const [now, ...rest] = (await this.#run('list', [])) as string[];
    const found: BreakerChange[] = [];
    for (let i = 0; i < rest.length; i += 2) {
      found.push({ name: rest[i]!, now: Number(now), state: JSON.parse(rest[i + 1]!) });
    }
    return found.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  onChange(listener: (change: BreakerChange) => void, missed?: () => void): Promise<Cancel> {
    return this.#changes.listen(this.#keys.breakerChannel, listener, missed);
  }
}

function argumentsOf(report: BreakerReport): Argument[] {
  const { name, succeeded, failed, rules, by, trip, error, reporter, unless, random } = report;
  return [
    name,
    succeeded,
    failed,
    JSON.stringify(rules),
    by,
    trip ? 1 : 0,
    error === undefined ? '' : jsonForLua(error),
    reporter?.id ?? '',
    reporter?.failing === true ? 1 : 0,
    unless ?? '',
    random,
    rules.windowMs,
    reporter?.outcomes ?? 0,
  ];
}

function answerOf(name: string, [json, changed, now]: readonly string[]): BreakerAnswer {
  return {
    name,
    now: Number(now),
    ...(json === '' ? {} : { state: JSON.parse(json!) }),
    ...(changed === '' ? {} : { changed: changed as NonNullable<BreakerAnswer['changed']> }),
  };
}
