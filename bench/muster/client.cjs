// The measured client. It uses only the public SDK, except to create the 10,000 registry entries.
const { actor } = require('../actor.cjs');
const { drive, inWindow, median, now, payload, percentile } = require('../measure.cjs');
const { connect } = require('../../dist/index.js');
const { submitting } = require('../marks.cjs');
const { shapes } = require('../shapes.cjs');

const body = payload(1024);
let client;
/** Tasks and requests that were sent to be echoed. */
let asked = 0;

async function suspended(id) {
  for (let task = await client.task(id); task.status !== 'suspended'; task = await client.task(id)) {
    if (task.finished_at !== undefined) throw new Error(`workflow ${id} is ${task.status}: ${task.error?.message}`);
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
}

actor({
  async open(settings) {
    client = await connect({ settings });
  },
  close: () => client.close(),

  tasks: (span, capability = 'bench-echo', options = {}) =>
    drive(span, (done) => {
      asked += 1;
      client
        .submit(capability, body, options)
        .then((task) => client.result(task))
        .then((output) => done(output.items.length === body.items.length ? undefined : new Error('not an echo')), done);
    }),

  asked: () => asked,

  /** The number of partitions over which it spreads new tasks. */
  partitions: () => client.instance.ports.partitions?.used ?? 1,

  ...submitting((input, delayMs) => {
    const options = delayMs === undefined ? {} : { notBefore: new Date(Date.now() + delayMs) };
    return client.submit('bench-mark', input, options);
  }),

  /** Submits tasks that wait. */
  submits: (span) =>
    drive(span, (done) => {
      client.submit('bench-count', body).then(() => done(), done);
    }),

  requests: (span, target) =>
    drive(span, (done) => {
      asked += 1;
      client
        .request(target, 'bench-echo', body)
        .then((output) => done(output.items.length === body.items.length ? undefined : new Error('not an echo')), done);
    }),

  /** Milliseconds from submitting a workflow to receiving its result. */
  async workflow(name, input) {
    const began = now();
    await client.result(await client.submit(name, input));
    return now() - began;
  },

  /** Submits one run of a shape, and waits for its last task. Returns the time in ms and the number of tasks. */
  async run(shape, ...size) {
    const tasks = shapes[shape](...size).map(({ key, after }) => ({ capability: 'bench-nothing', key, after }));
    const began = now();
    const { id } = await client.run({ tasks });
    const accepted = now() - began;
    const { status } = await client.runOutcome(id);
    if (status !== 'completed') throw new Error(`the run ended as ${status}`);
    return { ms: now() - began, accepted, tasks: tasks.length };
  },

  /** Runs concurrent workflows, each a chain of tasks. Returns the time from submission to all results, in ms. */
  async workflows(count, steps) {
    const began = now();
    const run = async () => client.result(await client.submit('bench-steps', { steps }));
    await Promise.all(Array.from({ length: count }, run));
    return now() - began;
  },

  trivial: (count, window, steps) =>
    inWindow(count, window, async () => {
      const sum = await client.result(await client.submit('bench-trivial', { steps }));
      if (sum !== steps) throw new Error(`the result is ${sum}`);
    }),

  /** With a timeout, a workflow that waits is suspended immediately instead of after a second. */
  async startChat() {
    const { id } = await client.submit('bench-chat', {}, { timeoutMs: 60_000 });
    await suspended(id);
    return id;
  },

  /** Posts messages of 1 KiB, each after the workflow was suspended. */
  async chat(id, turns) {
    for (let i = 0; i < turns; i++) {
      await client.workflows.post(id, 'chat', body);
      await suspended(id);
    }
  },

  /** Stores the given number of workflows. */
  async keep(count) {
    let i = 0;
    await inWindow(count, 200, () => client.workflows.createWorkflow('kept', { id: `w${i++}`, state: { n: i } }));
  },

  /** Reads the states of some of them, and returns the p99 latency in ms. */
  async states(count) {
    const times = [];
    for (let i = 0; i < count; i++) {
      const began = now();
      await client.workflows.getState(`w${i * 97}`);
      times.push(now() - began);
    }
    return percentile(times, 0.99);
  },

  /** Submits one task every `everyMs` to an idle bus. The agent records the latencies. */
  async stamps(count, everyMs) {
    for (let i = 0; i < count; i++) {
      await client.result(await client.submit('bench-stamp', { sentAt: now() }));
      await new Promise((resolve) => setTimeout(resolve, everyMs));
    }
  },

  /** Submits one task and does not wait for it. */
  async leave(name) {
    await client.submit(name, {});
  },

  /** Submits tasks that wait; tasks accepted per second. */
  async fill(count, window) {
    const began = now();
    await inWindow(count, window, () => client.submit('bench-count', body));
    const rate = (count * 1000) / (now() - began);
    await client.instance.dispatcher.flushed();
    return rate;
  },
  payloadBytes: () => JSON.stringify(body).length,

  /** The median time in ms to compute what `muster status` shows. */
  async status(times) {
    const { storeReader } = require('../../dist/app/stores.js');
    const { FleetReader } = require('../../dist/modules/views/overview/read.js');
    const [reader, durations] = [new FleetReader(), []];
    while (durations.length < times) {
      const began = now();
      await reader.read(storeReader(client.instance));
      durations.push(now() - began);
    }
    return median(durations);
  },

  /** Registers `count` agents directly in the registry's store, and then looks agents up as any client does. */
  async lookups(count, times) {
    const { agents } = client.instance.ports;
    const card = (i) => ({
      agent_id: `agent-${i}`,
      agent_name: `Agent ${i}`,
      capabilities: ['build', `skill-${i % 200}`].map((name) => ({ name, description: '', parameters: {}, tags: [] })),
      capacity: 4,
      tags: [`zone-${i % 10}`],
      metadata: {},
    });
    let i = 0;
    await inWindow(count, 200, () => agents.join(card(i), `agent-${i++}-x`, 'full', 600_000));
    await client.agents({ capabilities: ['build'] });
    const timed = async (name) => {
      const began = now();
      const found = await client.agents({ capabilities: [name] });
      if (found.length === 0) throw new Error(`nobody offers ${name}`);
      return now() - began;
    };
    const [few, all] = [[], []];
    for (let turn = 0; turn < times; turn++) {
      few.push(await timed(`skill-${turn % 200}`));
      if (turn % 5 === 0) all.push(await timed('build'));
    }
    return { p99: percentile(few, 0.99), p50: median(few), all_p99: percentile(all, 0.99) };
  },
});
