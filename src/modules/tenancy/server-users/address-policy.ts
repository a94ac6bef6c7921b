// The RabbitMQ policy with which the exchange `agent` keeps tasks for unknown agent ids. It cannot be an argument of the
// exchange, because existing exchanges have none, and RabbitMQ refuses a declaration with other arguments.

import { addressExchange, exchangeName } from '../../../base/bus/names.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import type { Change } from './apply.js';
import type { Management } from './management.js';
import { candidatePolicies, type PolicyInfo } from './policies.js';

/** Only one policy applies to an exchange. With this priority, a policy that an operator adds later takes precedence. */
const PRIORITY = -100;

export const addressPolicy = (prefix: string): PolicyInfo => ({
  name: `${prefix}-address`,
  pattern: `^${exchangeName(prefix, 'agent').replaceAll('.', '[.]')}$`,
  priority: PRIORITY,
  'apply-to': 'exchanges',
  definition: { 'alternate-exchange': addressExchange(prefix) },
});

export const keepsEveryId = ({ definition }: PolicyInfo, prefix: string): boolean =>
  definition['alternate-exchange'] === addressExchange(prefix);

/** The keys of RabbitMQ 3.10 to 4.3 that only queues read. Any other key, such as a plugin's, may affect an exchange. */
const QUEUE_KEY =
  /^((consumer|dead-letter|delayed-retry|ha|max|queue|stream)-.+|delivery-limit|expires|initial-cluster-size|message-ttl|overflow|target-group-size)$/;

/** Such a policy, like the default of Amazon MQ, may match an exchange, but has no effect on it. */
const hasOnlyQueueKeys = ({ definition }: PolicyInfo): boolean =>
  Object.keys(definition).every((key) => QUEUE_KEY.test(key));

export function mergeAdvice(policy: PolicyInfo, prefix: string): string {
  if (hasOnlyQueueKeys(policy)) return "run 'muster access apply' with --address-policy always";
  return (
    `exclude '${exchangeName(prefix, 'agent')}' from the policy '${policy.name}', or give that exchange a policy of its own ` +
    `with a higher priority, the same keys, and alternate-exchange set to '${addressExchange(prefix)}'`
  );
}

export const ADDRESS_POLICY_MODES = ['if-new', 'always'] as const;

interface AddressPolicyOptions {
  readonly vhost: string;
  readonly prefix: string;
  readonly mode: (typeof ADDRESS_POLICY_MODES)[number] | undefined;
}

interface PolicyPlan {
  readonly changes: readonly Change[];
  readonly notes: readonly string[];
}

const UNCHANGED: PolicyPlan = { changes: [], notes: [] };

/**
 * Never changes another policy, and takes precedence only over those that have no effect on the exchange.
 * An installation is new until its exchange `agent` exists, so the caller must apply
 * these changes before it creates exchanges. In the mode 'always', a conflicting policy rejects with INVALID_INPUT.
 */
export async function planAddressPolicy(
  management: Management,
  { vhost, prefix, mode }: AddressPolicyOptions,
): Promise<PolicyPlan> {
  if (mode === undefined) return UNCHANGED;
  const at = encodeURIComponent(vhost);
  const exchange = exchangeName(prefix, 'agent');
  if (mode === 'if-new') {
    // Without its metrics collector, RabbitMQ 3.10 fails a request for a single exchange.
    const existing = (await management.get(`/exchanges/${at}`)) as { readonly name: string }[] | undefined;
    if (existing?.some(({ name }) => name === exchange)) return UNCHANGED;
  }

  const policies = ((await management.get(`/policies/${at}`)) ?? []) as PolicyInfo[];
  const candidates = candidatePolicies(policies, exchange);
  if (candidates.length > 0 && candidates.every((policy) => keepsEveryId(policy, prefix))) return UNCHANGED;
  const { name, ...body } = addressPolicy(prefix);
  const blocked = (problem: string): PolicyPlan => {
    if (mode === 'always') throw InvalidInput('--address-policy', problem);
    return { changes: [], notes: [`The address policy was not set: ${problem}.`] };
  };
  const own = policies.find((policy) => policy.name === name);
  if (own !== undefined && (own.pattern !== body.pattern || !keepsEveryId(own, prefix)))
    return blocked(`another policy is named '${name}'; rename it`);
  const other = candidates.find((policy) => policy !== own && !hasOnlyQueueKeys(policy));
  if (other !== undefined) return blocked(`only one policy applies to an exchange; ${mergeAdvice(other, prefix)}`);

  const priority = Math.max(PRIORITY, ...candidates.map((policy) => policy.priority + 1));
  const change: Change = {
    user: name,
    what: `${own === undefined ? '+' : '~'} policy ${name}`,
    after: `${exchange} keeps tasks for every agent id`,
    method: 'PUT',
    path: `/policies/${at}/${name}`,
    body: { ...body, priority, definition: own?.definition ?? body.definition },
  };
  return { changes: [change], notes: [] };
}
