// client.notifications: rules that report approvals and failures to Slack, Linear or a webhook.
import { randomBytes } from 'node:crypto';
import { InvalidInput } from '../../../base/errors/errors.js';
import { isLoopback } from '../../../base/net/loopback.js';
import { secretNameProblem } from '../../../base/process/secrets.js';
import { isoTime } from '../../../base/time/clock.js';
import { validate } from '../../../base/validation/validate.js';
import {
  type Notification,
  type NotificationRule,
  type NotificationRuleSpec,
  type NotificationTest,
  notificationRuleSpec,
  ruleName,
  type StoredRule,
} from './contract.js';
import { NotificationRuleNotFound } from './errors.js';
import type { NotificationHost } from './ports.js';
import { selectsSame, toRule } from './rules.js';
import { submitNotification } from './submit.js';

const MAX_RULES = 100;
const TEST_TIMEOUT_MS = 25_000;
const WHAT = 'The notification rule';

/** Rules that report approvals and failures, as `client.notifications`. See docs/guides/notifications.md. */
export class Notifications {
  readonly #instance: NotificationHost;
  readonly #identity: string;

  /** Use client.notifications. */
  constructor(instance: NotificationHost, identity: string) {
    this.#instance = instance;
    this.#identity = identity;
  }

  /**
   * Stores or replaces a rule. It reports pending approvals, and everything else from now on. A replaced rule repeats
   * nothing. Rejects with INVALID_INPUT, including for a variable that may not be named as a secret.
   */
  async set(spec: NotificationRuleSpec, by = this.#identity): Promise<NotificationRule> {
    const checked = validate(notificationRuleSpec, spec, WHAT);
    const { config, ports, emitter } = this.#instance;
    const { name, url_env, secret_env = url_env } = checked;
    const problem = secretNameProblem(config, url_env) ?? secretNameProblem(config, secret_env);
    if (problem !== undefined) throw InvalidInput(WHAT, problem);
    if (checked.format === 'linear' && (checked.team === undefined || checked.secret_env === undefined))
      throw InvalidInput(WHAT, "the format 'linear' requires team, and secret_env for the API key");
    if (checked.format !== 'linear' && checked.team !== undefined)
      throw InvalidInput(WHAT, "team: it applies only to the format 'linear'");
    for (;;) {
      const [all, now] = await Promise.all([ports.notifications.list(), ports.schedules.now()]);
      const before = all.find((one) => one.spec.name === name);
      if (before === undefined && all.length >= MAX_RULES)
        throw InvalidInput(WHAT, `the limit of ${MAX_RULES} rules is reached; remove one first`);
      const next: StoredRule = {
        ...(before ?? { sealKey: randomBytes(24).toString('hex'), revision: 0, lastAt: {}, outbox: [] }),
        ...(before !== undefined && selectsSame(before.spec, checked) ? before : { since: now, floor: now }),
        spec: checked,
        setBy: by,
        setAt: now,
        // As with callbacks, remote users of the API must not be able to reach private networks through a manager.
        isLocal: isLoopback(config.MUSTER_API_HOST),
        unusable: undefined,
        failure: before?.spec.url_env === url_env ? before.failure : undefined,
      };
      if (!(await ports.notifications.swap(name, before, next))) continue;
      emitter.emit('notification.set', { rule: name, by });
      return toRule(next);
    }
  }

  /** All rules with their status, sorted by name. */
  async list(): Promise<readonly NotificationRule[]> {
    return (await this.#instance.ports.notifications.list()).map(toRule);
  }

  /** Deletes a rule. Its undelivered notifications are dropped. Rejects with NOTIFICATION_RULE_NOT_FOUND. */
  async remove(name: string, by = this.#identity): Promise<void> {
    const { ports, emitter } = this.#instance;
    while (!(await ports.notifications.swap(name, await this.#find(name), undefined)));
    emitter.emit('notification.removed', { rule: name, by });
  }

  /**
   * Has a manager send a test notification, in one attempt, and resolves to the outcome. Rejects with
   * NOTIFICATION_RULE_NOT_FOUND.
   */
  async test(name: string): Promise<NotificationTest> {
    const { ports, outcomes, taskCommands } = this.#instance;
    const rule = await this.#find(name);
    const at = isoTime(await ports.schedules.now());
    const title = `This rule reports ${rule.spec.on.join(', ')}`;
    const notification: Notification = {
      id: `msg_${ports.names.name(20)}`,
      rule: name,
      event: 'notification.test',
      at,
      count: 1,
      items: [{ title, count: 1, at, page: '', command: 'muster notification list' }],
    };
    const task = await submitNotification(this.#instance, rule, notification);
    const timeout = new AbortController();
    const cancel = ports.clock.after(TEST_TIMEOUT_MS, () => timeout.abort());
    try {
      const outcome = await outcomes.wait(task, timeout.signal);
      if (outcome.status === 'completed') return { ...(outcome.output as Omit<NotificationTest, 'task'>), task };
      return { delivered: false, problem: `its task is ${outcome.status}`, task };
    } catch (error) {
      if (!timeout.signal.aborted) throw error;
      await taskCommands.cancel(task, { by: this.#identity });
      const problem = `no manager sent it within ${TEST_TIMEOUT_MS / 1000} s; run 'muster doctor'`;
      return { delivered: false, problem, task };
    } finally {
      cancel();
    }
  }

  async #find(name: string): Promise<StoredRule> {
    const rule = await this.#instance.ports.notifications.find(validate(ruleName, name, WHAT));
    if (rule === undefined) throw NotificationRuleNotFound(name);
    return rule;
  }
}
