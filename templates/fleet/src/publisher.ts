// Publishes one DAG for each repository, and receives the outcomes. It needs only an AMQP client, and no code of Muster,
// so it can be written in any language.
import type { AmqpChannel } from 'muster/testing';

export const REPOSITORIES =
  'accounts admin billing catalog checkout docs gateway ledger mobile search shipping payments'.split(' ');

/** The fields of node_modules/muster/schemas/run-reply.json that this program reads. */
export interface Outcome {
  id: string;
  status: 'completed' | 'failed' | 'refused';
  replaced_by?: string;
  tasks?: { key: string; status: string; reason?: string; error?: { message: string } }[];
  error?: { message: string };
}

/** See node_modules/muster/schemas/run.json. */
const runOf = (night: string, repo: string, isUrgent: boolean) => ({
  // Publishing an id again creates no second run: the unique key remembers its last 400 runs, until 30 days after
  // the latest. An id cannot contain a dot.
  id: `${night}-${repo.replaceAll('.', '_')}`,
  name: `Upgrade ${repo}`,
  priority: isUrgent ? 'P0' : 'P2',
  labels: { repo },
  // If last night's run is unfinished, it is cancelled, and its approval is withdrawn.
  unique: { key: `upgrade:${repo}`, replace: true },
  tasks: [
    { key: 'scan', capability: 'scan', parameters: { repo } },
    { key: 'upgrade', capability: 'upgrade', parameters: { repo }, after: ['scan'] },
    { key: 'test', capability: 'test', parameters: { repo }, after: ['upgrade'], route: 'least-connections' },
    { key: 'pr', capability: 'open-pr', parameters: { repo, base: 'main' }, after: ['upgrade', 'test'] },
  ],
});

export interface PublisherOptions {
  /** The RabbitMQ user of the channel. */
  user: string;
  /** MUSTER_PREFIX. */
  prefix?: string;
  /** Called each time that a run ends, so again after a repair. A call may be repeated. */
  onOutcome(outcome: Outcome): void;
}

/** `channel`: a confirm channel of amqplib, or `world.channel()` in a test. */
export async function openPublisher(channel: AmqpChannel, { user, prefix = 'muster', onOutcome }: PublisherOptions) {
  // The queue keeps the outcomes while this program is not running.
  const { queue } = await channel.assertQueue(`${prefix}.replies.${user}`, { durable: true });
  await channel.consume(queue, (message) => {
    if (message === null) throw new Error(`The queue ${queue} was deleted.`);
    onOutcome(JSON.parse(message.content.toString()));
    channel.ack(message);
  });
  // RabbitMQ also confirms a message that no queue has accepted, but returns it first.
  let returned = 0;
  channel.on('return', () => returned++);

  return async function publishNight(night: string, urgent: string[] = []): Promise<void> {
    returned = 0;
    for (const repo of REPOSITORIES) {
      const run = runOf(night, repo, urgent.includes(repo));
      channel.publish(`${prefix}.submit`, 'run', Buffer.from(JSON.stringify(run)), {
        messageId: run.id,
        contentType: 'application/json',
        persistent: true,
        mandatory: true,
        headers: { 'x-muster-reply': true },
        replyTo: queue,
        userId: user,
      });
    }
    await channel.waitForConfirms();
    if (returned > 0) throw new Error(`RabbitMQ returned ${returned} runs. Run 'npx muster topology apply'.`);
  };
}

/** Such as "mon-search: failed (test: Tests failed: ranks results by date)". */
export function describe({ id, status, replaced_by, tasks = [], error }: Outcome): string {
  if (replaced_by) return `${id}: replaced by ${replaced_by}`;
  const first = tasks.find((task) => task.status !== 'completed');
  const cause = first ? `${first.key}: ${first.error?.message ?? first.reason}` : error?.message;
  return `${id}: ${status}${cause ? ` (${cause})` : ''}`;
}
