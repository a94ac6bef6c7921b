// Recognizes the logins that `muster access apply` creates, by their names.
import { unescape as decodeUser } from 'node:querystring';
import { agentName } from '../names.js';

/** `name` is the id of its agent or pool, or the name of its user in the roster. */
export interface RosterLogin {
  readonly kind: 'agent' | 'pool' | 'user';
  readonly name: string;
}

interface Addresses {
  readonly AMQP_URL?: string | undefined;
  readonly REDIS_URL?: string | undefined;
  readonly MUSTER_PREFIX: string;
}

/** The login of a process, unless its user is not named like those of a roster. */
export function rosterLoginOf({ AMQP_URL, REDIS_URL, MUSTER_PREFIX: prefix }: Addresses): RosterLogin | undefined {
  const user = decodeUser(/^[a-z+]+:\/\/([^:@/]+)[^/]*@/.exec(AMQP_URL ?? REDIS_URL ?? '')?.[1] ?? '');
  const starts = { agent: `${prefix}.agent.`, pool: `${prefix}.pool.`, user: `${prefix}.` };
  const kind = (['agent', 'pool', 'user'] as const).find((each) => user.startsWith(starts[each]));
  const name = kind && agentName.safeParse(user.slice(starts[kind].length)).data;
  return kind && name ? { kind, name } : undefined;
}

/** The pool whose RabbitMQ login the process uses, if any. */
export function poolOf(config: Parameters<typeof rosterLoginOf>[0]): string | undefined {
  const login = rosterLoginOf(config);
  return login?.kind === 'pool' ? login.name : undefined;
}
