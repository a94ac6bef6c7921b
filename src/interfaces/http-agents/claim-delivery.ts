// Claims delivered tasks for an HTTP agent. A message is acknowledged once its task is claimed.

import type { Instance } from '../../app/instance.js';
import { deliverable, type HttpTask } from '../../app/manager/on-behalf/claimed-task.js';
import type { InputCheck } from '../../app/manager/on-behalf/input-check.js';
import { passesBreakers } from '../../app/manager/on-behalf/probe.js';
import { reportFailure } from '../../base/async/service.js';
import type { Delivery } from '../../base/bus/port.js';
import { isStoreOutage } from '../../base/errors/store-outage.js';
import { checkAgainst } from '../../base/json/schema.js';
import { isLeftToOtherRelease } from '../../core/policies/releases/other-release.js';
import { announceStart, type Claimer, claimTask, readTask } from '../../core/queue/attempt/claim.js';
import type { ClaimedTask, TaskToClaim } from '../../core/queue/attempt/claimed.js';
import { pickTask } from '../../core/queue/routing/pick.js';
import { WORKFLOW_TAG } from '../../core/queue/task/rules/of-workflow.js';
import type { CapabilityRecord } from '../../core/registry/contract.js';
import { decline } from '../../core/worker/intake/decline.js';
import type { Fetched, PickTurn } from './batch-fetcher.js';

export interface DeliveryClaimerDeps {
  readonly agentId: string;
  /** The agent's instance, for which tasks are claimed. */
  readonly holder: string;
  /** The ids of the tasks that the agent reports as running. */
  readonly holding: readonly string[];
  readonly checkInput: InputCheck | undefined;
  /** The capabilities of an agent with a release. */
  readonly released: readonly CapabilityRecord[] | undefined;
  readonly onUnfit: () => Promise<void>;
  /** Whether the poll has ended, in which case a claimed task would not reach the agent. */
  readonly isOver: () => boolean;
  readonly onDraining: () => void;
}

export class DeliveryClaimer implements Claimer {
  readonly claimed: HttpTask[] = [];
  readonly holder: string;
  readonly #instance: Instance;
  readonly #deps: DeliveryClaimerDeps;
  readonly #empty = new Set<PickTurn>();

  constructor(instance: Instance, deps: DeliveryClaimerDeps) {
    this.#instance = instance;
    this.#deps = deps;
    this.holder = deps.holder;
  }

  get isOver(): boolean {
    return this.#deps.isOver();
  }

  ready(): undefined {}

  onDraining(): void {
    this.#deps.onDraining();
  }

  onUnfit(): Promise<void> {
    return this.#deps.onUnfit();
  }

  knows(id: string): boolean {
    return this.#deps.holding.includes(id) || this.claimed.some((task) => task.id === id);
  }

  /** An agent has already claimed the task. Its lease protects the task, so this duplicate can be dropped. */
  onHeld({ id, message: { capability } }: TaskToClaim, _by: string, delivery: Delivery): void {
    this.#instance.emitter.emit('task.duplicate', { task: id, capability, state: 'running' });
    delivery.ack();
  }

  /** Claims the task of the delivery, or requeues the message. */
  async claim(delivery: Delivery): Promise<void> {
    this.#keep(await this.#claim(delivery));
  }

  /**
   * Claims concurrently, and keeps the order. Resolves to the picks that found no task.
   * `capabilities`: those to pick from.
   */
  async claimAll(fetched: readonly Fetched[], capabilities: readonly string[]): Promise<PickTurn[]> {
    const claims = fetched.map((one) => ('kind' in one ? this.#pick(one, capabilities) : this.#claim(one)));
    for (const task of await Promise.all(claims)) this.#keep(task);
    return fetched.filter((one) => 'kind' in one).filter((turn) => this.#empty.delete(turn));
  }

  /** If the response is lost, the agent keeps the task without receiving it, and its next claim returns it. */
  async #pick(turn: PickTurn, capabilities: readonly string[]): Promise<HttpTask | undefined> {
    const { agentId: agent, holder } = this.#deps;
    const { kind, priority } = turn;
    const failing = kind === 'started' ? this.#instance.breakers.latest.of(agent) : [];
    const claimed = await pickTask(this.#instance, { kind, priority, agent, holder, capabilities, failing }).catch(
      (error) => void reportFailure(this.#instance.emitter, 'claim', error),
    );
    if (claimed === undefined) this.#empty.add(turn);
    return claimed && this.#admit(claimed);
  }

  #keep(task: HttpTask | undefined): void {
    if (task === undefined) return;
    // After a lost response from the store, two messages of one task may both find its grant.
    const isKnown = this.claimed.some(({ id, token }) => id === task.id && token === task.token);
    if (!isKnown) this.claimed.push(task);
  }

  async #claim(delivery: Delivery): Promise<HttpTask | undefined> {
    const task = await readTask(this.#instance, delivery, this);
    const claimed = task === undefined ? undefined : await claimTask(this.#instance, task, delivery, this);
    if (claimed === undefined) return undefined;
    delivery.ack();
    return this.#admit(claimed);
  }

  /** Only the agent knows the inputs of a workflow's earlier versions. */
  async #leavesToOtherRelease(task: ClaimedTask): Promise<boolean> {
    const { released } = this.#deps;
    const offered = released?.find(({ name }) => name === task.message.capability);
    if (offered === undefined || (offered.workflow_versions?.length ?? 0) > 1) return false;
    const isLeft = await isLeftToOtherRelease(this.#instance, task, {
      isWorkflow: offered.tags.includes(WORKFLOW_TAG),
      accepts: (input) => checkAgainst(offered.parameters, input).length === 0,
    }).catch((error) => {
      // deliverable() reports any other error, such as an input that is missing.
      if (isStoreOutage(error)) throw error;
      return false;
    });
    if (isLeft) await decline(this.#instance, task.grant, undefined);
    return isLeft;
  }

  /** If Redis is unavailable, the agent keeps the task without receiving it, and its next claim checks again. */
  async #admit(task: ClaimedTask): Promise<HttpTask | undefined> {
    const { agentId, holder, checkInput } = this.#deps;
    try {
      if (this.#deps.released !== undefined && (await this.#leavesToOtherRelease(task))) return undefined;
      await announceStart(this.#instance, task.grant, task.message, agentId, task.root);
      if (!(await passesBreakers(this.#instance, holder, task))) return undefined;
      return await deliverable(this.#instance, holder, task, checkInput);
    } catch (error) {
      reportFailure(this.#instance.emitter, 'admit a claimed task', error);
      return undefined;
    }
  }
}
