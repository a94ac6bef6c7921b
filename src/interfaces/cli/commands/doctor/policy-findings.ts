// `muster doctor` findings about policies that override the arguments of Muster's queues. Pure functions.

import { type PolicyInfo, patternOf } from '../../../../modules/tenancy/server-users/policies.js';
import type { BrokerSettings, QueueInfo } from './broker-findings.js';
import type { Finding } from './findings.js';
import { quotedNames } from './queue-findings.js';
import { notChecked } from './report.js';

type Values = Readonly<Record<string, unknown>>;
interface Rule {
  /** `own`: the arguments of the queue. */
  harms(value: unknown, own: Values): boolean;
  readonly effect: string;
}

/** RabbitMQ applies the lower of a policy and an argument. */
const lowers = (key: string, effect: string): Record<string, Rule> => ({
  [key]: { harms: (value, own) => Number(value) < Number(own[`x-${key}`] ?? Number.POSITIVE_INFINITY), effect },
});
const WHEN_FULL = 'a full queue refuses tasks, or deletes dead letters and events';

const RULES: Readonly<Record<string, Rule>> = {
  ...lowers('max-length', WHEN_FULL),
  ...lowers('max-length-bytes', WHEN_FULL),
  ...lowers('message-ttl', 'waiting tasks and dead letters expire, and retries come early'),
  ...lowers('expires', 'RabbitMQ deletes an unused queue with its tasks or dead letters'),
  // This policy replaces the argument.
  overflow: {
    harms: (value, own) => own['x-overflow'] !== undefined && value !== own['x-overflow'],
    effect:
      'with drop-head, retries and dead letters can be lost; with reject-publish, a full queue of copies refuses publishers',
  },
  'dead-letter-routing-key': {
    harms: (_, own) => own['x-dead-letter-exchange'] !== undefined && own['x-dead-letter-routing-key'] === undefined,
    effect: 'retries and dead letters lose the key that leads to their queue',
  },
};

/** Adds the queues that do not exist yet, and predicts the policies of those for which RabbitMQ reports none. */
export function withPolicies(settings: BrokerSettings): BrokerSettings {
  const { queues, planned = [], policies, operatorPolicies = [] } = settings;
  const existing = new Set(queues.map(({ name }) => name));
  const future = planned
    .filter(({ name }) => !existing.has(name))
    .map(({ name, kind, arguments: given = {} }): QueueInfo => ({ name, type: kind, arguments: given }));
  const predict = (queue: QueueInfo): QueueInfo => {
    if (queue.effective_policy_definition != null) return queue;
    const [policy, operator] = [applying(policies, queue), applying(operatorPolicies, queue)];
    const definition = { ...policy?.definition };
    for (const [key, value] of Object.entries(operator?.definition ?? {})) {
      const other = definition[key];
      definition[key] = typeof value === 'number' && typeof other === 'number' ? Math.min(value, other) : value;
    }
    return { ...queue, policy: policy?.name, operator_policy: operator?.name, effective_policy_definition: definition };
  };
  return { ...settings, queues: [...queues, ...future].map(predict) };
}

/** Only the matching policy with the highest priority applies. */
function applying(policies: readonly PolicyInfo[], { name, type }: QueueInfo): PolicyInfo | undefined {
  return policies
    .filter(({ 'apply-to': to = 'all' }) => ['all', 'queues', `${type}_queues`].includes(to))
    .filter((policy) => patternOf(policy)?.test(name))
    .sort((a, b) => b.priority - a.priority)[0];
}

/** `settings`: from withPolicies(). */
export function policyFindings({ prefix, queues, policies, operatorPolicies = [] }: BrokerSettings): Finding[] {
  const ours = queues.filter(({ name, type }) => name.startsWith(`${prefix}.`) && type === 'quorum');
  const found = Object.entries(RULES).flatMap(([key, { harms, effect }]) => {
    const bySource = new Map<string, QueueInfo[]>();
    for (const queue of ours) {
      const value = queue.effective_policy_definition?.[key];
      if (value === undefined || !harms(value, queue.arguments)) continue;
      const operator = operatorPolicies.find(({ name }) => name === queue.operator_policy);
      const isOperators = operator?.definition[key] === value || queue.policy == null;
      const source = isOperators ? `the operator policy '${queue.operator_policy}'` : `the policy '${queue.policy}'`;
      const text = `${source}, which sets ${key} to ${value}`;
      if (!bySource.has(text)) bySource.set(text, []);
      bySource.get(text)!.push(queue);
    }
    return [...bySource].map(
      ([source, some]): Finding => ({
        check: 'policy',
        level: 'warning',
        cause: `${quotedNames(some)} under ${source}`,
        effect,
        next: `remove ${key} from that policy, or exclude '${prefix}.' from its pattern; only the provider may be able to change an operator policy`,
      }),
    );
  });
  const unread = [...policies, ...operatorPolicies].filter((policy) => patternOf(policy) === undefined);
  const next = "run 'muster topology apply', and then 'muster doctor' again, which checks the existing queues";
  return [
    ...found,
    ...unread.map(({ name }) => notChecked('policy', `it is unknown which new queues '${name}' will match`, next)),
  ];
}
