// The TriggerStore in memory.
import type { Clock } from '../../../base/time/clock.js';
import { MINUTE_MS } from '../../views/throughput/store.js';
import type { TriggerDelivery } from './contract.js';
import {
  type Activity,
  type Admission,
  LOG_LENGTHS,
  logOf,
  newestFirst,
  type QueueReports,
  REMOVAL,
  REPORTS_KEEP_MS,
  type Receipts,
  type StoredTrigger,
  type TriggerStore,
} from './store.js';

export class MemoryTriggerStore implements TriggerStore {
  /** As JSON, like on Redis. */
  readonly #triggers = new Map<string, string>();
  readonly #logs = new Map<string, Record<keyof typeof LOG_LENGTHS, string[]>>();
  readonly #activity = new Map<string, Activity>();
  readonly #receipts = new Map<string, { readonly task: string; readonly until: number }>();
  readonly #rates = new Map<string, { readonly minute: number; readonly used: number }>();
  readonly #clock: Pick<Clock, 'now'>;
  #reports = { text: '{}', until: 0 };

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
  }

  async list(): Promise<readonly StoredTrigger[]> {
    const names = [...this.#triggers.keys()].sort();
    return names.map((name) => JSON.parse(this.#triggers.get(name)!) as StoredTrigger);
  }

  async find(name: string): Promise<StoredTrigger | undefined> {
    const text = this.#triggers.get(name);
    return text === undefined ? undefined : (JSON.parse(text) as StoredTrigger);
  }

  async swap(...[name, from, to]: Parameters<TriggerStore['swap']>): Promise<boolean> {
    if (this.#triggers.get(name) !== (from && JSON.stringify(from))) return false;
    if (to === undefined) this.#triggers.delete(name);
    else this.#triggers.set(name, JSON.stringify(to));
    if (to !== undefined) return true;
    for (const byName of [this.#logs, this.#activity]) byName.delete(name);
    this.#receipts.set(`${name}:${REMOVAL.key}`, { task: '', until: this.#clock.now() + REMOVAL.keepMs });
    return true;
  }

  async receipt(name: string, keys: readonly string[]): Promise<string | undefined> {
    return this.#taskOf(name, keys);
  }

  async admit(name: string, keys: readonly string[], perMinute: number): Promise<Admission> {
    const task = this.#taskOf(name, keys);
    if (task !== undefined) return { outcome: 'duplicate', task };
    const now = this.#clock.now();
    const minute = Math.floor(now / MINUTE_MS);
    const rate = this.#rates.get(name);
    const used = rate?.minute === minute ? rate.used : 0;
    if (used >= perMinute) return { outcome: 'limited', retryInMs: (minute + 1) * MINUTE_MS - now };
    if (used === 0) for (const [key, { until }] of this.#receipts) if (until <= now) this.#receipts.delete(key);
    this.#rates.set(name, { minute, used: used + 1 });
    return { outcome: 'admitted' };
  }

  async record(name: string, delivery: TriggerDelivery, receipts?: Receipts): Promise<boolean> {
    if (receipts !== undefined) {
      if (this.#taskOf(name, receipts.keys) !== undefined) return false;
      const receipt = { task: delivery.task ?? '', until: this.#clock.now() + receipts.keepMs };
      for (const key of receipts.keys) this.#receipts.set(`${name}:${key}`, receipt);
    }
    if (!this.#triggers.has(name)) return true;
    const [log, text] = [logOf(delivery), JSON.stringify(delivery)];
    const logs = this.#logs.get(name) ?? { deliveries: [], refusals: [] };
    this.#logs.set(name, { ...logs, [log]: [...logs[log], text].slice(-LOG_LENGTHS[log]) });
    if (receipts !== undefined)
      this.#activity.set(name, { fired: (this.#activity.get(name)?.fired ?? 0) + 1, last: JSON.parse(text) });
    return true;
  }

  async deliveries(name: string): Promise<TriggerDelivery[]> {
    return newestFirst(Object.values(this.#logs.get(name) ?? {}));
  }

  async activity(): Promise<ReadonlyMap<string, Activity>> {
    return new Map(this.#activity);
  }

  async setReports(reports: QueueReports): Promise<void> {
    this.#reports = { text: JSON.stringify(reports), until: this.#clock.now() + REPORTS_KEEP_MS };
  }

  async reports(): Promise<QueueReports> {
    return this.#clock.now() < this.#reports.until ? (JSON.parse(this.#reports.text) as QueueReports) : {};
  }

  #taskOf(name: string, keys: readonly string[]): string | undefined {
    const receipts = keys.map((key) => this.#receipts.get(`${name}:${key}`));
    return receipts.find((receipt) => receipt !== undefined && receipt.until > this.#clock.now())?.task;
  }
}
