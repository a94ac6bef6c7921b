// Publishes a message with trace headers on a channel of Muster's, and prints the headers that arrive.
import { connect } from 'amqplib';
import { consumeUntraced, hideChannel } from '../../../../src/base/bus/untraced-channel.js';
import { requireHost } from '../../../support/tracing-hosts/hosts.js';

const { url, headers } = JSON.parse(process.argv[2]!);

async function main(): Promise<void> {
  const connection = await connect(url);
  const channel = await connection.createConfirmChannel();
  hideChannel(channel);
  const { queue } = await channel.assertQueue('', { exclusive: true });
  const arrived = new Promise((resolve, reject) => {
    consumeUntraced(channel, queue, true, (message) => resolve(message?.properties.headers)).catch(reject);
  });
  requireHost('@sentry/node').startSpan({ name: 'checkout' }, () =>
    channel.publish('', queue, Buffer.from('{}'), { headers, CC: 'copy' }),
  );
  console.log(JSON.stringify(await arrived));
  await connection.close();
}

void main();
