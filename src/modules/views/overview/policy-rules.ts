// Evaluates the policies of RabbitMQ that override the arguments of Muster's queues. Pure functions.

import { exchangeName } from '../../../base/bus/names.js';
import type { Topology } from '../../../base/bus/port.js';
import { shellQuote } from '../../../base/shell-quote.js';
import { list } from '../../../base/wording.js';
import { addressPolicy, keepsEveryId, obstacleTo } from '../../tenancy/server-users/address-policy.js';
import { candidatePolicies, type PolicyInfo, patternOf } from '../../tenancy/server-users/policies.js';
import type { ServerProblem } from './server-rules.js';

type Values = Readonly<Record<string, unknown>>;

export interface QueueInfo {
  readonly name: string;
  readonly type: string;
  readonly arguments: Values;
  /** For a quorum queue: the nodes that hold a replica. */
  readonly members?: readonly string[];
  /** Absent until RabbitMQ has counted them. */
  readonly messages?: number;
  /** The name of the policy that applies. */
  readonly policy?: string | null | undefined;
  readonly operator_policy?: string | null | undefined;
  readonly effective_policy_definition?: Values | null;
}

export interface PolicySettings {
  readonly prefix: string;
  readonly vhost: string;
  readonly queues: readonly QueueInfo[];
  readonly policies: readonly PolicyInfo[];
  readonly operatorPolicies?: readonly PolicyInfo[];
  /** The queues that the fleet needs, whether or not they exist. */
  readonly planned?: Topology['queues'];
}

interface Rule {
  /** `own`: the arguments of the queue. */
  harms(value: unknown, own: Values): boolean;
  /** Whether the harm includes the loss of messages. Default: always. */
  drops?(policy: Values, own: Values): boolean;
  readonly effect: string;
}

/** RabbitMQ applies the lower of a policy and an argument. */
const lowers =
  (key: string): Rule['harms'] =>
  (value, own) =>
    Number(value) < Number(own[`x-${key}`] ?? Number.POSITIVE_INFINITY);
/** RabbitMQ 4 ignores a negative limit beside another. A queue with a dead-letter exchange loses nothing by its limit. */
export const isDeleting = (deliveryLimit: unknown, own: Values): boolean =>
  Number(deliveryLimit) >= 0 &&
  own['x-dead-letter-exchange'] === undefined &&
  lowers('delivery-limit')(deliveryLimit, own);
/** For `overflow`, the policy replaces the argument. */
const dropsWhenFull = (policy: Values, own: Values): boolean =>
  (policy.overflow ?? own['x-overflow']) !== 'reject-publish';
const WHEN_FULL = 'a full queue refuses tasks, or deletes dead letters and events';

const RULES: Readonly<Record<string, Rule>> = {
  'max-length': { harms: lowers('max-length'), drops: dropsWhenFull, effect: WHEN_FULL },
  'max-length-bytes': { harms: lowers('max-length-bytes'), drops: dropsWhenFull, effect: WHEN_FULL },
  'message-ttl': {
    harms: lowers('message-ttl'),
    effect: 'waiting tasks and dead letters expire, and retries come early',
  },
  'delivery-limit': {
    harms: isDeleting,
    effect: 'RabbitMQ deletes a dead letter once it has been read that often',
  },
  expires: { harms: lowers('expires'), effect: 'RabbitMQ deletes an unused queue with its tasks or dead letters' },
  overflow: {
    harms: (value, own) => own['x-overflow'] !== undefined && value !== own['x-overflow'],
    drops: dropsWhenFull,
    effect:
      'with drop-head, retries and dead letters can be lost; with reject-publish, a full queue of copies refuses publishers',
  },
  'dead-letter-routing-key': {
    harms: (_, own) => own['x-dead-letter-exchange'] !== undefined && own['x-dead-letter-routing-key'] === undefined,
    effect: 'retries and dead letters lose the key that leads to their queue',
  },
};

/** Whether a policy sets anything that policyProblems() examines. */
export const mayHarm = ({ definition }: PolicyInfo): boolean => Object.keys(RULES).some((key) => key in definition);

/** Adds the queues that do not exist yet, and predicts the policies of those for which RabbitMQ reports none. */
export function withPolicies<Settings extends PolicySettings>(settings: Settings): Settings {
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

/** The policy from which a queue has one of its values. */
interface Source {
  readonly name: string;
  readonly isOperators: boolean;
}

/** `settings`: from withPolicies(). */
export function policyProblems(settings: PolicySettings): ServerProblem[] {
  const { prefix, queues, operatorPolicies = [] } = settings;
  const ours = queues.filter(({ name, type }) => name.startsWith(`${prefix}.`) && type === 'quorum');
  return Object.entries(RULES).flatMap(([key, { harms, drops = () => true, effect }]) => {
    const harmed = new Map<string, { source: Source; names: string[]; losesWork: boolean }>();
    for (const queue of ours) {
      const definition = queue.effective_policy_definition ?? {};
      const value = definition[key];
      if (value === undefined || !harms(value, queue.arguments)) continue;
      const operator = operatorPolicies.find(({ name }) => name === queue.operator_policy);
      const isOperators = operator?.definition[key] === value || queue.policy == null;
      const source = { name: String(isOperators ? queue.operator_policy : queue.policy), isOperators };
      const text = `the ${isOperators ? 'operator ' : ''}policy '${source.name}', which sets ${key} to ${value}`;
      const group = harmed.getOrInsert(text, { source, names: [], losesWork: false });
      group.names.push(`'${queue.name}'`);
      group.losesWork ||= drops(definition, queue.arguments);
    }
    return Array.from(harmed, ([text, { source, names, losesWork }]) => ({
      check: 'policy',
      cause: `${list(names)} ${names.length === 1 ? 'is' : 'are'} under ${text}`,
      effect,
      next: excludeCommand(settings, source),
      losesWork,
    }));
  });
}

/** Without the address policy, RabbitMQ confirms and discards a task for an agent that has never joined. */
export function addressLosses({
  prefix,
  vhost,
  policies,
}: Pick<PolicySettings, 'prefix' | 'vhost' | 'policies'>): ServerProblem[] {
  const exchange = exchangeName(prefix, 'agent');
  const candidates = candidatePolicies(policies, exchange);
  // A pattern that cannot be evaluated here is no reason to refuse the broker.
  if (candidates.some((policy) => keepsEveryId(policy, prefix))) return [];
  const { name, pattern, priority, definition } = addressPolicy(prefix, candidates);
  const words = [name, pattern, JSON.stringify(definition)].map(shellQuote).join(' ');
  return [
    {
      check: 'agent addresses',
      cause: `no policy gives '${exchange}' its alternate exchange`,
      effect: 'a task that is published to an unknown agent id is confirmed, and then lost',
      next:
        obstacleTo(candidates, prefix) ??
        `rabbitmqctl -p ${shellQuote(vhost)} set_policy --priority=${priority} --apply-to exchanges ${words}`,
      losesWork: true,
    },
  ];
}

/** The command that excludes the installation from a policy, and leaves the policy as it is for other applications. */
function excludeCommand({ prefix, vhost, policies, operatorPolicies = [] }: PolicySettings, source: Source): string {
  const policy = (source.isOperators ? operatorPolicies : policies).find(({ name }) => name === source.name);
  // A provider may hide its operator policies.
  if (policy === undefined) return `ask your provider to exclude '${prefix}.' from the pattern of that policy`;
  const { name, pattern, priority, 'apply-to': to = 'all', definition } = policy;
  const command = source.isOperators ? 'set_operator_policy' : 'set_policy';
  const words = [name, `^(?!${prefix}[.]).*(?:${pattern})`, JSON.stringify(definition)].map(shellQuote).join(' ');
  return `rabbitmqctl -p ${shellQuote(vhost)} ${command} --priority=${priority} --apply-to ${to} ${words}`;
}
