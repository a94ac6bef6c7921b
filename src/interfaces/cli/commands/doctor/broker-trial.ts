// Does for `muster doctor` what Muster needs of RabbitMQ: passes a confirmed message through a new exchange and quorum
// queue, and deletes both.
import type { ChannelModel, ConfirmChannel } from 'amqplib';
import { within } from '../../../../base/async/within.js';
import { capabilityTopology } from '../../../../base/bus/topology.js';
import { errorMessage } from '../../../../base/errors/record.js';
import { systemClock, systemNames } from '../../../../base/time/clock.js';
import type { Finding } from './findings.js';
import { notChecked } from './report.js';

const check = 'broker trial';
/** If the trial is interrupted, the queue expires, and the exchange is deleted with its binding. */
const EXPIRES_MS = 60_000;

export async function brokerTrial(model: ChannelModel, prefix: string, timeoutMs: number): Promise<Finding> {
  let finding = notChecked(
    check,
    `RabbitMQ did not pass a message through a new queue within ${timeoutMs / 1000} s`,
    "check RabbitMQ for a memory or disk alarm, and run 'muster doctor' again",
  );
  const trial = passMessage(model, prefix).then(
    (hasArrived) => {
      const cause = 'a message passed through a new exchange and quorum queue';
      finding = hasArrived ? { check, level: 'ok', cause } : refusalFinding('the queue dropped it');
    },
    (error) => {
      finding = refusalFinding(errorMessage(error));
    },
  );
  await within(systemClock, timeoutMs, trial);
  return finding;
}

function refusalFinding(why: string): Finding {
  if (why.includes('ACCESS_REFUSED'))
    return notChecked(
      check,
      'this login may not declare queues',
      'run it with the login of a manager or a provisioner',
    );
  return {
    check,
    level: 'warning',
    cause: `a message did not pass through a new exchange and quorum queue: ${why}`,
    effect: 'new agents and capabilities may get no queues',
    next: 'raise the limit or change the policy that RabbitMQ names, or read its log',
  };
}

async function passMessage(model: ChannelModel, prefix: string): Promise<boolean> {
  const name = `${prefix}.doctor.${systemNames.name(10)}`;
  const settings = { ...capabilityTopology(prefix, 'doctor').queues[0]!.arguments, 'x-expires': EXPIRES_MS };
  // The calls reject with the same error.
  const open = async (): Promise<ConfirmChannel> => (await model.createConfirmChannel()).on('error', () => undefined);
  const channel = await open();
  await channel.assertQueue(name, { durable: true, arguments: settings });
  try {
    await channel.assertExchange(name, 'topic', { autoDelete: true });
    await channel.bindQueue(name, name, '#');
    channel.publish(name, 'trial', Buffer.from('{}'), { persistent: true });
    await channel.waitForConfirms();
    return (await channel.get(name, { noAck: true })) !== false;
  } finally {
    // A refusal has closed the first channel.
    await (await open()).deleteQueue(name);
  }
}
