// Where the outcome of a trigger's or an outbox row's work may go. Its senders have no login of Muster, and RabbitMQ
// cannot restrict the queues that a manager reaches through the default exchange.
//
// Invariant: an outcome is published only to a direct reply-to address, or to a destination that the roster or
// MUSTER_DESTINATIONS grants. No grant covers Muster's own exchanges and queues, except for the reply queues.
import { isDirectReply, loginOfReplyQueue } from '../../../base/bus/names.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { show } from '../../../base/names.js';
import type { WithPermissions } from '../../permissions.js';

export interface GrantDeps {
  readonly ports: WithPermissions;
  readonly config: { readonly MUSTER_PREFIX: string; readonly MUSTER_DESTINATIONS?: string | undefined };
}

/** A destination is the name of a queue, 'exchange:NAME' or 'exchange:NAME/KEY'. */
export function addressOfDestination(destination: string): { readonly exchange: string; readonly routingKey: string } {
  const [, exchange = '', routingKey = ''] = /^exchange:([^/]+)(?:\/(.*))?$/s.exec(destination) ?? [];
  return { exchange, routingKey: exchange === '' ? destination : routingKey };
}

/** Has only characters that mean nothing in a rule of Redis. No queue's name begins like that of an exchange. */
function grantName(destination: string): string {
  const kind = addressOfDestination(destination).exchange === '' ? 'queue:' : '';
  return kind + destination.replace(/[^\w.:/-]/g, (one) => `%${one.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/** For an entry of `destinations`, in which a final '*' matches any ending. */
export const grantPattern = (entry: string): string =>
  entry.endsWith('*') ? `${grantName(entry.slice(0, -1))}*` : grantName(entry);

function isOwn(prefix: string, destination: string): boolean {
  const { exchange, routingKey } = addressOfDestination(destination);
  if (exchange !== '') return exchange.startsWith(`${prefix}.`) || exchange === 'amq.default';
  return routingKey.startsWith(`${prefix}.`) && loginOfReplyQueue(prefix, routingKey) === undefined;
}

/** Why no outcome may go there, or undefined if it may. Rejects with STORE_UNAVAILABLE. */
export async function destinationProblem(
  { ports, config }: GrantDeps,
  destination: string,
): Promise<string | undefined> {
  if (isDirectReply(destination)) return undefined;
  if (isOwn(config.MUSTER_PREFIX, destination))
    return `${show(destination)} belongs to Muster, and receives no outcomes`;
  const name = grantName(destination);
  const patterns = config.MUSTER_DESTINATIONS?.split(',').map((entry) => grantPattern(entry.trim())) ?? [];
  const isListed = patterns.some((one) => (one.endsWith('*') ? name.startsWith(one.slice(0, -1)) : name === one));
  if (isListed || (await ports.permissions?.grantsDestination(name))) return undefined;
  const entry = destination.startsWith('amq.gen-') ? 'amq.gen-*' : destination;
  return `the destination is not granted. Add ${show(entry)} to 'destinations' of the manager in the roster, and run 'muster access apply --redis'; without a roster, add it to MUSTER_DESTINATIONS`;
}

/** Rejects with INVALID_INPUT, so that no work starts whose outcome could not be sent. */
export async function requireDestination(deps: GrantDeps, destination: string): Promise<void> {
  const problem = await destinationProblem(deps, destination);
  if (problem !== undefined) throw InvalidInput('The reply', problem);
}
