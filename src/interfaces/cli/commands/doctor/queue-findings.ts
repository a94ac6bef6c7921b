// `muster doctor` findings about queues that can lose tasks, with commands that fix them safely. Pure functions.
import { singleQuoted } from '../../../../base/shell-quote.js';
import { list } from '../../../../base/wording.js';
import type { PolicyInfo } from '../../../../modules/tenancy/server-users/policies.js';
import type { PolicySettings } from '../../../../modules/views/overview/policy-rules.js';
import { isDeleting, type QueueInfo } from '../../../../modules/views/overview/policy-rules.js';
import type { Finding } from './findings.js';

export interface PermissionInfo {
  readonly user: string;
  readonly configure: string;
  readonly write: string;
  readonly read: string;
}

export interface BrokerSettings extends PolicySettings {
  readonly version: string;
  readonly nodes: readonly { readonly name: string; readonly running: boolean }[];
  readonly exchanges: readonly { readonly name: string; readonly arguments: Readonly<Record<string, unknown>> }[];
  readonly users: readonly string[];
  readonly rights: readonly PermissionInfo[];
  readonly topics: readonly { readonly user: string; readonly exchange: string }[];
  readonly flags: readonly { readonly name: string; readonly state: string }[];
}

/** RabbitMQ's default consumer timeout. */
const CONSUMER_TIMEOUT_MS = 1_800_000;
/** Queues that agents consume, and queues that hold messages for managers or operators. Names exclude the prefix. */
const TASK_QUEUES = /^(task|inbox)\./;
const STORAGE_QUEUES = /^(dlq\.|unrouted$|rescue$|letters$)/;
/** Delivery limits by queue kind: the lowest safe value, the default (base/bus/topology.ts) and a policy pattern. */
const LIMITS = {
  worked: { lowest: 1, usual: 20, pattern: '(task|inbox)[.]' },
  kept: { lowest: 1000, usual: 1_000_000, pattern: '(dlq[.]|unrouted|rescue|letters)' },
} as const;

export function queueFindings(settings: BrokerSettings): Finding[] {
  const { prefix, nodes, queues: all, vhost } = settings;
  const found: Finding[] = [];
  const select = (matches: (queue: QueueInfo, name: string) => boolean): QueueInfo[] =>
    all.filter((queue) => queue.name.startsWith(`${prefix}.`) && matches(queue, queue.name.slice(prefix.length + 1)));
  const add = (check: string, some: readonly QueueInfo[], cause: string, effect: string, next: string): void => {
    if (some.length > 0) found.push({ check, level: 'warning', cause: `${quotedNames(some)} ${cause}`, effect, next });
  };
  const isQuorum = (queue: QueueInfo): boolean => queue.type === 'quorum';
  /** For queues that must be redeclared. Empty ones get a separate finding, because they can be deleted immediately. */
  const addRedeclare = (check: string, some: readonly QueueInfo[], cause: string, effect: string): void => {
    for (const part of [some.filter((queue) => queue.messages !== 0), some.filter((queue) => queue.messages === 0)])
      if (part.length > 0) add(check, part, cause, effect, redeclareSteps(settings, part[0]!));
  };
  addRedeclare(
    'queue type',
    select((queue, name) => (TASK_QUEUES.test(name) || STORAGE_QUEUES.test(name)) && !isQuorum(queue)),
    'not of type quorum',
    'RabbitMQ keeps only one copy of them, which is lost with its node',
  );
  const checkLimit = (kind: keyof typeof LIMITS, pattern: RegExp, cause: string, effect: string): void => {
    const { lowest } = LIMITS[kind];
    const bad = select(
      (queue, name) => pattern.test(name) && isQuorum(queue) && !(deliveryLimit(queue, settings) >= lowest),
    );
    // A limit in the queue's own arguments cannot be changed, and a policy cannot raise it.
    const isOwn = (queue: QueueInfo): boolean => Number(queue.arguments['x-delivery-limit'] ?? lowest) < lowest;
    addRedeclare('delivery limit', bad.filter(isOwn), cause, effect);
    // A policy that lowers the limit of dead letters is refused, with its own remedy (overview/policy-rules.ts).
    const isRefused = (queue: QueueInfo): boolean =>
      isDeleting(queue.effective_policy_definition?.['delivery-limit'], queue.arguments);
    const governed = bad.filter((queue) => !isOwn(queue) && !isRefused(queue));
    const policies = new Set(governed.map(({ policy }) => policy ?? undefined));
    for (const policy of policies) {
      const affected = governed.filter((queue) => (queue.policy ?? undefined) === policy);
      add('delivery limit', affected, cause, effect, limitPolicy(settings, kind, policy));
    }
  };
  checkLimit(
    'worked',
    TASK_QUEUES,
    'without a delivery limit above 0',
    'a task that crashes its agent is redelivered forever; on RabbitMQ 3.10 with -1, it is dead-lettered after its first requeue',
  );
  checkLimit(
    'kept',
    STORAGE_QUEUES,
    'for messages that operators handle, but without a high delivery limit',
    'RabbitMQ 4 deletes a dead letter after it was read twenty times',
  );
  const running = nodes.filter((node) => node.running).length;
  const expected = Math.min(3, running);
  add(
    'quorum members',
    select((queue) => isQuorum(queue) && queue.members !== undefined && queue.members.length < expected),
    `on fewer than ${expected} of the ${running} nodes`,
    'they may stop working if one more node fails; they were declared while nodes were down',
    `rabbitmq-queues grow <node> all --vhost-pattern '${vhost}' --queue-pattern '${prefix}\\..*'`,
  );
  add(
    'consumer timeout',
    select(
      (queue) =>
        Number(queue.effective_policy_definition?.['consumer-timeout'] ?? CONSUMER_TIMEOUT_MS) < CONSUMER_TIMEOUT_MS,
    ),
    'under a policy with a consumer-timeout below 30 minutes',
    'longer attempts are redelivered to a second agent while the first is still working',
    'raise consumer-timeout in that policy above the time of the longest attempt, with rabbitmqctl set_policy',
  );
  return found;
}

/**
 * The effective delivery limit: the lower of the policy and the queue argument. Since RabbitMQ 4.0, a negative limit is
 * ignored if another is set. NaN if there is none.
 */
function deliveryLimit(queue: QueueInfo, { version }: BrokerSettings): number {
  const limits = [queue.effective_policy_definition?.['delivery-limit'], queue.arguments['x-delivery-limit']]
    .filter((limit) => limit !== undefined)
    .map(Number);
  if (limits.length === 0) return Number.NaN;
  const isHigher = Number.parseInt(version, 10) >= 4 && limits.some((limit) => limit < 0);
  return isHigher ? Math.max(...limits) : Math.min(...limits);
}

/**
 * The command that sets the delivery limit through a policy. Only one policy applies to a queue, so the limit is added
 * to the existing policy, and a new policy gets the lowest priority.
 */
function limitPolicy({ prefix, vhost, policies }: BrokerSettings, kind: keyof typeof LIMITS, name?: string): string {
  const { usual, pattern } = LIMITS[kind];
  const own: PolicyInfo = {
    name: `${prefix}-${kind}-limit`,
    pattern: `^${prefix}[.]${pattern}`,
    definition: {},
    priority: -1,
  };
  const { 'apply-to': to = 'queues', ...policy } = policies.find((one) => one.name === name) ?? own;
  const definition = JSON.stringify({ ...policy.definition, 'delivery-limit': usual });
  const words = [policy.name, policy.pattern, definition].map(shellQuoted).join(' ');
  return `rabbitmqctl -p ${shellQuoted(vhost)} set_policy --priority=${policy.priority} --apply-to ${to} ${words}`;
}

/** Instructions for deleting a queue without losing its messages, so that a manager redeclares it. */
function redeclareSteps({ prefix, vhost }: BrokerSettings, queue: QueueInfo): string {
  // Only classic queues support --if-empty. For others RabbitMQ closes the connection.
  const ifEmpty = queue.type === 'classic' ? ' --if-empty' : '';
  const removal = `rabbitmqctl -p ${shellQuoted(vhost)} delete_queue${ifEmpty} ${shellQuoted(queue.name)}`;
  if (queue.messages === 0) return `stop the programs that use it, then: ${removal}; a manager declares it correctly`;
  const held = `it holds ${queue.messages ?? 'an unknown number of'} messages, which would be lost with it`;
  const [, capability] = /^dlq\.(.+)$/.exec(queue.name.slice(prefix.length + 1)) ?? [];
  if (capability === undefined)
    return `${held}: run managers and agents with MUSTER_TOPOLOGY=check until it is empty, then run 'muster doctor' again`;
  const filter = capability === 'unknown' ? '--unreadable' : `--capability ${shellQuoted(capability)}`;
  return (
    `${held}: muster dlq export ${filter} -o letters.jsonl && muster dlq discard ${filter} --because 'queue redeclared'; ` +
    `then 'muster doctor' again, which prints how to delete the empty queue, and muster dlq import letters.jsonl`
  );
}

/** Quotes a string for the shell. Queue names are untrusted, and must not execute when a user pastes the line. */
export const shellQuoted = (text: string): string => (/^[\w./-]+$/.test(text) ? text : singleQuoted(text));

export function quotedNames(some: readonly { readonly name: string }[]): string {
  return `${list(some.map(({ name }) => `'${name}'`))} ${some.length === 1 ? 'is' : 'are'}`;
}
