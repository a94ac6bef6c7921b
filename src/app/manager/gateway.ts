// Consumes the managers' queues:
// - `muster.submit`: runs published by programs that connect only to RabbitMQ.
// - `muster.result`: reports from bus-only agents.
// - `muster.unrouted`: tasks whose capability has no queues.
// - `muster.rescue`: tasks that waited too long in an agent's inbox, or found none.

import { RETRY_DELAY_MS } from '../../base/async/retry-call.js';
import { reportFailure, type Service } from '../../base/async/service.js';
import { Turns } from '../../base/async/turns.js';
import { waitForAll } from '../../base/async/wait-for-all.js';
import { costOfMessage, messageMemory } from '../../base/bus/message-memory.js';
import type { Delivery, IncomingMessage, Subscription } from '../../base/bus/port.js';
import { returnsOf } from '../../base/bus/returns.js';
import { exchangeName, rescueQueue, resultQueue, submitQueue, unroutedQueue } from '../../base/bus/topology.js';
import { InvalidInput } from '../../base/errors/errors.js';
import type { MusterError } from '../../base/errors/muster-error.js';
import { errorRecord } from '../../base/errors/record.js';
import { maxCost } from '../../base/process/memory-budget.js';
import { type Names, sleep } from '../../base/time/clock.js';
import { brokerUserOf } from '../../core/access/identity.js';
import { enlist, refusalTime, runEntry, waitlistFor } from '../../core/policies/backlog/waitlist/entry.js';
import { hasNoRoom, isWorthRetrying } from '../../core/queue/attempt/store-message.js';
import { publishedIn } from '../../core/queue/dead-letters/letter.js';
import { deadLetterMalformed } from '../../core/queue/dead-letters/message.js';
import { OutOfTurn } from '../../core/queue/deliver/arrival-order.js';
import { copyOf } from '../../core/queue/deliver/copy.js';
import { type ParkedDeps, ParkedTasks } from '../../core/queue/deliver/parked-tasks.js';
import { decodeRun } from '../../core/queue/deliver/read-message.js';
import { areAllLazy } from '../../core/registry/contract.js';
import { AgentNotFound } from '../../core/registry/errors.js';
import type { ReportResponse, StartRequest } from '../../core/tasks/bus-only/contract.js';
import { Reports, type ReportsDeps, refused } from '../../core/tasks/bus-only/reports.js';
import type { RunSpec } from '../../core/tasks/contract.js';
import type { SettleForDeps } from '../../core/tasks/on-behalf/settle.js';
import {
  respond,
  respondAccepted,
  respondToRun,
  submitInOrder,
  submitPublishedRun,
} from '../../core/tasks/submit/published-run.js';
import type { Instance } from '../instance.js';
import type { HeldMessages } from './held-messages.js';
import { answerStart } from './on-behalf/start.js';
import { rescueMessage } from './rescue-message.js';

const PREFETCH = 64;
/** The queue's own limit would let one message end 20 managers. */
const MAX_RETURNS_OF_LARGE = 3;

/** Throws for a large message that has probably exhausted the memory of the managers that took it before. */
function refuseIfFatal(message: IncomingMessage): void {
  const returns = returnsOf(message);
  if (returns >= MAX_RETURNS_OF_LARGE && costOfMessage(message) > maxCost())
    throw InvalidInput(
      'The message',
      `${returns} managers were lost while they held it; split it, or give them more memory`,
    );
}

export function readRun(message: IncomingMessage): RunSpec {
  refuseIfFatal(message);
  return decodeRun(message);
}

const orderKeysOf = (run: RunSpec | undefined): string[] =>
  run?.tasks.flatMap(({ order_key }) => order_key ?? []) ?? [];

export interface GatewayDeps extends ReportsDeps, ParkedDeps {
  /** The manager's instance id. Dead letters name it. */
  readonly instance: string;
  readonly names: Names;
  readonly maxPayload: number;
  readonly held: HeldMessages;
}

export function gateway(instance: Instance, settling: SettleForDeps, held: HeldMessages): Service {
  const { ports, registry, config } = instance;
  return new Gateway(instance, {
    ...ports,
    ...settling,
    registry,
    held,
    instance: instance.id,
    prefix: config.MUSTER_PREFIX,
    heartbeatMs: config.MUSTER_HEARTBEAT_MS,
    maxPayload: config.MUSTER_MAX_PAYLOAD,
    identity: config.MUSTER_IDENTITY,
    user: brokerUserOf(config.AMQP_URL),
    isOffered: (capability) => registry.isOfferedNow(capability),
    isLazy: (capability) => areAllLazy(registry.byCapability(capability)),
  });
}

class Gateway implements Service {
  readonly #instance: Instance;
  readonly #deps: GatewayDeps;
  readonly #reports: Reports;
  readonly #parked: ParkedTasks;
  readonly #subscriptions: Subscription[] = [];
  readonly #turns = new Turns();
  #stopped = false;

  constructor(instance: Instance, deps: GatewayDeps) {
    this.#instance = instance;
    this.#deps = deps;
    this.#reports = new Reports(deps);
    this.#parked = new ParkedTasks(deps);
  }

  async start(): Promise<void> {
    const { bus, prefix, held } = this.#deps;
    const consume = async (queue: string, handle: (delivery: Delivery) => Promise<void>, isHeld = false) => {
      const take = (delivery: Delivery): void => {
        const handling = messageMemory(bus).run(queue, delivery.message, () => handle(delivery));
        if (isHeld) held.add(handling);
      };
      this.#subscriptions.push(await bus.consume(queue, { prefetch: PREFETCH }, take));
    };
    const report = (delivery: Delivery) => this.#handle(delivery, 'result', () => this.#report(delivery));
    const park = (delivery: Delivery) => this.#handle(delivery, 'unrouted', () => this.#parked.take(delivery));
    const rescue = (delivery: Delivery) =>
      this.#handle(delivery, 'rescue', () => rescueMessage(this.#instance, delivery));
    await waitForAll([
      consume(submitQueue(prefix), (delivery) => this.#takeRun(delivery), true),
      consume(resultQueue(prefix), report),
      consume(unroutedQueue(prefix), park, true),
      consume(rescueQueue(prefix), rescue),
    ]);
  }

  /**
   * Handles and acknowledges a message. A message that can never be handled is dead-lettered. Retries while Redis or
   * RabbitMQ is unavailable. `name` identifies the queue in logs and dead letters.
   */
  async #handle(delivery: Delivery, name: string, handle: () => Promise<void>): Promise<void> {
    const { clock, emitter, bus, prefix, maxPayload, instance, names } = this.#deps;
    while (!delivery.lost && !this.#stopped) {
      try {
        await handle();
        delivery.ack();
        return;
      } catch (error) {
        const record = errorRecord(error);
        const { retryable } = error as Partial<MusterError>;
        if (retryable === false) {
          const id = publishedIn({ source: name }, delivery.message)?.id;
          emitter.emit('message.malformed', { queue: delivery.message.queue, problem: record.message, id });
          try {
            await deadLetterMalformed({ bus, prefix, clock, names, maxPayload, by: instance }, delivery, name, error);
            return;
          } catch (secondError) {
            reportFailure(emitter, name, secondError);
          }
        } else {
          reportFailure(emitter, name, error);
        }
        await sleep(clock, RETRY_DELAY_MS);
      }
    }
  }

  async #report(delivery: Delivery): Promise<void> {
    try {
      refuseIfFatal(delivery.message);
      const response = await this.#reports.take(delivery, (request) => this.#start(request, delivery));
      if (response !== undefined) this.#reply(delivery, response, 'report_response');
    } catch (error) {
      if ((error as Partial<MusterError>).retryable !== true) this.#reply(delivery, refused(error), 'report_response');
      throw error;
    }
  }

  async #start(report: StartRequest, delivery: Delivery): Promise<ReportResponse | undefined> {
    if (!delivery.message.replyTo) throw InvalidInput('The report', "with 'delivery', set the property reply_to");
    const { agent } = (await this.#reports.renew(report.agent_id)) ?? {};
    if (agent === undefined) return refused(AgentNotFound(report.agent_id));
    return answerStart(this.#instance, agent, report.delivery, delivery);
  }

  /** Stores the runs of one order key in their order of arrival, even if one must be retried. */
  #takeRun(delivery: Delivery): Promise<void> {
    let run: RunSpec | undefined;
    try {
      run = readRun(delivery.message);
    } catch {
      // #submit() finds the same error, and reports it.
    }
    return this.#turns.run(orderKeysOf(run), () => this.#handle(delivery, 'submit', () => this.#submit(delivery, run)));
  }

  async #submit(delivery: Delivery, run: RunSpec | undefined): Promise<void> {
    const { message } = delivery;
    const isOrdered = orderKeysOf(run).length > 0;
    try {
      const spec = run ?? readRun(message);
      // Only the manager that reads the ingest queue stores a run that replaces another.
      const isEarly = spec.unique?.replace === true;
      const submit = () =>
        isOrdered || isEarly
          ? submitInOrder(this.#instance, spec, message, isEarly)
          : submitPublishedRun(this.#instance, spec, message);
      respondAccepted(
        this.#instance,
        message,
        await (isEarly ? this.#instance.arrivalOrder.awaitManager(submit) : submit()),
      );
    } catch (error) {
      if (error instanceof OutOfTurn) return this.#defer(delivery);
      // The children of accepted tasks may be behind this run.
      if (hasNoRoom(error) && run !== undefined && !isOrdered && run.unique?.replace !== true) {
        if (await this.#waitlist(run, message, error)) return;
        return this.#defer(delivery);
      }
      if ((error as Partial<MusterError>).retryable !== true) respondToRun(this.#instance, message, refused(error));
      throw error;
    }
  }

  /** Resolves to false if no cap has refused the run, or if this manager may not declare the waitlist. */
  async #waitlist(run: RunSpec, message: IncomingMessage, refusal: unknown): Promise<boolean> {
    const { ports, emitter } = this.#instance;
    const list = waitlistFor({ run }, refusal);
    if (list === undefined) return false;
    try {
      const entry = runEntry(run, message, await refusalTime(this.#instance), ports.names.name(22));
      await enlist(this.#instance, list, entry, 'dropped');
      return true;
    } catch (error) {
      if (isWorthRetrying(error)) throw error;
      reportFailure(emitter, 'waitlist', error);
      return false;
    }
  }

  /** Moves a run that must wait to the end of its queue, so that it does not block others. */
  async #defer(delivery: Delivery): Promise<void> {
    const { bus, clock, prefix } = this.#deps;
    await sleep(clock, RETRY_DELAY_MS);
    if (!delivery.lost)
      await bus.publish(copyOf(delivery, exchangeName(prefix, 'submit'), delivery.message.routingKey));
  }

  #reply({ message }: Delivery, body: object, type: string): void {
    respond(this.#instance, message, body, type);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#subscriptions.map((subscription) => subscription.cancel()));
    this.#parked.stop();
  }
}
