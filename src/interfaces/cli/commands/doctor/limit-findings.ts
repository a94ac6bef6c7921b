// `muster doctor` findings that compare the limits of RabbitMQ with the needs of the fleet. Pure functions.
import type { Finding } from './findings.js';
import { CONNECTIONS_PER_PROCESS, type Needs } from './needs.js';
import { shellQuoted } from './queue-findings.js';
import { notChecked } from './report.js';

const check = 'broker limits';

type Values = Readonly<Record<string, number>>;
export interface Limits {
  readonly vhost: string;
  readonly ofVhost: Values;
  /** Of the users that Muster's processes may log in as. */
  readonly ofUsers: readonly { readonly user: string; readonly value: Values }[];
  /** The queues that exist in the virtual host, including those of other programs. */
  readonly queues: readonly { readonly name: string }[];
}

/** What an AMQP connection shows. */
export function negotiatedFindings(version: string, channelMax: number, needs: Needs): Finding[] {
  const { queues, exchanges, connections, channels, largestAgent } = needs;
  const counts = `${queues} queues, ${exchanges} exchanges, ${connections} connections and ${channels} channels`;
  const found: Finding[] = [{ check, level: 'note', cause: `agents and managers need about ${counts}` }];
  const cause = `channel_max is ${channelMax}, and the largest agent reads on about ${largestAgent} channels`;
  if (largestAgent <= channelMax) found.push({ check, level: 'ok', cause });
  else {
    const effect = `it opens about ${Math.ceil(largestAgent / channelMax) - 1} more connections`;
    found.push({ check, level: 'note', cause, effect });
  }
  const [major = 0, minor = 0] = version.split('.').map(Number);
  // RabbitMQ before 3.13 has none of these settings.
  if (major > 3 || minor >= 13 || Number.isNaN(major))
    found.push(
      notChecked(
        'node limits',
        'RabbitMQ does not report cluster_queue_limit, cluster_exchange_limit and channel_max_per_node',
        `compare rabbitmq.conf, or the limits of your provider's plan, with ${counts}`,
      ),
    );
  return found;
}

/** What the management API shows. A limit that only an estimate exceeds is a note: agents may share a process. */
export function limitFindings({ vhost, ofVhost, ofUsers, queues }: Limits, needs: Needs): Finding[] {
  const found: Finding[] = [];
  const compare = (owner: string, values: Values, key: string, least: number, about: number, command: string): void => {
    const limit = values[key] ?? -1;
    if (limit < 0) return;
    const cause = `${owner} has ${key} ${limit}, and the fleet needs about ${about}`;
    if (limit >= about) found.push({ check, level: 'ok', cause });
    else
      found.push({
        check,
        level: limit < least ? 'warning' : 'note',
        cause,
        effect: 'RabbitMQ refuses those beyond the limit, so processes may fail to start',
        next: `${command} ${shellQuoted(JSON.stringify({ ...values, [key]: 2 * about }))}`,
      });
  };
  const all = new Set([...queues, ...needs.planned].map(({ name }) => name)).size;
  const [host, setHost] = [`the virtual host '${vhost}'`, `rabbitmqctl -p ${shellQuoted(vhost)} set_vhost_limits`];
  compare(host, ofVhost, 'max-queues', all, Math.max(all, needs.queues), setHost);
  compare(host, ofVhost, 'max-connections', 2 * CONNECTIONS_PER_PROCESS, needs.connections, setHost);
  for (const { user, value } of ofUsers) {
    const [owner, command] = [`the user '${user}'`, `rabbitmqctl set_user_limits ${shellQuoted(user)}`];
    compare(owner, value, 'max-connections', CONNECTIONS_PER_PROCESS, needs.connections, command);
    compare(owner, value, 'max-channels', needs.smallestAgent, needs.channels, command);
  }
  return found;
}
