// Publishes events to a durable subscription of the same process. An event counts when it is confirmed and handled.
const { actor } = require('../actor.cjs');
const { drive, payload } = require('../measure.cjs');
const { connect } = require('../../dist/index.js');

const body = payload(1024);
const arrivals = new Map();
let client;
let sent = 0;

actor({
  async open(settings) {
    client = await connect({ settings });
    await client.subscribe('bench.event', ({ data }) => arrivals.get(data.n)(), { durable: 'bench' });
  },
  close: () => client.close(),
  events: (span) =>
    drive(span, (done) => {
      const n = sent++;
      const handled = new Promise((resolve) => arrivals.set(n, resolve)).then(() => arrivals.delete(n));
      Promise.all([client.publish('bench.event', { n, body }), handled]).then(() => done(), done);
    }),
});
