// Chooses the name of a client that was given none. A login of `muster access apply` may declare only the mailboxes of
// its own names.

import { isBrokerDenial } from '../../base/bus/amqp-errors.js';
import { instanceQueue, instanceTopology } from '../../base/bus/topology.js';
import type { Config } from '../../base/process/config.js';
import { rosterLoginOf } from '../../base/process/roster-login.js';
import { idWithin } from '../../core/access/identity.js';
import type { Ports } from '../instance.js';

/** `usual` is the name of this kind of process, such as 'chat'. */
export async function defaultName(ports: Ports, config: Config, usual: string): Promise<string> {
  if (ports.redis === undefined || config.AMQP_URL === undefined) return usual;
  const login = rosterLoginOf(config);
  if (login?.kind !== 'user') return idWithin(login, usual);
  // Only the broker knows the role and the `instances` of a user.
  for (const name of new Set([usual, 'client', 'cli', login.name]))
    if (await mayUse(ports, config.MUSTER_PREFIX, name)) return name;
  return usual;
}

async function mayUse({ bus, names }: Ports, prefix: string, name: string): Promise<boolean> {
  const instance = `${name}-${names.name(6)}`;
  try {
    await bus.declare({ ...instanceTopology(prefix, instance), bindings: [] }, 'once');
  } catch (error) {
    if (isBrokerDenial(error)) return false;
    throw error;
  }
  await bus.removeQueue(instanceQueue(prefix, instance));
  return true;
}
