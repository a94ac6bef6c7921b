// Refuses servers whose configuration loses work. The rules are those of `muster doctor`.
//
// Invariant: unless the servers are declared disposable, no process starts on such a server, and while a manager sees
// one, new work is refused at the watermark (base/redis/memory.ts). Accepted work continues. What a server does not show
// is no reason to refuse it.

import { repeat, type Service } from '../../../base/async/service.js';
import { baseTopology, capabilityTopology, ladderTopology, subscriptionTopology } from '../../../base/bus/topology.js';
import { InvalidConfig } from '../../../base/errors/errors.js';
import type { Config } from '../../../base/process/config.js';
import { ManagementFailed } from '../../../core/access/errors.js';
import { openManagement, vhostOf } from '../../tenancy/server-users/management.js';
import type { PolicyInfo } from '../../tenancy/server-users/policies.js';
import { addressLosses, mayHarm, policyProblems, type QueueInfo, withPolicies } from './policy-rules.js';
import type { OverviewHost } from './ports.js';
import { describeLosses, redisLosses, type ServerProblem } from './server-rules.js';
import type { OverviewStore } from './store.js';

const TIMEOUT_MS = 3000;
const REDIS_CHECK_MS = 1000;
const BROKER_CHECK_MS = 5000;
/** Managers renew a refusal and never lift one, so a manager that sees less cannot overrule another. */
const REFUSAL_MS = 4 * REDIS_CHECK_MS;

export const areDisposable = (config: Config): boolean => config.MUSTER_DISPOSABLE_SERVERS === 'true';

/** Rejects with INVALID_CONFIG. */
export async function refuseLossyServers(config: Config, overviews?: OverviewStore): Promise<void> {
  if (areDisposable(config)) return;
  const [nodes, ofBroker] = await Promise.all([overviews?.nodes() ?? [], brokerLosses(config)]);
  const losses = [...redisLosses(nodes, config.MUSTER_REDIS_DURABILITY), ...ofBroker];
  if (losses.length === 0) return;
  const ofRedis =
    losses.length > ofBroker.length
      ? 'A Redis without a configuration file also needs the settings in its arguments. '
      : '';
  const instead = `${ofRedis}For development or CI, set MUSTER_DISPOSABLE_SERVERS=true instead`;
  throw InvalidConfig(`the servers would lose work. ${describeLosses(losses)}\n${instead}`);
}

/** The services by which a manager refuses new work. */
export function lossyServerWatch({ ports: { overviews, clock }, config, emitter }: OverviewHost): Service[] {
  if (areDisposable(config)) return [];
  let ofBroker: readonly ServerProblem[] = [];
  const checkBroker = async (): Promise<void> => {
    ofBroker = await brokerLosses(config);
  };
  const checkRedis = async (): Promise<void> => {
    const losses = [...redisLosses(await overviews.nodes(), config.MUSTER_REDIS_DURABILITY), ...ofBroker];
    if (losses.length > 0) await overviews.refuseNewWork(describeLosses(losses), REFUSAL_MS);
  };
  return [
    repeat('check policies', checkBroker, { clock, emitter, everyMs: BROKER_CHECK_MS, reportsOnce: true }),
    repeat('check Redis', checkRedis, { clock, emitter, everyMs: REDIS_CHECK_MS, reportsOnce: true }),
  ];
}

async function brokerLosses(config: Config): Promise<ServerProblem[]> {
  const { MUSTER_MANAGEMENT_URL: url, MUSTER_PREFIX: prefix, AMQP_URL } = config;
  if (url === undefined) return [];
  const management = openManagement(url, TIMEOUT_MS);
  const vhost = vhostOf(AMQP_URL);
  /** undefined: the management API does not show it, which `muster doctor` reports. */
  const listVisible = async <T>(kind: string, query = ''): Promise<T[] | undefined> => {
    const items = await management.get(`/${kind}/${encodeURIComponent(vhost)}${query}`).catch((error) => {
      if (error.code !== ManagementFailed.code) throw error;
    });
    return Array.isArray(items) ? items : undefined;
  };
  const [visible, operatorPolicies = []] = await Promise.all([
    listVisible<PolicyInfo>('policies'),
    listVisible<PolicyInfo>('operator-policies'),
  ]);
  const policies = visible ?? [];
  const ofAddresses = visible === undefined ? [] : addressLosses({ prefix, vhost, policies });
  if (![...policies, ...operatorPolicies].some(mayHarm)) return ofAddresses;
  // Without their effective policies, which RabbitMQ reports seconds after a change.
  const queues = (await listVisible<QueueInfo>('queues', '?columns=name,type,arguments')) ?? [];
  const planned = [
    baseTopology(prefix),
    ladderTopology(prefix),
    capabilityTopology(prefix, 'example'),
    subscriptionTopology(prefix, 'example', []),
  ].flatMap((topology) => topology.queues);
  const settings = withPolicies({ prefix, vhost, queues, planned, policies, operatorPolicies });
  return [...policyProblems(settings).filter(({ losesWork }) => losesWork), ...ofAddresses];
}
