// The baseline of muster/events.cjs: confirmed, persistent messages to a quorum queue, with acknowledgements.
const amqp = require('amqplib');
const { actor } = require('../actor.cjs');
const { drive, payload } = require('../measure.cjs');

const body = payload(1024);
const arrivals = new Map();
let connections;
let publishing;
let name;
let sent = 0;

actor({
  async open({ amqpUrl, prefix }) {
    name = `${prefix}.events`;
    connections = await Promise.all([1, 2].map(() => amqp.connect(amqpUrl, { noDelay: true })));
    publishing = await connections[0].createConfirmChannel();
    const consuming = await connections[1].createChannel();
    await consuming.assertExchange(name, 'topic');
    await consuming.assertQueue(name, { arguments: { 'x-queue-type': 'quorum' } });
    await consuming.bindQueue(name, name, 'bench.event');
    await consuming.prefetch(32);
    await consuming.consume(name, (message) => {
      arrivals.get(JSON.parse(message.content).n)();
      consuming.ack(message);
    });
  },
  close: () => Promise.all(connections.map((connection) => connection.close())),
  events: (span) =>
    drive(span, (done) => {
      const n = sent++;
      const handled = new Promise((resolve) => arrivals.set(n, resolve)).then(() => arrivals.delete(n));
      const content = Buffer.from(JSON.stringify({ n, body }));
      publishing.publish(name, 'bench.event', content, { persistent: true }, (error) =>
        error ? done(error) : handled.then(() => done()),
      );
    }),
});
