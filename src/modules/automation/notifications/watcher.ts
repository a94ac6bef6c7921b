// Scans the stores, emits `approval.requested`, and submits the notifications of each rule. Runs in one manager at a
// time. If two overlap, the compare-and-swap of the rule lets one of them report.

import { repeat, reportFailure, type Service } from '../../../base/async/service.js';
import { wholeEnvironment } from '../../../base/process/config.js';
import { redactorFor } from '../../../base/telemetry/own-secrets.js';
import { oweEvent } from '../../../core/queue/replies/owed-events.js';
import type { NotifiedEvent, StoredRule } from './contract.js';
import type { NotificationHost } from './ports.js';
import { receiverOf } from './post.js';
import { afterScan, concerns, MAX_MARKS, type Occurrence, type Scan } from './rules.js';
import { Sources } from './sources.js';
import { ANNOUNCED } from './store.js';
import { submitNotification } from './submit.js';

const LOOP = 'notifications';
const INTERVAL_MS = 1000;
/** After two slow scans in a row, a manager pauses this many times as long, so that it cannot keep the stores busy. */
const PAUSE_FACTOR = 10;
const MAX_PAUSE_MS = 30_000;
/** Reading the whole inbox may take one part in this many of the time. Other scans read only its end. */
const WHOLE_INBOX_FACTOR = 100;
/** Consecutive scans of the inbox overlap by this much, which covers the wait for risk rules and the partitions' clocks. */
const OVERLAP_MS = 5000;
/** The time that a published dead letter may take to reach the index while a manager runs. */
const INDEXING_MS = 300_000;

export function notificationWatcher(instance: NotificationHost): Service {
  const { ports, emitter } = instance;
  const { clock } = ports;
  const watcher = new Watcher(instance);
  let tookMs = 0;
  const turn = async (): Promise<number> => {
    const [began, tookBeforeMs] = [clock.monotonic(), tookMs];
    if (instance.isLeader) await watcher.turn();
    tookMs = clock.monotonic() - began;
    return Math.min(MAX_PAUSE_MS, Math.max(INTERVAL_MS, PAUSE_FACTOR * Math.min(tookMs, tookBeforeMs)));
  };
  return repeat(LOOP, turn, { clock, emitter, everyMs: INTERVAL_MS, startsWithWait: true, reportsOnce: true });
}

interface MarkedRule {
  readonly rule: StoredRule;
  readonly marks: ReadonlySet<string>;
}

const versionOf = ({ sealKey, revision }: StoredRule): string => `${sealKey} ${revision}`;

export class Watcher {
  readonly #instance: NotificationHost;
  readonly #sources: Sources;
  /** The marks of each rule, by versionOf(). */
  #marks = new Map<string, ReadonlySet<string>>();
  #announced = new Set<string>();
  /** May include requests that have been decided since they were reported. */
  #inbox: readonly Occurrence[] = [];
  #inboxReadAt = 0;
  #wholeInboxDueAt = 0;
  /** A time at which every dead letter had been published. */
  #publishedAt: number | undefined;
  #indexedUntil = 0;

  constructor(instance: NotificationHost) {
    this.#instance = instance;
    this.#sources = new Sources(instance.ports, redactorFor(wholeEnvironment(), instance.config));
  }

  async turn(): Promise<void> {
    const { ports, emitter } = this.#instance;
    // Marks are read before the scan. Otherwise an older scan could remove those that another manager has just added.
    const [rules, now] = await Promise.all([this.#rules(), ports.schedules.now()]);
    const wanting = (...events: NotifiedEvent[]) =>
      rules.map(({ rule }) => rule).filter(({ spec }) => events.some((event) => spec.on.includes(event)));
    const floorOf = (...events: NotifiedEvent[]) => Math.min(...wanting(...events).map(({ floor }) => floor));
    const [ofLetters, ofRuns] = [floorOf('task.dead', 'budget.spent'), floorOf('run.finished')];
    if (Number.isFinite(Math.min(ofLetters, ofRuns))) await this.#trackIndexing(now);
    const [approvals, breakers, letters, runs] = await Promise.all([
      this.#approvals(rules, now),
      wanting('breaker.opened').length === 0 ? [] : this.#sources.breakers(),
      Number.isFinite(ofLetters) ? this.#sources.letters(ofLetters) : [],
      Number.isFinite(ofRuns) ? this.#sources.runs(ofRuns) : [],
    ]);
    await this.#announce(approvals);
    const scan = {
      now,
      occurrences: [...approvals, ...breakers, ...letters, ...runs],
      indexedUntil: this.#indexedUntil,
    };
    for (const rule of rules)
      await this.#report(rule, scan).catch((error) => {
        if (!this.#instance.closed) reportFailure(emitter, LOOP, error);
      });
  }

  async #rules(): Promise<MarkedRule[]> {
    const store = this.#instance.ports.notifications;
    const marked = async (rule: StoredRule): Promise<MarkedRule> => ({
      rule,
      marks: this.#marks.get(versionOf(rule)) ?? new Set(await store.marks(rule.spec.name)),
    });
    const rules = await Promise.all((await store.list()).map(marked));
    this.#marks = new Map(rules.map(({ rule, marks }) => [versionOf(rule), marks]));
    return rules;
  }

  /** Whatever has yet to be reported is read again, so a request that was decided meanwhile is not reported. */
  async #approvals(rules: readonly MarkedRule[], now: number): Promise<readonly Occurrence[]> {
    const { clock, notifications: store } = this.#instance.ports;
    const began = clock.monotonic();
    const isWhole = began >= this.#wholeInboxDueAt;
    if (isWhole) this.#announced = new Set(await store.marks(ANNOUNCED));
    const isUnreported = (one: Occurrence): boolean =>
      (one.event === 'approval.requested' && !this.#announced.has(one.mark)) ||
      rules.some(({ rule, marks }) => !marks.has(one.mark) && concerns(rule, one));
    let since = isWhole ? 0 : Math.max(0, this.#inboxReadAt - OVERLAP_MS);
    for (const one of this.#inbox) if (one.at < since && isUnreported(one)) since = one.at;
    this.#inbox = [...this.#inbox.filter(({ at }) => at < since), ...(await this.#sources.approvals(since, now))];
    this.#inboxReadAt = now;
    if (isWhole) this.#wholeInboxDueAt = began + WHOLE_INBOX_FACTOR * (clock.monotonic() - began);
    return this.#inbox;
  }

  /** Dead letters reach the index late and out of order, for example after an outage of RabbitMQ. */
  async #trackIndexing(now: number): Promise<void> {
    if (this.#publishedAt !== undefined && now - this.#publishedAt >= INDEXING_MS) {
      this.#indexedUntil = this.#publishedAt;
      this.#publishedAt = undefined;
    }
    const { tasks, bus } = this.#instance.ports;
    if (bus.state !== 'ready') this.#publishedAt = undefined;
    else if (this.#publishedAt === undefined && (await tasks.unpublishedDeadLetters()).length === 0)
      this.#publishedAt = now;
  }

  async #announce(found: readonly Occurrence[]): Promise<void> {
    const announced = this.#announced;
    const { ports, emitter } = this.#instance;
    const waiting = new Map(found.filter(({ event }) => event === 'approval.requested').map((one) => [one.mark, one]));
    const add = [...waiting.values()].filter(({ mark, isEarly }) => !isEarly && !announced.has(mark));
    const remove = [...announced].filter((mark) => !waiting.has(mark)).slice(0, MAX_MARKS);
    if (add.length + remove.length === 0) return;
    const changes = { add: add.slice(0, MAX_MARKS).map(({ mark }) => mark), remove };
    const owe = async (mark: string) => {
      const { at, item } = waiting.get(mark)!;
      const { kind = '', key = '', task, capability, session, detail: question } = item;
      const data = {
        kind,
        key,
        ...(task && { task }),
        ...(capability && { capability }),
        ...(session && { session }),
        ...(question && { question }),
      };
      const content = await oweEvent(ports.tasks, task ?? '', { event: 'approval.requested', at, data });
      return [mark, () => emitter.emit('approval.requested', data, content)] as const;
    };
    const emits = new Map(await Promise.all(changes.add.map(owe)));
    const added = await ports.notifications.announce(changes);
    for (const mark of changes.add) announced.add(mark);
    for (const mark of remove) announced.delete(mark);
    for (const mark of added) emits.get(mark)!();
  }

  /** If a swap fails, the rule has changed since it was read, and the next scan continues. */
  async #report({ rule: read, marks }: MarkedRule, scan: Scan): Promise<void> {
    const { ports, config } = this.#instance;
    const { notifications: store, names } = ports;
    const { name } = read.spec;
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
