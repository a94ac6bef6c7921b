// An agent whose tasks emit at a fixed rate, or a client that reads them. A chunk holds the time at which it was due,
// so an agent that falls behind shows as latency.
const { actor } = require('../actor.cjs');
const { now, percentile } = require('../measure.cjs');
const { agent, capability, connect } = require('../../dist/index.js');

/** The streams continue for this long after the measurement, so that it does not include 1,000 tasks ending at once. */
const TAIL_MS = 500;

let client;
let running;

const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

const speak = capability('bench-speak').handle(async ({ everyMs, until }, { emit }) => {
  let count = 0;
  for (let due = Math.floor(now()); due < until; due += everyMs) {
    const early = due - now();
    if (early > 0) await pause(Math.ceil(early));
    await emit({ n: count++, due, text: ' token' });
  }
  return count;
});

actor({
  async open(settings, concurrency) {
    client = await connect({ settings });
    if (concurrency > 0) running = await agent('speaker', speak, { concurrency }).start(client);
  },
  async read(streams, rate, { warmMs, ms }) {
    const from = now() + warmMs;
    const latencies = [];
    let chunks = 0;
    const one = async () => {
      const task = await client.submit(speak, { everyMs: 1000 / rate, until: from + ms + TAIL_MS });
      let count = 0;
      for await (const { type, data } of client.stream(task)) {
        if (type !== 'chunk') continue;
        if (data.n !== count++) throw new Error(`Chunk ${data.n} of ${task} came in place of ${count - 1}.`);
        if (data.due >= from && data.due < from + ms) latencies.push(now() - data.due);
      }
      if (count !== (await client.result(task))) throw new Error(`The stream of ${task} ended after ${count} chunks.`);
      chunks += count;
    };
    await Promise.all(Array.from({ length: streams }, one));
    const [p50, p99] = [0.5, 0.99].map((share) => percentile(latencies, share));
    return { chunks, rate: (latencies.length * 1000) / ms, p50, p99 };
  },
  async close() {
    await running?.stop();
    await client.close();
  },
});
