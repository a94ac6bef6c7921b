// Runs the tasks of one capability in a manager, so that no agent is needed. The manager's lease covers its attempts:
// if it dies, another manager rescues them.
import { inBackground, repeat, type Service } from '../../../base/async/service.js';
import type { Delivery, Subscription } from '../../../base/bus/port.js';
import { taskQueue } from '../../../base/bus/topology.js';
import { agentOf } from '../../../base/instances.js';
import type { CoreInstance } from '../../instance.js';
import { announceStart, type Claimer, claimTask, readTask } from '../../queue/attempt/claim.js';
import type { ClaimedTask } from '../../queue/attempt/claimed.js';
import type { AttemptEnd } from '../../queue/attempt/rules/verdict.js';
import { dispatchReleased, failureOf, type SettleDeps, settleAttempt } from '../../queue/attempt/settle.js';
import { needQueues, topologiesOf } from '../../queue/deliver/agent-queues.js';

const INTERVAL_MS = 1000;

export interface ManagerWork {
  /** The name under which failures of the worker are reported. */
  readonly loop: string;
  readonly capability: string;
  /** Concurrent attempts per manager and priority. */
  readonly prefetch: number;
  /** Polled until it is true, so that an installation without such tasks has no queues for them. */
  isNeeded(): Promise<boolean>;
  /** A rejection fails the attempt. */
  run(claimed: ClaimedTask): Promise<AttemptEnd>;
}

export class ManagerWorker implements Service {
  readonly #instance: CoreInstance;
  readonly #settling: SettleDeps;
  readonly #work: ManagerWork;
  readonly #loop: Service;
  readonly #running = new Set<string>();
  readonly #claimer: Claimer & { isOver: boolean };
  /** By priority. */
  readonly #subscriptions: Subscription[] = [];
  #isDeclared = false;

  constructor(instance: CoreInstance, settling: SettleDeps, work: ManagerWork) {
    const { id, ports, emitter } = instance;
    this.#instance = instance;
    this.#settling = settling;
    this.#work = work;
    const options = { clock: ports.clock, emitter, everyMs: INTERVAL_MS, startsWithWait: true, reportsOnce: true };
    this.#loop = repeat(work.loop, () => this.#follow(), options);
    this.#claimer = {
      holder: id,
      isOver: false,
      ready: () => (this.#claimer.isOver ? Promise.resolve(false) : undefined),
      knows: (task) => this.#running.has(task),
      // If its holder dies, the task is dispatched again.
      onHeld: (_task, _by, delivery) => void delivery.ack(),
    };
  }

  start(): void {
    this.#loop.start();
  }

  /** Does not wait for running attempts. Another manager repeats an unsettled attempt. */
  async stop(): Promise<void> {
    this.#claimer.isOver = true;
    await this.#loop.stop();
    await this.#unsubscribe();
  }

  async #follow(): Promise<void> {
    const { ports, config, emitter, taskQueues } = this.#instance;
    const { loop, capability, prefetch } = this.#work;
    const prefix = config.MUSTER_PREFIX;
    if (!this.#isDeclared && !(await this.#work.isNeeded())) return;
    // No agent offers the capability, so its queues would otherwise be removed as unused.
    await needQueues({ ...ports, prefix }, [capability]);
    if (!this.#isDeclared) for (const one of topologiesOf(prefix, capability)) await ports.bus.declare(one);
    this.#isDeclared = true;
    const isPaused = (await ports.agents.pauses()).has(capability);
    for (const priority of isPaused ? [] : ([0, 1, 2, 3] as const))
      this.#subscriptions[priority] ??= await taskQueues.consume(
        taskQueue(prefix, capability, priority),
        { prefetch },
        (delivery) => inBackground(emitter, loop, this.#run(delivery)),
      );
    if (isPaused || this.#claimer.isOver) await this.#unsubscribe();
  }

  async #unsubscribe(): Promise<void> {
    await Promise.all(this.#subscriptions.splice(0).map((subscription) => subscription.cancel()));
  }

  async #run(delivery: Delivery): Promise<void> {
    const { id: holder, ports } = this.#instance;
    const read = await readTask(this.#instance, delivery, this.#claimer);
    const claimed = read && (await claimTask(this.#instance, read, delivery, this.#claimer));
    if (claimed === undefined) return;
    const { grant, message, root } = claimed;
    const [agent, began] = [agentOf(holder), ports.clock.monotonic()];
    this.#running.add(grant.id);
    try {
      await announceStart(this.#instance, grant, message, agent, root);
      const end = await this.#work.run(claimed).catch((error) => failureOf(error, ports.clock.now()));
      if (this.#instance.closed) return;
      const attempt = {
        ...grant,
        capability: this.#work.capability,
        holder,
        agent,
        message,
        root,
        offered: undefined,
        durationMs: ports.clock.monotonic() - began,
        shouldRetry: () => !this.#claimer.isOver,
      };
      const answer = await settleAttempt(this.#settling, attempt, end);
      if (answer.outcome === 'settled') await dispatchReleased(this.#settling, answer);
    } finally {
      this.#running.delete(grant.id);
      delivery.ack();
    }
  }
}
