// Reports for `muster doctor` what happens to a task that is published to an agent without an inbox.

import { addressExchange, exchangeName } from '../../../../base/bus/names.js';
import { addressTopology } from '../../../../base/bus/topology.js';
import type { Config } from '../../../../base/process/config.js';
import { formatDuration } from '../../../../base/time/duration.js';
import { addressPolicy, keepsEveryId, mergeAdvice } from '../../../../modules/tenancy/server-users/address-policy.js';
import type { PolicyInfo } from '../../../../modules/tenancy/server-users/policies.js';
import type { Finding } from './findings.js';
import { notChecked } from './report.js';

const check = 'agent addresses';

export const ADDRESSES_UNCHECKED = notChecked(
  check,
  'only the management API shows whether tasks for unknown agent ids are kept or returned',
  "set MUSTER_MANAGEMENT_URL with an administrator's login, or run 'rabbitmqctl list_exchanges name policy'",
);

/** `policy`: the one that RabbitMQ applies to the exchange. */
export interface ExchangePolicy {
  readonly name: string;
  readonly policy?: string | null;
}

export function addressFinding(
  config: Pick<Config, 'MUSTER_PREFIX' | 'MUSTER_TOPOLOGY' | 'MUSTER_ADDRESS_TTL_MS'>,
  exchanges: readonly ExchangePolicy[],
  policies: readonly PolicyInfo[],
): Finding {
  const { MUSTER_PREFIX: prefix } = config;
  const declared = new Map(exchanges.map(({ name, policy }) => [name, policy]));
  if (addressTopology(prefix).exchanges.some(({ name }) => !declared.has(name)))
    return {
      check,
      // Otherwise the next manager that starts declares them.
      level: config.MUSTER_TOPOLOGY === 'check' ? 'warning' : 'note',
      cause: `the exchange '${addressExchange(prefix)}' or one behind it is missing`,
      effect: 'a task for an agent without an inbox is returned to a mandatory publisher, and otherwise lost',
      next: 'muster topology apply',
    };

  const exchange = exchangeName(prefix, 'agent');
  const applied = policies.find(({ name }) => name === declared.get(exchange));
  if (applied !== undefined && keepsEveryId(applied, prefix))
    return { check, level: 'ok', cause: `tasks for every agent id are kept, by the policy '${applied.name}'` };
  if (applied?.definition['alternate-exchange'] !== undefined)
    return {
      check,
      level: 'warning',
      cause: `the policy '${applied.name}' gives '${exchange}' an alternate exchange other than '${addressExchange(prefix)}'`,
      effect: 'tasks for unknown agent ids go there, and are neither stored nor returned',
      next: mergeAdvice(applied, prefix),
    };

  const others = 'are returned to a mandatory publisher, and otherwise lost';
  const { name: own } = addressPolicy(prefix);
  if (applied !== undefined && policies.some((policy) => policy.name === own && keepsEveryId(policy, prefix)))
    return {
      check,
      level: 'warning',
      cause: `the policy '${applied.name}' applies to '${exchange}' instead of '${own}'`,
      effect: `tasks for unknown agent ids ${others}`,
      next: mergeAdvice(applied, prefix),
    };
  const ttl = formatDuration(config.MUSTER_ADDRESS_TTL_MS);
  return {
    check,
    level: 'ok',
    cause: `tasks for a known agent id are kept until ${ttl} after its inbox is deleted; others ${others}`,
  };
}
