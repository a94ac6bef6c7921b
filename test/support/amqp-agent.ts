// A bus-only agent as described in docs/integrations/protocol.md. It uses only a broker connection.
import { randomUUID } from 'node:crypto';
import type { Bus, Delivery, IncomingMessage } from '../../src/base/bus/port.js';
import type { Cancel, Clock } from '../../src/base/time/clock.js';
import type { ReportResponse } from '../../src/core/tasks/bus-only/contract.js';

const REPEAT_MS = 30_000;

interface Offer {
  readonly name: string;
  readonly [field: string]: unknown;
}

export interface AmqpAgentOptions {
  readonly bus: Bus;
  readonly clock: Pick<Clock, 'after'>;
  readonly prefix: string;
  readonly id: string;
  readonly capability: Offer | readonly Offer[];
  /** Default: 1. */
  readonly slots?: number;
  readonly tags?: readonly string[];
  readonly prefetch?: number;
  /** It consumes nothing while it runs a task, so that no message waits for its slot. */
  readonly pausesWhileBusy?: boolean;
  /** Resolves to the fields of the final report, or to their JSON text without braces. */
  work(task: { readonly id: string; readonly attempt: number; readonly parameters: unknown }): Promise<object | string>;
  /** Whether the response to a report of this type is lost. */
  losesResponse?(type: string): boolean;
}

/** The field `delivery` of a request to start. */
export const forwarded = (message: IncomingMessage) => ({
  nonce: randomUUID(),
  body: String(message.body),
  routing_key: message.routingKey,
  redelivered: message.redelivered,
  message_id: message.messageId,
  app_id: message.appId,
  content_type: message.contentType,
  headers: Object.fromEntries(Object.entries(message.headers).map(([name, value]) => [name, String(value)])),
});

export async function startAmqpAgent(options: AmqpAgentOptions) {
  const { bus, clock, prefix, id, slots = 1, prefetch = 1 } = options;
  const capabilities = [options.capability].flat();
  const card = {
    agent_id: id,
    agent_name: `Agent ${id}`,
    capabilities,
    asks_to_start: true,
    tags: options.tags,
  };
  // The names that the login of a bus-only agent may use.
  const instance = `${id}-${randomUUID().slice(0, 6)}`;
  const replyTo = `reply.${instance}`;
  const mailbox = `${prefix}.instance.${instance}`;
  const waiting = new Map<string | undefined, (response: ReportResponse) => void>();
  const holding = new Set<string>();
  const unacknowledged = new Set<Delivery>();
  let state: 'running' | 'stopping' | 'stopped' = 'running';

  async function send(type: string, fields: object | string, correlationId: string): Promise<void> {
    if (state === 'stopped') return;
    const text = typeof fields === 'string' ? fields : JSON.stringify({ agent_id: id, ...fields });
    await bus.publish({
      exchange: `${prefix}.result`,
      routingKey: type,
      type,
      body: Buffer.from(text),
      replyTo,
      correlationId,
    });
  }

  async function ask(type: string, fields: object | string): Promise<ReportResponse> {
    const correlationId = randomUUID();
    let cancel: Cancel | undefined;
    const response = await new Promise<ReportResponse>((resolve, reject) => {
      waiting.set(correlationId, (answer) => options.losesResponse?.(type) || resolve(answer));
      const repeat = (): void => {
        if (state !== 'stopped') cancel = clock.after(REPEAT_MS, repeat);
        send(type, fields, correlationId).catch((error) => error.retryable || reject(error));
      };
      repeat();
    });
    cancel?.();
    if (response.status !== 'refused' || response.error.code !== 'AGENT_NOT_FOUND') return response;
    await ask('agent.register', { agent: card });
    return ask(type, fields);
  }

  async function run(task: Parameters<AmqpAgentOptions['work']>[0]): Promise<void> {
    holding.add(task.id);
    const about = { agent_id: id, task_id: task.id, attempt: task.attempt };
    const end = await options.work(task);
    const fields = typeof end === 'string' ? `{${end},${JSON.stringify(about).slice(1)}` : { ...about, ...end };
    await ask(typeof end === 'object' && 'error' in end ? 'task.failed' : 'task.completed', fields);
    holding.delete(task.id);
  }

  async function take(delivery: Delivery): Promise<void> {
    if (state !== 'running' || !unacknowledged.has(delivery)) return;
    const response = await ask('task.started', { delivery: forwarded(delivery.message) });
    if (!unacknowledged.delete(delivery)) return;
    delivery.ack();
    if (response.status !== 'accepted') return;
    if (options.pausesWhileBusy) await unsubscribe();
    await run(response.task!);
    if (options.pausesWhileBusy && state === 'running') subscribed = subscribe();
  }

  const bindings = [{ exchange: `${prefix}.reply`, queue: mailbox, routingKey: replyTo }];
  await bus.declare({ exchanges: [], queues: [{ name: mailbox, kind: 'instance' }], bindings });
  await bus.consume(mailbox, { prefetch: 1, noAck: true }, ({ message }) =>
    waiting.get(message.correlationId)?.(JSON.parse(String(message.body))),
  );
  const { heartbeat_seconds: seconds } = await ask('agent.register', { agent: card });
  const scheduleHeartbeat = (): Cancel =>
    clock.after(Number(seconds) * 1000, () => {
      cancelHeartbeat = scheduleHeartbeat();
      void ask('agent.heartbeat', { holding: [...holding] });
    });
  let cancelHeartbeat = scheduleHeartbeat();

  const served = new Set<Promise<void>>();
  const waitingForSlot: Delivery[] = [];
  const serve = (): void => {
    while (served.size < slots && waitingForSlot.length > 0) {
      const taking = take(waitingForSlot.shift()!).then(() => {
        served.delete(taking);
        serve();
      });
      served.add(taking);
    }
  };
  const queues = [
    ...capabilities.flatMap(({ name }) => [0, 1, 2, 3].map((n) => `${prefix}.task.${name}.p${n}`)),
    `${prefix}.inbox.${id}`,
  ];
  const receive = (delivery: Delivery): void => {
    unacknowledged.add(delivery);
    waitingForSlot.push(delivery);
    serve();
  };
  const subscribe = () => Promise.all(queues.map((queue) => bus.consume(queue, { prefetch }, receive)));
  let subscribed = subscribe();
  await subscribed;

  async function unsubscribe(): Promise<void> {
    await Promise.all((await subscribed).map((subscription) => subscription.cancel()));
    for (const delivery of unacknowledged) delivery.requeue();
    unacknowledged.clear();
  }

  function kill(): Promise<void> {
    state = 'stopped';
    cancelHeartbeat();
    return unsubscribe();
  }

  async function stop(): Promise<void> {
    state = 'stopping';
    await Promise.all(served);
    await ask('agent.leave', {});
    await kill();
  }

  return { stop, kill };
}
