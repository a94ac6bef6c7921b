// Adds dead letters to the index. The indexer's queue receives a copy of every message that reaches the dead-letter
// exchange, including those that RabbitMQ dead-letters itself. The copy is acked after indexing, which is idempotent,
// so a crash in between is harmless.

import { reportAndWait } from '../../../base/async/retry-call.js';
import type { Service } from '../../../base/async/service.js';
import type { Bus, Delivery, Subscription } from '../../../base/bus/port.js';
import { deadLetterTopology, lettersQueue } from '../../../base/bus/topology.js';
import { Malformed } from '../../../base/errors/errors.js';
import type { Clock, Names } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import type { CoreInstance } from '../../instance.js';
import type { AgentStore } from '../../registry/store.js';
import type { QueueCommands } from '../commands.js';
import { needQueues } from '../deliver/agent-queues.js';
import { messageFingerprint } from '../deliver/envelope.js';
import type { CancellationStore } from '../graph/cancellation/store.js';
import { oweForDeadLetter } from '../replies/owe.js';
import type { ReplyStore } from '../replies/store.js';
import type { DeadLetter } from './contract.js';
import type { LabelsOfInput } from './labels.js';
import { capabilityOf, examine, letterMessage, queueOf, readLetter } from './letter.js';
import { deadLetterMalformed } from './message.js';
import type { DeadLetterStore } from './store.js';

const PREFETCH = 256;
/** How long a queue is assumed to exist after it was seen. RabbitMQ removes unused queues much later. */
const SEEN_MS = 500;
const MAX_SEEN = 1000;

export interface LetterIndexerDeps {
  readonly bus: Bus;
  readonly agents: AgentStore;
  readonly letters: DeadLetterStore;
  readonly tasks: CancellationStore & ReplyStore;
  readonly taskCommands: QueueCommands;
  readonly inputLabels: CoreInstance['inputLabels'];
  readonly clock: Clock;
  readonly names: Names;
  readonly prefix: string;
  readonly maxPayload: number;
  readonly instance: string;
  readonly emitter: Emitter;
}

export function letterIndexer({ ports, taskCommands, inputLabels, emitter, id, config }: CoreInstance): Service {
  const { MUSTER_PREFIX: prefix, MUSTER_MAX_PAYLOAD: maxPayload } = config;
  return new LetterIndexer({ ...ports, taskCommands, inputLabels, emitter, prefix, maxPayload, instance: id });
}

export class LetterIndexer implements Service {
  readonly #deps: LetterIndexerDeps;
  /** Dead-letter queues that were seen, and until when (monotonic, ms) they are assumed to exist. */
  readonly #seenQueues = new Map<string, number>();
  #subscription: Subscription | undefined;
  #waiting: Delivery[] = [];
  /** Deliveries of the current batch that were acked or rejected. */
  readonly #settled = new WeakSet<Delivery>();
  #serving: Promise<void> | undefined;
  #stopped = false;

  constructor(deps: LetterIndexerDeps) {
    this.#deps = deps;
  }

  /** Runs on every manager. The broker delivers each dead letter to one of them. */
  async start(): Promise<void> {
    const { bus, prefix } = this.#deps;
    this.#subscription = await bus.consume(lettersQueue(prefix), { prefetch: PREFETCH }, (delivery) => {
      this.#waiting.push(delivery);
      this.#serving ??= this.#serve().finally(() => {
        this.#serving = undefined;
      });
    });
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#subscription?.cancel();
    await this.#serving;
    for (const delivery of this.#waiting.splice(0)) delivery.requeue();
  }

  async #serve(): Promise<void> {
    const { clock, emitter } = this.#deps;
    while (this.#waiting.length > 0 && !this.#stopped) {
      // The broker redelivers the messages of a lost channel.
      const batch = this.#waiting.splice(0).filter((delivery) => !delivery.lost);
      try {
        await this.#index(batch);
      } catch (error) {
        // The store or the broker is unavailable. Hold the deliveries, because requeued ones would come back
        // immediately. Skip those already quarantined: a retry would quarantine them again under a different id.
        this.#waiting.unshift(...batch.filter((delivery) => !this.#settled.has(delivery)));
        await reportAndWait(clock, emitter, 'letters', error);
      }
    }
  }

  async #index(batch: readonly Delivery[]): Promise<void> {
    const { letters, emitter, prefix, inputLabels } = this.#deps;
    await inputLabels.load();
    const ofInput: LabelsOfInput = (capability, input) => inputLabels.labelsOf(capability, input);
    const read: { delivery: Delivery; letter: DeadLetter }[] = [];
    for (const delivery of batch) {
      const queue = queueOf(prefix, delivery.message.routingKey);
      if (queue === undefined) {
        await this.#unrouted(delivery);
        this.#settled.add(delivery);
      } else read.push({ delivery, letter: readLetter(delivery.message, queue, ofInput) });
    }
    for (const { delivery, letter } of read) {
      await this.#ensureQueue(delivery, letter);
      await this.#giveUp(letter, delivery);
      await oweForDeadLetter(this.#deps.tasks, prefix, delivery.message, letter);
    }
    const statuses = await letters.keep(read.map(({ letter }) => letter));
    read.forEach(({ delivery, letter }, i) => {
      const { id, capability, reason, queue } = letter;
      if (statuses[i] === 'kept') emitter.emit('letter.kept', { letter: id, capability, reason, queue });
      delivery.ack();
      this.#settled.add(delivery);
    });
  }

  /** No queue is bound for this routing key, so this copy is the only one. */
  async #unrouted(delivery: Delivery): Promise<void> {
    const error = Malformed('The dead letter', `no queue is bound for its key '${delivery.message.routingKey}'`);
    await deadLetterMalformed({ ...this.#deps, by: this.#deps.instance }, delivery, 'unrouted', error);
  }

  /**
   * If the dead-letter queue was deleted before the message reached it, this copy is the only one. Declares the queue
   * again and republishes the message to it.
   */
  async #ensureQueue({ message }: Delivery, letter: DeadLetter): Promise<void> {
    const { bus, clock, prefix } = this.#deps;
    const { queue } = letter;
    if ((this.#seenQueues.get(queue) ?? 0) > clock.monotonic()) return;
    const capability = capabilityOf(message.routingKey);
    // A queue that a manager is deleting still exists, but loses the messages it receives.
    if (capability !== undefined) await needQueues(this.#deps, [capability]);
    const exists = (await bus.inspect(queue)) !== undefined;
    if (!exists && capability !== undefined) {
      await bus.declare(deadLetterTopology(prefix, capability), 'once');
      await bus.publish(letterMessage(prefix, letter, message));
    }
    if (this.#seenQueues.size >= MAX_SEEN) this.#seenQueues.clear();
    this.#seenQueues.set(queue, clock.monotonic() + SEEN_MS);
  }

  /**
   * The message expired, or exceeded the broker's delivery limit because every agent crashed or could not accept it. If
   * the task is still waiting, it dies here and gets its own dead letter.
   */
  async #giveUp({ task, death, reason }: DeadLetter, { message }: Delivery): Promise<void> {
    // The copy that an import publishes says nothing about the task as it is now.
    if (task === undefined || death > 0 || 'x-muster-letter' in message.headers) return;
    const { tasks, taskCommands, emitter } = this.#deps;
    const expired = reason === 'expired' ? examine(message).decoded : undefined;
    if (expired?.foreign) return taskCommands.expire(task, messageFingerprint(message, expired.task));
    if (reason !== 'delivery_limit') return;
    const note = `The message of task ${task} was given back more often than its queue allows.`;
    // `onlyReady`: if the task is running, delayed or finished, the message was a duplicate.
    const answer = await tasks.cancel(task, { state: 'dead', reason, note, onlyReady: true });
    if (answer.outcome !== 'cancelled') return;
    emitter.emit('task.dead', { task, capability: answer.capability ?? '', reason, attempt: 0, error: note });
    await taskCommands.dispatchReleased(answer.released);
  }
}
