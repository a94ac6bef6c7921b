// A bus-only agent with one slot, in both forms of docs/integrations/protocol.md. It uses only a broker connection.
import { randomUUID } from 'node:crypto';
import type { Bus, Delivery, IncomingMessage } from '../../src/base/bus/port.js';
import type { Cancel, Clock } from '../../src/base/time/clock.js';
import type { ReportResponse } from '../../src/core/queue/tasks/bus-only/contract.js';

const REPEAT_MS = 30_000;

export interface AmqpAgentOptions {
  readonly bus: Bus;
  readonly clock: Pick<Clock, 'after'>;
  readonly prefix: string;
  readonly id: string;
  readonly capability: { readonly name: string; readonly [field: string]: unknown };
  /** false: the agent is eager, like the examples of release 0.2. */
  readonly asks: boolean;
  readonly tags?: readonly string[];
  readonly prefetch?: number;
  /** It consumes nothing while it runs a task, so that no message waits for its slot. */
  readonly pausesWhileBusy?: boolean;
  readonly defaults?: string;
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
  const { bus, clock, prefix, id, capability, asks, prefetch = 1 } = options;
  const card = {
    agent_id: id,
    agent_name: `Agent ${id}`,
    capabilities: [capability],
    asks_to_start: asks || undefined,
    tags: options.tags,
    defaults: options.defaults,
  };
  const replyTo = `reply.${randomUUID()}`;
  const waiting = new Map<string | undefined, (response: ReportResponse) => void>();
  const holding = new Set<string>();
  const unacknowledged = new Set<Delivery>();
  let state: 'running' | 'stopping' | 'stopped' = 'running';

  async function send(type: string, fields: object | string, correlationId?: string): Promise<void> {
    if (state === 'stopped') return;
    const text = typeof fields === 'string' ? fields : JSON.stringify({ agent_id: id, ...fields });
    const reply = correlationId === undefined ? {} : { replyTo, correlationId };
    await bus.publish({ exchange: `${prefix}.result`, routingKey: type, type, body: Buffer.from(text), ...reply });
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
    await (asks ? ask : send)(typeof end === 'object' && 'error' in end ? 'task.failed' : 'task.completed', fields);
    holding.delete(task.id);
  }

  async function take(delivery: Delivery): Promise<void> {
    if (state !== 'running' || !unacknowledged.has(delivery)) return;
    const { body, headers, redelivered, routingKey, messageId } = delivery.message;
    const acknowledge = () => unacknowledged.delete(delivery) && delivery.ack();
    if (asks) {
      const response = await ask('task.started', { delivery: forwarded(delivery.message) });
      if (!acknowledge() || response.status !== 'accepted') return;
      if (options.pausesWhileBusy) await unsubscribe();
      await run(response.task!);
      if (options.pausesWhileBusy && state === 'running') subscribed = subscribe();
      return;
    }
    const task = JSON.parse(String(body));
    const about = { task_id: task.id ?? messageId, attempt: Number(headers['x-muster-attempt'] ?? 1) };
    const copy = headers['x-muster-copy'] ?? 0;
    await send('task.started', { ...about, redelivered, copy, routing_key: routingKey, task });
    await run({ id: about.task_id, attempt: about.attempt, parameters: task.parameters });
    acknowledge();
  }

  const bindings = [{ exchange: `${prefix}.reply`, queue: replyTo, routingKey: replyTo }];
  await bus.declare({ exchanges: [], queues: [{ name: replyTo, kind: 'instance' }], bindings });
  await bus.consume(replyTo, { prefetch: 1, noAck: true }, ({ message }) =>
    waiting.get(message.correlationId)?.(JSON.parse(String(message.body))),
  );
  const { heartbeat_seconds: seconds = 30 } = await ask('agent.register', { agent: card });
  const scheduleHeartbeat = (): Cancel =>
    clock.after(Number(seconds) * 1000, () => {
      cancelHeartbeat = scheduleHeartbeat();
      void ask('agent.heartbeat', { holding: [...holding] });
    });
  let cancelHeartbeat = scheduleHeartbeat();

  let served = Promise.resolve();
  const queues = [...[0, 1, 2, 3].map((n) => `${prefix}.task.${capability.name}.p${n}`), `${prefix}.inbox.${id}`];
  const receive = (delivery: Delivery): void => {
    unacknowledged.add(delivery);
    served = served.then(() => take(delivery));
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
    await served;
    await ask('agent.leave', {});
    await kill();
  }

  return { stop, kill };
}
