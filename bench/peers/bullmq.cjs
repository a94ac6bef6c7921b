// BullMQ, for the figures of graphs and of single jobs: one file, two roles, each a process of its own.
const { FlowProducer, Queue, QueueEvents, Worker } = require('bullmq');
const { actor } = require('../actor.cjs');
const { noting, submitting } = require('../marks.cjs');
const { drive, now, payload } = require('../measure.cjs');
const { shapes } = require('../shapes.cjs');

const QUEUE = 'bench';
const JOBS = 'bench-jobs';
const MARKS = 'bench-marks';
const body = payload(1024);
/** The unfinished jobs by id, with their completion callbacks. */
const waiting = new Map();
let closers = [];
let flows;
let events;
let jobs;
let marked;
/** The worker of marked jobs, and how to start it. */
let marker;
let startMarker;
const marks = noting();
const REMOVED = { removeOnComplete: true, removeOnFail: true };
/** The options of marked jobs. */
let retention;
/** Jobs that this process submitted, and ran. */
let asked = 0;
let ran = 0;

function connectionOf(redisUrl) {
  const { hostname, port, password } = new URL(redisUrl);
  return { host: hostname, port: Number(port), password, maxRetriesPerRequest: null };
}

/** The same keys and edges as a tree. In BullMQ, a parent waits for its children. */
function treeOf(tasks) {
  const byKey = new Map(tasks.map((task) => [task.key, task]));
  // Iterative, since recursing into `after` would go as deep as a chain is long.
  const made = new Map();
  for (const task of tasks) {
    const children = task.after.map((key) => made.get(key));
    made.set(task.key, { name: task.key, queueName: QUEUE, data: {}, ...(children.length > 0 && { children }) });
  }
  return made.get([...byKey.keys()].at(-1));
}

actor({
  async open({ redisUrl, role, concurrency, keepsFinished = false }) {
    retention = keepsFinished ? {} : REMOVED;
    const connection = connectionOf(redisUrl);
    if (role === 'agent') {
      const agent = new Worker(QUEUE, async () => null, { connection, concurrency });
      const run = async ({ data }) => {
        ran += 1;
        return data;
      };
      const echo = new Worker(JOBS, run, { connection, concurrency });
      await Promise.all([agent.waitUntilReady(), echo.waitUntilReady()]);
      closers = [agent, echo];
      startMarker = () => new Worker(MARKS, async ({ data }) => marks.note(data), { connection, concurrency });
      return;
    }
    jobs = new Queue(JOBS, { connection });
    marked = new Queue(MARKS, { connection });
    const ends = new QueueEvents(JOBS, { connection });
    ends.on('completed', ({ jobId, returnvalue }) => {
      waiting.get(jobId)?.(returnvalue.items.length === body.items.length ? undefined : new Error('not an echo'));
      waiting.delete(jobId);
    });
    await ends.waitUntilReady();
    flows = new FlowProducer({ connection });
    events = new QueueEvents(QUEUE, { connection });
    await events.waitUntilReady();
    closers = [flows, events, jobs, ends, marked];
  },
  jobs: (span) =>
    drive(span, (done) => {
      // BullMQ reserves purely numeric ids.
      const jobId = `j${asked++}`;
      waiting.set(jobId, done);
      jobs.add('echo', body, { jobId, ...REMOVED }).catch(done);
    }),
  asked: () => asked,
  ran: () => ran,
  ...marks.commands,
  ...submitting((input, delay) =>
    marked.add('mark', input, { ...retention, ...(delay === undefined ? {} : { delay }) }),
  ),
  async join() {
    marker = startMarker();
    await marker.waitUntilReady();
  },
  async leave() {
    await marker?.close();
    marker = undefined;
  },
  async run(shape, ...size) {
    const tasks = shapes[shape](...size);
    const tree = treeOf(tasks);
    const began = now();
    const { job: root } = await flows.add(tree);
    await root.waitUntilFinished(events);
    return { ms: now() - began, tasks: tasks.length };
  },
  async close() {
    await marker?.close();
    for (const closer of closers) await closer.close();
  },
});
