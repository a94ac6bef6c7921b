// Finds the rights that a change of permissions takes from RabbitMQ's users, by applying the old and the new patterns to
// the queues, exchanges and bindings that exist.
//
// Invariant: a right is in use if the login consumes a queue by it, or would need it to bind one of its queues again.
// RabbitMQ checks that only when a process reconnects, so the loss would otherwise show long after the change.

import { list } from '../../../base/wording.js';
import { ManagementFailed } from '../../../core/access/errors.js';
import type { BrokerUser } from './broker-users.js';
import type { Management } from './management.js';

export interface LostRights {
  /** A sentence for each login and kind of right. */
  readonly lost: readonly string[];
  /** A sentence for each use of such a right. */
  readonly inUse: readonly string[];
}

interface Binding {
  readonly source: string;
  readonly destination: string;
  readonly routing_key: string;
}
interface Consumer {
  readonly queue: { readonly name: string };
  readonly channel_details?: { readonly user?: string };
}
interface Resources {
  readonly names: readonly string[];
  readonly bindings: readonly Binding[];
  readonly consumers: readonly Consumer[];
}

const VERBS = { configure: 'declare', write: 'write to', read: 'read from' } as const;
type Right = keyof typeof VERBS;

/** `changed`: each user whose permissions change, before and after. `removed`: the names of the users that are deleted. */
export async function findLostRights(
  management: Management,
  vhost: string,
  changed: readonly (readonly [before: BrokerUser, after: BrokerUser])[],
  removed: readonly string[],
): Promise<LostRights> {
  if (changed.length + removed.length === 0) return { lost: [], inUse: [] };
  const read = async <T>(kind: string, query = '') =>
    ((await management.get(`/${kind}/${encodeURIComponent(vhost)}${query}`)) ?? []) as T[];
  const [queues, exchanges, bindings, consumers] = await Promise.all([
    read<{ name: string }>('queues', '?columns=name'),
    read<{ name: string }>('exchanges'),
    read<Binding>('bindings'),
    // A broker without its metrics collector lists no consumers.
    read<Consumer>('consumers').catch((error) => {
      if (error.code !== ManagementFailed.code) throw error;
      return [];
    }),
  ]);
  const resources = { names: [...queues, ...exchanges].map(({ name }) => name), bindings, consumers };
  const found = changed.map(([before, after]) => compare(after.name, rightsOf(before), rightsOf(after), resources));
  const connected = removed.filter((user) => consumers.some((one) => one.channel_details?.user === user));
  return {
    lost: found.flatMap(({ lost }) => lost),
    inUse: [...found.flatMap(({ inUse }) => inUse), ...connected.map((user) => `${user} is connected`)],
  };
}

function rightsOf(user: BrokerUser) {
  const patterns = { configure: matcher(user.configure), write: matcher(user.write), read: matcher(user.read) };
  const topics = new Map(user.topics.map(({ exchange, read }) => [exchange, matcher(read)]));
  return {
    may: (right: Right, name: string): boolean => patterns[right](name),
    mayBind: ({ source, routing_key }: Binding): boolean =>
      patterns.read(source) && (topics.get(source)?.(routing_key) ?? true),
  };
}
type Rights = ReturnType<typeof rightsOf>;

/** To RabbitMQ, an empty pattern matches nothing. */
function matcher(pattern: string): (name: string) => boolean {
  const expression = new RegExp(pattern);
  return (name) => pattern !== '' && expression.test(name);
}

function compare(user: string, before: Rights, after: Rights, { names, bindings, consumers }: Resources): LostRights {
  const loses = (right: Right, name: string): boolean => before.may(right, name) && !after.may(right, name);
  const lost = Object.entries(VERBS).flatMap(([right, verb]) => {
    const affected = [...new Set(names.filter((name) => loses(right as Right, name)))];
    return affected.length === 0 ? [] : [`${user} may no longer ${verb} ${list(affected)}`];
  });
  const consumed = consumers.filter((one) => one.channel_details?.user === user).map(({ queue }) => queue.name);
  const isOwn = (queue: string): boolean => before.may('configure', queue) && after.may('configure', queue);
  const unbound = bindings.filter(
    (one) => one.source !== '' && isOwn(one.destination) && before.mayBind(one) && !after.mayBind(one),
  );
  const inUse = [
    ...consumed.filter((queue) => loses('read', queue)).map((queue) => `${user} consumes ${queue}`),
    ...unbound.map(({ source, routing_key }) => `${user} receives '${routing_key}' from ${source}`),
  ];
  return { lost, inUse: [...new Set(inUse)] };
}
