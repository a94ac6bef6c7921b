// Reports for `muster doctor` what happens to a task that is published to an agent without an inbox.

import { addressExchange, exchangeName } from '../../../../base/bus/names.js';
import { addressTopology } from '../../../../base/bus/topology.js';
import type { Config } from '../../../../base/process/config.js';
import { vhostOf } from '../../../../modules/tenancy/server-users/management.js';
import type { PolicyInfo } from '../../../../modules/tenancy/server-users/policies.js';
import { addressLosses } from '../../../../modules/views/overview/policy-rules.js';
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
  config: Pick<Config, 'MUSTER_PREFIX' | 'MUSTER_TOPOLOGY' | 'AMQP_URL'>,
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

  const applied = policies.filter(({ name }) => name === declared.get(exchangeName(prefix, 'agent')));
  const [loss] = addressLosses({ prefix, vhost: vhostOf(config.AMQP_URL), policies: applied });
  if (loss === undefined)
    return { check, level: 'ok', cause: `tasks for every agent id are kept, by the policy '${applied[0]!.name}'` };
  const { cause, effect, next } = loss;
  return { check, level: 'warning', cause, effect: `${effect}. Processes that see this refuse to start`, next };
}
