// Runs the tasks that deliver notifications. Every manager takes them once a rule exists.

import { reportFailure, type Service } from '../../../base/async/service.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { NOTIFY_CAPABILITY } from '../../../core/ports/reserved-names.js';
import type { AttemptEnd } from '../../../core/queue/attempt/rules/verdict.js';
import { failedWith, type SettleDeps } from '../../../core/queue/attempt/settle.js';
import { ManagerWorker } from '../../../core/tasks/on-behalf/manager-worker.js';
import { sealedNotification } from './contract.js';
import { NotificationFailed } from './errors.js';
import type { NotificationHost } from './ports.js';
import { post } from './post.js';
import { isSealed } from './submit.js';

const LOOP = 'notification sender';

export function notificationSender(instance: NotificationHost, settling: SettleDeps): Service {
  return new ManagerWorker(instance, settling, {
    loop: LOOP,
    capability: NOTIFY_CAPABILITY,
    prefetch: 16,
    isNeeded: async () => (await instance.ports.notifications.list()).length > 0,
    run: ({ message }) => deliver(instance, message.parameters),
  });
}

async function deliver(instance: NotificationHost, input: unknown): Promise<AttemptEnd> {
  const { ports, config, emitter } = instance;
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
  await record(instance, notification.rule, failed?.problem).catch((error) => reportFailure(emitter, LOOP, error));
  // The caller of a test gets the problem immediately, and no dead letter remains.
  if (failed === undefined || notification.event === 'notification.test') return result(failed?.problem);
  const { problem, ...advice } = failed;
  return failedWith(NotificationFailed(notification.rule, problem), advice);
}

async function record(instance: NotificationHost, name: string, failure: string | undefined): Promise<void> {
  const { notifications: store, schedules } = instance.ports;
  const status = failure === undefined ? { failure, deliveredAt: await schedules.now() } : { failure };
  for (;;) {
    const rule = await store.find(name);
    if (rule === undefined || (failure !== undefined && failure === rule.failure)) return;
    if (await store.swap(name, rule, { ...rule, ...status })) return;
  }
}

const result = (problem: string | undefined): AttemptEnd => ({
  kind: 'returned',
  output: JSON.stringify({ delivered: problem === undefined, problem }),
});
