// Evaluates the triggers on failures and submits their tasks. Runs in one manager at a time. If two managers overlap, their submissions
// share an idempotency key and create one task.
import { repeat, reportFailure, type Service } from '../../../base/async/service.js';
import { submitTask } from '../../../core/tasks/client.js';
import { isFinal } from '../../../core/tasks/contract.js';
import { nothing } from '../../views/throughput/rules.js';
import { callbackAddressRules, checkHealth } from './health-check.js';
import type { TriggerHost } from './ports.js';
import {
  afterCheck,
  afterFiring,
  failing,
  isWatched,
  stepOf,
  unhealthy,
  type WatchedTrigger,
  windowsOf,
} from './rules.js';

const LOOP = 'triggers';
const INTERVAL_MS = 1000;
/** How often to count the attempts of a capability. */
const COUNT_MS = 5000;
/** Absorbs timer jitter, which could otherwise delay a check by a whole iteration. */
const TOLERANCE_MS = 50;

/** A key that changes whenever the trigger is set, since its URL or interval may have changed. */
const versionKey = ({ spec, setAt }: WatchedTrigger): string => `${spec.name} ${setAt}`;

export function triggerWatcher(instance: TriggerHost): Service {
  const { ports, emitter } = instance;
  const watcher = new Watcher(instance);
  return repeat(LOOP, (signal) => watcher.turn(signal), { clock: ports.clock, emitter, everyMs: INTERVAL_MS });
}

class Watcher {
  readonly #instance: TriggerHost;
  /** The monotonic time of each trigger's next check. */
  readonly #due = new Map<string, number>();
  /** The checks in progress. The loop does not await them, so an unresponsive URL delays only its own trigger. */
  readonly #checking = new Set<string>();

  constructor(instance: TriggerHost) {
    this.#instance = instance;
  }

  async turn(signal: AbortSignal): Promise<void> {
    const { isLeader, ports, emitter } = this.#instance;
    // Copy this before listing: a check that ends in between changes its trigger, and the list may be stale.
    const busy = new Set(this.#checking);
    const all = isLeader ? (await ports.triggers.list()).filter(isWatched) : [];
    const watched = new Set(all.filter(({ stoppedAt }) => stoppedAt === undefined).map(versionKey));
    for (const trigger of this.#due.keys()) if (!watched.has(trigger)) this.#due.delete(trigger);
    if (all.length === 0) return;
    for (const trigger of all) {
      const key = versionKey(trigger);
      if (busy.has(key) || signal.aborted) continue;
      this.#checking.add(key);
      void this.#check(trigger, signal)
        .catch((error) => {
          // After stop() the connections may be closed.
          if (!signal.aborted) reportFailure(emitter, LOOP, error);
        })
        .finally(() => this.#checking.delete(key));
    }
  }

  async #check(trigger: WatchedTrigger, signal: AbortSignal): Promise<void> {
    const { triggers, clock } = this.#instance.ports;
    const { name, when } = trigger.spec;
    if (trigger.stoppedAt !== undefined || (this.#due.get(versionKey(trigger)) ?? 0) > clock.monotonic()) return;
    if (trigger.lastTask !== undefined && trigger.endedAt === undefined) {
      const endedAt = await this.#endOf(trigger.lastTask);
      if (endedAt !== undefined) await triggers.swap(name, trigger, { ...trigger, endedAt });
      return;
    }
    this.#due.set(versionKey(trigger), clock.monotonic() + ('url' in when ? when.every_ms : COUNT_MS) - TOLERANCE_MS);
    const [seen, reason] = 'url' in when ? await this.#checkUrl(trigger, when.url, signal) : await this.#count(trigger);
    if (signal.aborted) return;
    // The trigger was changed, removed or checked concurrently. The next iteration rereads it.
    if (seen !== trigger && !(await triggers.swap(name, trigger, seen))) return;
    if (reason !== undefined) await this.#act(seen, reason);
  }

  /** undefined: the task has not ended. */
  async #endOf(id: string): Promise<number | undefined> {
    const { tasks, schedules } = this.#instance.ports;
    const task = await tasks.find(id);
    if (task !== undefined && !isFinal(task.status)) return undefined;
    return task?.finished_at === undefined ? schedules.now() : Date.parse(task.finished_at);
  }

  async #checkUrl(
    trigger: WatchedTrigger,
    url: string,
    signal: AbortSignal,
  ): Promise<readonly [seen: WatchedTrigger, reason: string | undefined]> {
    const { config, ports } = this.#instance;
    const answer = await checkHealth(url, callbackAddressRules(config, trigger.isLocal), ports.clock, signal);
    if ('refused' in answer)
      return [trigger.problem === answer.refused ? trigger : { ...trigger, problem: answer.refused }, undefined];
    if ('works' in answer)
      return [
        trigger.failures === 0 && trigger.problem === undefined ? trigger : afterCheck(trigger, undefined),
        undefined,
      ];
    const seen = afterCheck(trigger, answer.failed);
    return [seen, unhealthy(seen, answer.failed)];
  }

  async #count(trigger: WatchedTrigger): Promise<readonly [seen: WatchedTrigger, reason: string | undefined]> {
    const { throughput, schedules } = this.#instance.ports;
    const windows = windowsOf(trigger, await schedules.now());
    const { when } = trigger.spec;
    const widest = windows.at(-1);
    if (widest === undefined || !('capability' in when)) return [trigger, undefined];
    const minutes = await throughput.read(...widest);
    const reasons = windows.map(([first]) => {
      const sums = { failed: 0, all: 0 };
      for (const counts of minutes.slice(first - widest[0])) {
        const { completed, dead, fallen, retried } = counts.get(when.capability) ?? nothing();
        sums.failed += dead - fallen + retried;
        sums.all += completed + dead - fallen + retried;
      }
      return failing(trigger, sums);
    });
    return [trigger, reasons.find((reason) => reason !== undefined)];
  }

  async #act(trigger: WatchedTrigger, reason: string): Promise<void> {
    const { ports, emitter } = this.#instance;
    const { name, task } = trigger.spec;
    const now = await ports.schedules.now();
    const step = stepOf(trigger, now);
    if (step === 'hold') return;
    if (step === 'stop') {
      if (await ports.triggers.swap(name, trigger, { ...trigger, stoppedAt: now, lastReason: reason }))
        emitter.emit('trigger.stopped', { trigger: name, fired: trigger.spec.most_per_hour, reason });
      return;
    }
    const number = trigger.fired + 1;
    // If this process dies before recording the firing, the next manager gets the same task.
    const idempotencyKey = `trigger ${name} ${trigger.setAt} ${number}`;
    const { id } = await submitTask(this.#instance, task, undefined, { idempotencyKey });
    for (;;) {
      const current = await ports.triggers.find(name);
      if (current === undefined || !isWatched(current)) break;
      const next = afterFiring(current, number, id, reason, now);
      if (next === current) return;
      if (await ports.triggers.swap(name, current, next)) break;
    }
    emitter.emit('trigger.fired', { trigger: name, task: id, capability: task.capability, reason });
  }
}
