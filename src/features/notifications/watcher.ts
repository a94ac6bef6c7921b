// Scans the stores, emits `approval.requested`, and submits the notifications of each rule. Runs in one manager at a
// time. If two overlap, the compare-and-swap of the rule lets one of them report.
import { repeat, reportFailure, type Service } from '../../base/async/service.js';
import { wholeEnvironment } from '../../base/process/config.js';
import { redactorFor } from '../../base/telemetry/own-secrets.js';
import type { Instance } from '../instance.js';
import type { NotifiedEvent, StoredRule } from './contract.js';
import { receiverOf } from './post.js';
import { afterScan, MAX_MARKS, type Occurrence, type Scan } from './rules.js';
import { Sources } from './sources.js';
import { ANNOUNCED } from './store.js';
import { submitNotification } from './submit.js';

const LOOP = 'notifications';
const INTERVAL_MS = 1000;
/** A manager pauses this many times as long as a scan took, so that a long inbox cannot keep the stores busy. */
const PAUSE_FACTOR = 10;
const MAX_PAUSE_MS = 30_000;
/** The time that a published dead letter may take to reach the index while a manager runs. */
const INDEXING_MS = 300_000;

export function notificationWatcher(instance: Instance): Service {
  const { ports, emitter } = instance;
  const { clock } = ports;
  const watcher = new Watcher(instance);
  const turn = async (): Promise<number> => {
    const began = clock.monotonic();
    if (instance.isLeader) await watcher.turn();
    return Math.min(MAX_PAUSE_MS, Math.max(INTERVAL_MS, PAUSE_FACTOR * (clock.monotonic() - began)));
  };
  return repeat(LOOP, turn, { clock, emitter, everyMs: INTERVAL_MS, startsWithWait: true, reportsOnce: true });
}

export class Watcher {
  readonly #instance: Instance;
  readonly #sources: Sources;
  /** The marks of each rule, by its key and revision. */
  #marks = new Map<string, ReadonlySet<string>>();
  /** A time at which every dead letter had been published. */
  #publishedAt: number | undefined;
  #indexedUntil = 0;

  constructor(instance: Instance) {
    this.#instance = instance;
    this.#sources = new Sources(instance.ports, redactorFor(wholeEnvironment(), instance.config));
  }

  async turn(): Promise<void> {
    const { ports, emitter } = this.#instance;
    const { notifications: store } = ports;
    // Read before the scan. Otherwise an older scan could remove the marks that another manager has just added.
    const [rules, announced, now] = await Promise.all([store.list(), store.marks(ANNOUNCED), ports.schedules.now()]);
    const wanting = (...events: NotifiedEvent[]) => rules.filter(({ spec }) => events.some((e) => spec.on.includes(e)));
    const floors = wanting('task.dead', 'budget.spent').map(({ floor }) => floor);
    const [approvals, breakers, letters] = await Promise.all([
      this.#sources.approvals(now),
      wanting('breaker.opened').length === 0 ? [] : this.#sources.breakers(),
      floors.length === 0 ? [] : this.#letters(Math.min(...floors), now),
    ]);
    await this.#announce(approvals, new Set(announced));
    const scan = { now, occurrences: [...approvals, ...breakers, ...letters], indexedUntil: this.#indexedUntil };
    const known = this.#marks;
    this.#marks = new Map();
    for (const rule of rules)
      await this.#report(rule, scan, known).catch((error) => {
        if (!this.#instance.closed) reportFailure(emitter, LOOP, error);
      });
  }

  /** Dead letters reach the index late and out of order, for example after an outage of RabbitMQ. */
  async #letters(since: number, now: number): Promise<Occurrence[]> {
    if (this.#publishedAt !== undefined && now - this.#publishedAt >= INDEXING_MS) {
      this.#indexedUntil = this.#publishedAt;
      this.#publishedAt = undefined;
    }
    const { tasks, bus } = this.#instance.ports;
    if (bus.state !== 'ready') this.#publishedAt = undefined;
    else if (this.#publishedAt === undefined && (await tasks.unpublishedDeadLetters()).length === 0)
      this.#publishedAt = now;
    return this.#sources.letters(since);
  }

  async #announce(found: readonly Occurrence[], announced: ReadonlySet<string>): Promise<void> {
    const { ports, emitter } = this.#instance;
    const waiting = new Map(found.filter(({ event }) => event === 'approval.requested').map((one) => [one.mark, one]));
    const add = [...waiting.values()].filter(({ mark, isEarly }) => !isEarly && !announced.has(mark));
    const remove = [...announced].filter((mark) => !waiting.has(mark)).slice(0, MAX_MARKS);
    if (add.length + remove.length === 0) return;
    const changes = { add: add.slice(0, MAX_MARKS).map(({ mark }) => mark), remove };
    for (const mark of await ports.notifications.announce(changes)) {
      const { kind = '', key = '', task, capability, session, detail: question } = waiting.get(mark)!.item;
      emitter.emit('approval.requested', {
        kind,
        key,
        ...(task && { task }),
        ...(capability && { capability }),
        ...(session && { session }),
        ...(question && { question }),
      });
    }
  }

  /** If a swap fails, the rule has changed since it was read, and the next scan continues. */
  async #report(read: StoredRule, scan: Scan, known: ReadonlyMap<string, ReadonlySet<string>>): Promise<void> {
    const { ports, config } = this.#instance;
    const { notifications: store, names } = ports;
    const { name } = read.spec;
    const version = `${read.sealKey} ${read.revision}`;
    const marks = known.get(version) ?? new Set(await store.marks(name));
    this.#marks.set(version, marks);
    const receiver = receiverOf(config, read);
    const unusable = 'problem' in receiver ? receiver.problem : undefined;
    // While tasks cannot be submitted, occurrences wait in their stores instead of the outbox.
    const step = read.outbox.length > 0 ? undefined : afterScan(read, marks, scan, () => `msg_${names.name(20)}`);
    const rule = step === undefined && unusable === read.unusable ? read : { ...(step?.rule ?? read), unusable };
    if (rule !== read && !(await store.swap(name, read, rule, step?.marks))) return;
    if (rule.outbox.length === 0) return;
    for (const notification of rule.outbox) await submitNotification(this.#instance, rule, notification);
    await store.swap(name, rule, { ...rule, outbox: [] });
  }
}
