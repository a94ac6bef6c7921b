// The RabbitMQ policy with which the exchange `agent` keeps tasks for unknown agent ids. It cannot be an argument of the
// exchange, because existing exchanges have none, and RabbitMQ refuses a declaration with other arguments.

import { addressExchange, exchangeName } from '../../../base/bus/names.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import type { Change } from './change.js';
import type { Management } from './management.js';
import { candidatePolicies, type PolicyInfo } from './policies.js';

/** Only one policy applies to an exchange. With this priority, a policy that an operator adds later takes precedence. */
const PRIORITY = -100;

/** `others`: the policies over which it takes precedence. */
export const addressPolicy = (prefix: string, others: readonly PolicyInfo[] = []): PolicyInfo => ({
  name: `${prefix}-address`,
  pattern: `^${exchangeName(prefix, 'agent').replaceAll('.', '[.]')}$`,
  priority: Math.max(PRIORITY, ...others.map(({ priority }) => priority + 1)),
  'apply-to': 'exchanges',
  definition: { 'alternate-exchange': addressExchange(prefix) },
});

export const keepsEveryId = ({ definition }: PolicyInfo, prefix: string): boolean =>
  definition['alternate-exchange'] === addressExchange(prefix);

/** The keys of RabbitMQ 3.10 to 4.4 that only queues read. Any other key, such as a plugin's, may affect an exchange. */
const QUEUE_KEY =
  /^((consumer|dead-letter|delayed-retry|ha|max|queue|stream)-.+|delivery-limit|expires|initial-cluster-size|message-ttl|overflow|target-group-size)$/;

/** Such a policy, like the default of Amazon MQ, may match an exchange, but has no effect on it. */
const hasOnlyQueueKeys = ({ definition }: PolicyInfo): boolean =>
  Object.keys(definition).every((key) => QUEUE_KEY.test(key));

/** What an operator must do first, if one of the policies that match the exchange has an effect on it. */
export function obstacleTo(candidates: readonly PolicyInfo[], prefix: string): string | undefined {
  const other = candidates.find((policy) => !keepsEveryId(policy, prefix) && !hasOnlyQueueKeys(policy));
  if (other === undefined) return undefined;
  return (
    `exclude '${exchangeName(prefix, 'agent')}' from the policy '${other.name}', or give that exchange a policy of its own ` +
    `with a higher priority, the same keys, and alternate-exchange set to '${addressExchange(prefix)}'`
  );
}

/**
 * Never changes another policy, and takes precedence only over those that have no effect on the exchange. If another
 * policy is in the way, nothing changes, and the broker is refused (overview/lossy-servers.ts).
 */
export async function planAddressPolicy(management: Management, vhost: string, prefix: string): Promise<Change[]> {
  const at = encodeURIComponent(vhost);
  const exchange = exchangeName(prefix, 'agent');
  const policies = ((await management.get(`/policies/${at}`)) ?? []) as PolicyInfo[];
  const candidates = candidatePolicies(policies, exchange);
  if (candidates.length > 0 && candidates.every((policy) => keepsEveryId(policy, prefix))) return [];
  if (obstacleTo(candidates, prefix) !== undefined) return [];
  const { name, ...body } = addressPolicy(prefix, candidates);
  const own = policies.find((policy) => policy.name === name);
  if (own !== undefined && (own.pattern !== body.pattern || !keepsEveryId(own, prefix)))
    throw InvalidInput('The address policy', `another policy is named '${name}'; rename it`);
  return [
    {
      user: name,
      what: `${own === undefined ? '+' : '~'} policy ${name}`,
      after: `${exchange} keeps tasks for every agent id`,
      method: 'PUT',
      path: `/policies/${at}/${name}`,
      body: { ...body, definition: own?.definition ?? body.definition },
    },
  ];
}
