// Publishes events and subscribes to them, with the tenant and the untrusted mark of the client's caller.
import { InvalidInput } from '../../base/errors/errors.js';
import { limitKey } from '../../base/names.js';
import type { OutboxOptions } from '../../base/postgres/application.js';
import { checkOptions } from '../../base/validation/options.js';
import { validate } from '../../base/validation/validate.js';
import type { TopicEvent } from '../../core/messaging/events/topics.js';
import { tenantPassedOn } from '../../core/messaging/events/topics.js';
import type { Subscribed, SubscribeOptions } from '../../core/messaging/subscriptions/subscribe.js';
import { checkData, type Topic } from '../../core/messaging/subscriptions/topic.js';
import type { ListenerContext } from '../../core/ports/listener-context.js';
import type { RunHandle, TaskHandle } from '../../core/tasks/client.js';
import { outbox, runIdOf, type Scope } from './scope.js';

/** The options of Client.publish(). */
export interface PublishOptions extends OutboxOptions {
  /** The tenant of the event, and so of the work that it causes. Default: that of the running work, which cannot name another. */
  readonly tenant?: string | undefined;
}

export async function publishEvent(scope: Scope, topic: string | Topic, data: unknown, options?: PublishOptions) {
  scope.checkOpen();
  // Array methods pass an index here.
  if (typeof options === 'object') checkOptions('publish', options, { transaction: true, tenant: true });
  if (typeof topic === 'object') checkData(topic, data);
  const stated = validate(limitKey.optional(), options?.tenant, 'The tenant');
  const untrusted = scope.caller.mark;
  const tenant = scope.origin === undefined ? (stated ?? scope.caller.tenant) : (scope.caller.tenant ?? stated);
  if (stated !== undefined && stated !== tenant)
    throw InvalidInput('The tenant', `work of '${tenant}' cannot publish for '${stated}'`);
  const { root, traceparent, traceExtras } = scope.origin ?? {};
  const name = typeof topic === 'object' ? topic.name : topic;
  const from = { root, tenant, untrusted, traceparent, traceExtras };
  if (options?.transaction === undefined) await scope.instance.topics.publish(name, data, from);
  else await outbox().publishInTransaction(scope.instance, options.transaction, name, data, from);
}

export type Listener = (event: TopicEvent, context: ListenerContext<unknown>) => void | Promise<void>;

export function subscribeTo(
  scope: Scope,
  patterns: readonly (string | Topic)[],
  handler: Listener,
  options: SubscribeOptions & { root?: TaskHandle | RunHandle | string },
): Promise<Subscribed> {
  scope.checkOpen();
  checkOptions('subscribe', options, { durable: true, concurrency: true, retry: true, replace: true, root: true });
  const { root, durable } = options;
  const { wrapHandler } =
    require('../../core/messaging/subscriptions/handler.js') as typeof import('../../core/messaging/subscriptions/handler.js');
  const wrapped = wrapHandler(scope.instance.ports.middleware, handler);
  const hear = scope.caller.listener(wrapped, {
    isShared: durable !== undefined,
    tenantOf: (event) => tenantPassedOn(event, scope.instance.modules.eventNames),
  });
  // Loaded lazily, since most processes subscribe to nothing.
  const { subscribe } =
    require('../../core/messaging/subscriptions/subscribe.js') as typeof import('../../core/messaging/subscriptions/subscribe.js');
  const tree = root === undefined ? undefined : runIdOf(root);
  return subscribe(scope.instance, patterns, hear, { ...options, root: tree });
}
