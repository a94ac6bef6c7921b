// Turns a notification into a task, and checks that a task came from its rule.
import { createHmac, timingSafeEqual } from 'node:crypto';
import type { RetryPolicy } from '../../../base/async/retry.js';
import { NOTIFY_CAPABILITY } from '../../../core/ports/reserved-names.js';
import { submitTask, toSpec } from '../../../core/tasks/client.js';
import { type Notification, type StoredRule, notification as schema } from './contract.js';
import type { NotificationHost } from './ports.js';
import { POST_TIMEOUT_MS } from './send.js';

const RETRY: RetryPolicy = { max_attempts: 12, base_ms: 1000, factor: 3, cap_ms: 900_000 };
/** Ends a task that no manager takes, for example because all were restarted after the last rule was removed. */
const DEADLINE_MS = 86_400_000;

/** Parsing puts the fields into a fixed order. */
function sealOf({ sealKey }: StoredRule, notification: Notification): string {
  const text = JSON.stringify(schema.parse(notification));
  return createHmac('sha256', sealKey).update(text).digest('hex');
}

export function isSealed(rule: StoredRule, notification: Notification, seal: string): boolean {
  const [given, expected] = [Buffer.from(seal), Buffer.from(sealOf(rule, notification))];
  return given.length === expected.length && timingSafeEqual(given, expected);
}

/** Resolves to the id of the task. Idempotent. */
export async function submitNotification(
  instance: NotificationHost,
  rule: StoredRule,
  notification: Notification,
): Promise<string> {
  const spec = toSpec(
    NOTIFY_CAPABILITY,
    { notification, seal: sealOf(rule, notification) },
    {
      retry: RETRY,
      timeoutMs: 3 * POST_TIMEOUT_MS,
      deadlineAt: new Date(Date.parse(notification.at) + DEADLINE_MS),
      labels: { notification: rule.spec.name },
    },
  );
  // It reports on accepted work, such as an approval that this work needs in order to finish.
  const how = { idempotencyKey: `notification ${notification.id}`, isAccepted: true };
  return (await submitTask(instance, spec, undefined, how)).id;
}
