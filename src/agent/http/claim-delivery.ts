// Claims delivered tasks for an HTTP agent. A message is acknowledged once its task is claimed. While a circuit breaker
// is open, every task except the probe is deferred.

import { reportFailure } from '../../base/async/service.js';
import type { Delivery } from '../../base/bus/port.js';
import type { Instance } from '../../features/instance.js';
import {
  announceStart,
  type ClaimedTask,
  type Claimer,
  claimTask,
  readTask,
} from '../../features/tasks/attempts/claim.js';
import { deliverable, type HttpTask } from './claimed-task.js';
import type { InputCheck } from './input-check.js';
import type { HttpOpenCapabilities, InstanceCapability, ProbePermit } from './open-capabilities.js';

export interface DeliveryClaimerDeps {
  readonly agentId: string;
  /** The agent's instance, for which tasks are claimed. */
  readonly holder: string;
  /** The ids of the tasks that the agent reports as running. */
  readonly holding: readonly string[];
  readonly openCapabilities: HttpOpenCapabilities;
  readonly checkInput: InputCheck | undefined;
  readonly isPaused: (capability: string) => boolean;
  /** Whether the poll has ended, in which case a claimed task would not reach the agent. */
  readonly isOver: () => boolean;
}

export class DeliveryClaimer {
  readonly claimed: HttpTask[] = [];
  readonly #instance: Instance;
  readonly #deps: DeliveryClaimerDeps;

  constructor(instance: Instance, deps: DeliveryClaimerDeps) {
    this.#instance = instance;
    this.#deps = deps;
  }

  capability(capability: string, tenant?: string): InstanceCapability {
    const { agentId: agent, holder } = this.#deps;
    return { capability, agent, holder, tenant };
  }

  /** Claims the task of the delivery, or requeues the message. */
  async claim(delivery: Delivery): Promise<void> {
    this.#keep(await this.#claim(delivery));
  }

  /** Claims the task as the probe of a breaker. 'stale': the message was dropped, and the permit is unused. */
  async claimProbe(delivery: Delivery, permit: ProbePermit): Promise<'stale' | 'done'> {
    const task = await this.#claim(delivery, permit);
    this.#keep(task);
    return task === 'stale' ? task : 'done';
  }

  /** Claims concurrently, and keeps the order of the deliveries. */
  async claimAll(deliveries: readonly Delivery[]): Promise<void> {
    for (const task of await Promise.all(deliveries.map((delivery) => this.#claim(delivery)))) this.#keep(task);
  }

  #keep(task: HttpTask | 'stale' | undefined): void {
    if (task === undefined || task === 'stale') return;
    // After a lost response from the store, two messages of one task may both find its grant.
    const isKnown = this.claimed.some(({ id, token }) => id === task.id && token === task.token);
    if (!isKnown) this.claimed.push(task);
  }

  async #claim(delivery: Delivery, reserved?: ProbePermit): Promise<HttpTask | 'stale' | undefined> {
    const { openCapabilities, holder, holding, isOver } = this.#deps;
    const { emitter } = this.#instance;
    let permit = reserved;
    let isStale = false;
    const claimer: Claimer = {
      holder,
      get isOver() {
        return isOver();
      },
      // Reserves the probe before the claim, since an attempt that began earlier does not count as the probe.
      ready: async ({ message }) => {
        const of = this.capability(message.capability, message.tenant);
        // The task of a failing tenant shows nothing about the capability.
        if (permit !== undefined && openCapabilities.refusesTenant(of)) {
          await permit.release();
          permit = undefined;
        }
        permit ??= await openCapabilities.reserveProbe(of);
        return true;
      },
      knows: (id) => holding.includes(id) || this.claimed.some((task) => task.id === id),
      // An agent has already claimed the task. Its lease protects the task, so this duplicate can be dropped.
      onHeld: ({ id, message: { capability } }) => {
        emitter.emit('task.duplicate', { task: id, capability, state: 'running' });
        delivery.ack();
        isStale = true;
      },
      onObsolete: () => {
        isStale = true;
      },
    };
    const task = await readTask(this.#instance, delivery, claimer);
    const claimed = task === undefined ? undefined : await claimTask(this.#instance, task, delivery, claimer);
    if (claimed === undefined) {
      if (isStale && permit === reserved) return 'stale';
      await permit?.release();
      return undefined;
    }
    delivery.ack();
    return this.#start(claimed, permit);
  }

  /**
   * Returns the task for the poll's result, or defers it if its capability is paused or a breaker is open. That happens if
   * the task came from the inbox, or the pause or the breaker is new.
   */
  async #start(task: ClaimedTask, permit: ProbePermit | undefined): Promise<HttpTask | undefined> {
    const { emitter } = this.#instance;
    const { agentId, openCapabilities, isPaused } = this.#deps;
    const of = this.capability(task.message.capability, task.message.tenant);
    announceStart(emitter, task.grant, task.message, agentId, task.root);
    try {
      if (isPaused(of.capability)) {
        await permit?.release();
        await openCapabilities.deferPaused(of, task.grant);
        return undefined;
      }
      if (permit === undefined && openCapabilities.isBlocked(of)) {
        await openCapabilities.defer(of, task.grant);
        return undefined;
      }
    } catch (error) {
      // The store is unavailable. The agent already holds the task, so deliver it.
      reportFailure(emitter, 'put off', error);
    }
    const admitted = await this.#admit(task);
    if (admitted === undefined) await permit?.release();
    else permit?.use(task.grant);
    return admitted;
  }

  /** If Redis is unavailable, the agent keeps the task without receiving it, and its next claim checks again. */
  async #admit(task: ClaimedTask): Promise<HttpTask | undefined> {
    const { holder, checkInput } = this.#deps;
    try {
      return await deliverable(this.#instance, holder, task, checkInput);
    } catch (error) {
      reportFailure(this.#instance.emitter, 'admit a claimed task', error);
      return undefined;
    }
  }
}
