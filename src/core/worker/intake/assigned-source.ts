// Produces work from the tasks that the store assigns to this agent (docs/internals/adr/0013), and tells the store how
// many the agent accepts: its openings. An assigned task is already claimed when it arrives, and has no message in a
// queue.

import { RETRY_DELAY_MS } from '../../../base/async/retry-call.js';
import { repeat, reportFailure, type Service } from '../../../base/async/service.js';
import { isStoreOutage } from '../../../base/errors/store-outage.js';
import { toClass } from '../../../base/priority.js';
import { isDenied } from '../../../base/redis/store-errors.js';
import { type Cancel, sleep } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import { assignedTask } from '../../queue/attempt/claim.js';
import type { ClaimedTask } from '../../queue/attempt/claimed.js';
import { LocalWork } from './local-tasks.js';
import type { Scheduler } from './scheduler.js';

/**
 * In push mode, a reclaimed slot is reported after this delay. A workflow lends its slot at every step, which would
 * cost a write each.
 */
const LENT_DELAY_MS = 1000;
/** The openings are rewritten at this interval, because Redis may lose its latest changes. */
const REWRITE_MS = 30_000;
/** The message with an assigned task may be lost, so nothing waits longer for it. */
const ARRIVAL_MS = 250;

export interface AssignedSourceDeps {
  readonly instance: CoreInstance;
  readonly capabilities: readonly string[];
  readonly scheduler: Scheduler;
  readonly onWork: (work: LocalWork) => void;
  /** Called after a broken connection, with which assigned tasks may have been lost. */
  readonly onMissed: () => void;
}

export class AssignedSource {
  readonly #deps: AssignedSourceDeps;
  readonly #rewrites: Service;
  #subscriptions: Cancel[] = [];
  #state: 'new' | 'open' | 'closed' = 'new';
  /** The lent slots that the openings include, and the peak since they were last lowered. */
  #lent = 0;
  #peakLent = 0;
  #cancelLent: Cancel | undefined;
  #written = '';
  #writing: Promise<void> | undefined;
  #onArrival: (() => void) | undefined;

  constructor(deps: AssignedSourceDeps) {
    this.#deps = deps;
    const { ports, emitter } = deps.instance;
    const options = { clock: ports.clock, emitter, everyMs: REWRITE_MS, startsWithWait: true };
    this.#rewrites = repeat('openings', async () => this.rewriteOpenings(), options);
  }

  /** Opens in the background, so that the agent starts sooner. */
  start(): void {
    const { config, ports, assigned } = this.#deps.instance;
    if (config.MUSTER_ASSIGN === 'off') return;
    this.#subscriptions = [
      assigned.useAgent((task) => this.#receive(assignedTask(task))),
      ports.bus.onState(() => this.updateOpenings()),
    ];
    void this.#open();
  }

  async #open(): Promise<void> {
    const { instance, onMissed } = this.#deps;
    const { ports, emitter } = instance;
    while (this.#state === 'new' && !instance.closed) {
      try {
        const unsubscribe = await ports.tasks.onAssigned(instance.id, (task) => this.#receive(task), onMissed);
        if (this.#state !== 'new') return unsubscribe();
        this.#subscriptions.push(unsubscribe);
        this.#state = 'open';
        void this.#rewrites.start();
        this.updateOpenings();
      } catch (error) {
        if (instance.closed) return;
        reportFailure(emitter, 'assigned tasks', error);
        if (!isStoreOutage(error) || isDenied(error)) return;
        await sleep(ports.clock, RETRY_DELAY_MS);
      }
    }
  }

  #receive(task: ClaimedTask): void {
    this.#deps.onWork(LocalWork.ofTask(task, toClass(task.message.priority)));
    this.#onArrival?.();
  }

  /** Resolves once the next assigned tasks have reached the scheduler, or should have. Await it before the next call. */
  async arrival(): Promise<void> {
    if (this.#state !== 'open') return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#onArrival = resolve;
    await promise.finally(this.#deps.instance.ports.clock.after(ARRIVAL_MS, resolve));
  }

  /** Call it whenever handlers lend or reclaim slots. */
  lentChanged(): void {
    const { instance, scheduler } = this.#deps;
    const { slots } = scheduler;
    this.#peakLent = Math.max(this.#peakLent, slots.lent);
    if (slots.lent > this.#lent) {
      this.#lent = slots.lent;
      this.updateOpenings();
    } else if (slots.lent < this.#lent && this.#state !== 'closed') {
      const isPushing = scheduler.mode === 'push';
      this.#cancelLent ??= instance.ports.clock.after(isPushing ? LENT_DELAY_MS : 0, () => {
        this.#cancelLent = undefined;
        this.#lent = isPushing ? this.#peakLent : slots.lent;
        this.#peakLent = slots.lent;
        this.updateOpenings();
        this.lentChanged();
      });
    }
  }

  /** Writes the openings if they have changed. */
  updateOpenings(): void {
    if (this.#state === 'new') return;
    this.#writing ??= this.#write().finally(() => {
      this.#writing = undefined;
    });
  }

  rewriteOpenings(): void {
    this.#written = '';
    this.updateOpenings();
  }

  async #write(): Promise<void> {
    const { instance } = this.#deps;
    for (;;) {
      const capabilities = this.#openings();
      const serialized = JSON.stringify(capabilities);
      if (serialized === this.#written) return;
      this.#written = serialized;
      try {
        await instance.ports.tasks.setOpenings({ instance: instance.id, capabilities });
      } catch (error) {
        // An unavailable Redis assigns no tasks, and the openings are deleted when the agent leaves.
        if (this.#state === 'closed') return;
        reportFailure(instance.emitter, 'openings', error);
        this.#written = '';
        await sleep(instance.ports.clock, RETRY_DELAY_MS);
      }
    }
  }

  #openings() {
    const { capabilities, scheduler, instance } = this.#deps;
    const isOpen = this.#state === 'open' && instance.ports.bus.state === 'ready';
    const slots = scheduler.capacity + this.#lent;
    const prefetch = scheduler.prefetch.assigned;
    return capabilities.map((name) => {
      if (!isOpen || !scheduler.grantable.includes(name)) return { name, slots: 0, urgent: 0 };
      const openings = { name, slots: slots - scheduler.reserveP0, urgent: slots };
      return prefetch > 0 ? { ...openings, prefetch } : openings;
    });
  }

  /**
   * Withdraws the openings permanently. Resolves once the store knows. Tasks that were assigned earlier may still
   * arrive.
   */
  async close(): Promise<void> {
    const wasOpen = this.#state === 'open';
    this.#state = 'closed';
    this.#cancelLent?.();
    await this.#rewrites.stop();
    if (!wasOpen) return;
    this.updateOpenings();
    await this.#writing;
  }

  disconnect(): void {
    for (const cancel of this.#subscriptions) cancel();
  }
}
