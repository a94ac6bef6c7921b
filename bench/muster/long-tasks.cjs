// Muster's side of the figures slots-busy-*: submits a backlog of long tasks, or works on one.
const { actor } = require('../actor.cjs');
const { durationOf, occupying } = require('../long-tasks.cjs');
const { inWindow } = require('../measure.cjs');
const { agent, capability, connect } = require('../../dist/index.js');

const work = occupying();
let client;
let running;

async function join(id, names, concurrency) {
  const offers = names.map((name) => capability(name).handle(work.handle));
  running = await agent(id, offers, { concurrency }).start(client);
}

actor({
  async open({ settings }) {
    client = await connect({ settings });
  },
  /** An agent joins and leaves first, so that the queues exist. */
  async fill(names, count, durations) {
    await join('declarer', names, 1);
    await running.stop();
    running = undefined;
    let index = 0;
    await inWindow(count, 200, () => client.submit(names[0], { ms: durationOf(index++, durations) }));
    await client.instance.dispatcher.flushed();
  },
  async join(...args) {
    work.begin();
    await join(...args);
  },
  async leave(from, until) {
    const stopped = running.stop();
    running = undefined;
    const busyMs = work.end(from, until);
    await stopped;
    return busyMs;
  },
  async close() {
    await running?.stop();
    await client.close();
  },
});
