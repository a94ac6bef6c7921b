// Runs the tasks that deliver notifications. Every manager takes them once a rule exists, so no agent is needed. The
// manager's lease covers its attempts: if it dies, another manager rescues them.
import { inBackground, repeat, reportFailure, type Service } from '../../base/async/service.js';
import type { Delivery, Subscription } from '../../base/bus/port.js';
import { taskQueue } from '../../base/bus/topology.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { agentOf } from '../../base/instances.js';
import type { Instance } from '../instance.js';
import { announceStart, type Claimer, claimTask, readTask } from '../tasks/attempts/claim.js';
import { dispatchReleased, failedWith, failureOf, type SettleDeps, settleAttempt } from '../tasks/attempts/settle.js';
import { needQueues, topologiesOf } from '../tasks/dispatch/agent-queues.js';
import type { AttemptEnd } from '../tasks/rules/verdict.js';
import { NOTIFY_CAPABILITY, sealedNotification } from './contract.js';
import { NotificationFailed } from './errors.js';
import { post } from './post.js';
import { isSealed } from './submit.js';

const LOOP = 'notification sender';
const INTERVAL_MS = 1000;
/** Concurrent deliveries per manager and priority. */
const PREFETCH = 16;

export class NotificationSender implements Service {
  readonly #instance: Instance;
  readonly #settling: SettleDeps;
  readonly #loop: Service;
  readonly #running = new Set<string>();
  readonly #claimer: Claimer & { isOver: boolean };
  /** By priority. */
  readonly #subscriptions: Subscription[] = [];
  #isDeclared = false;

  constructor(instance: Instance, settling: SettleDeps) {
    const { id, ports, emitter } = instance;
    this.#instance = instance;
    this.#settling = settling;
    const options = { clock: ports.clock, emitter, everyMs: INTERVAL_MS, startsWithWait: true, reportsOnce: true };
    this.#loop = repeat(LOOP, () => this.#follow(), options);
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

  /** Does not wait for slow receivers. Another manager repeats an unsettled attempt. */
  async stop(): Promise<void> {
    this.#claimer.isOver = true;
    await this.#loop.stop();
    await this.#unsubscribe();
  }

  async #follow(): Promise<void> {
    const { ports, config, emitter, taskQueues } = this.#instance;
    const prefix = config.MUSTER_PREFIX;
    if (!this.#isDeclared && (await ports.notifications.list()).length === 0) return;
    // No agent offers the capability, so its queues would otherwise be removed as unused.
    await needQueues({ ...ports, prefix }, [NOTIFY_CAPABILITY]);
    if (!this.#isDeclared) for (const one of topologiesOf(prefix, NOTIFY_CAPABILITY)) await ports.bus.declare(one);
    this.#isDeclared = true;
    const isPaused = (await ports.agents.pauses()).has(NOTIFY_CAPABILITY);
    for (const priority of isPaused ? [] : ([0, 1, 2, 3] as const))
      this.#subscriptions[priority] ??= await taskQueues.consume(
        taskQueue(prefix, NOTIFY_CAPABILITY, priority),
        { prefetch: PREFETCH },
        (delivery) => inBackground(emitter, LOOP, this.#run(delivery)),
      );
    if (isPaused || this.#claimer.isOver) await this.#unsubscribe();
  }

  async #unsubscribe(): Promise<void> {
    await Promise.all(this.#subscriptions.splice(0).map((subscription) => subscription.cancel()));
  }

  async #run(delivery: Delivery): Promise<void> {
    const { id: holder, ports, emitter } = this.#instance;
    const read = await readTask(this.#instance, delivery, this.#claimer);
    const claimed = read && (await claimTask(this.#instance, read, delivery, this.#claimer));
    if (claimed === undefined) return;
    const { grant, message, root } = claimed;
    const [agent, began] = [agentOf(holder), ports.clock.monotonic()];
    this.#running.add(grant.id);
    try {
      announceStart(emitter, grant, message, agent, root);
      const end = await this.#deliver(message.parameters).catch((error) => failureOf(error, ports.clock.now()));
      if (this.#instance.closed) return;
      const attempt = {
        ...grant,
        capability: NOTIFY_CAPABILITY,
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

  async #deliver(input: unknown): Promise<AttemptEnd> {
    const { ports, config, emitter } = this.#instance;
    const forged = () => InvalidInput('The notification', 'only a notification rule can submit it');
    const { data } = sealedNotification.safeParse(input);
    if (data === undefined) throw forged();
    const { notification, seal } = data;
    const rule = await ports.notifications.find(notification.rule);
    if (rule === undefined) return result('its rule was removed');
    if (!isSealed(rule, notification, seal)) {
      // An earlier rule of this name had another key.
      if (Date.parse(notification.at) < rule.setAt) return result('its rule was removed');
      throw forged();
    }
    const failed = await post(config, ports.clock, rule, notification);
    // A failure to record the status must not repeat the delivery.
    await this.#record(notification.rule, failed?.problem).catch((error) => reportFailure(emitter, LOOP, error));
    // The caller of a test gets the problem immediately, and no dead letter remains.
    if (failed === undefined || notification.event === 'notification.test') return result(failed?.problem);
    const { problem, ...advice } = failed;
    return failedWith(NotificationFailed(notification.rule, problem), advice);
  }

  async #record(name: string, failure: string | undefined): Promise<void> {
    const { notifications: store, schedules } = this.#instance.ports;
    const status = failure === undefined ? { failure, deliveredAt: await schedules.now() } : { failure };
    for (;;) {
      const rule = await store.find(name);
      if (rule === undefined || (failure !== undefined && failure === rule.failure)) return;
      if (await store.swap(name, rule, { ...rule, ...status })) return;
    }
  }
}

const result = (problem: string | undefined): AttemptEnd => ({
  kind: 'returned',
  output: JSON.stringify({ delivered: problem === undefined, problem }),
});
