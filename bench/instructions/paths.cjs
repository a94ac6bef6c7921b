// The calls to the stores that clients, managers and agents make for one task on each path. A path is a list of named
// stages. Each stage takes the task's id and the result of the previous stage.
const holder = 'ann-aaaaaa';
const traceparent = '00-0dfeb43aeaa62baa46f36143d63e5ef4-aaf64a74a6e1afb4-01';
const DIGEST = 'JdiOfXX4uuvPx-f1wHC6qT';
const WATERMARK = 90;
const KIB = JSON.stringify('x'.repeat(1022));

const newTask = (id, more) => ({
  id,
  capability: 'job',
  priority: 2,
  body: `{"id":"${id}","parameters":${KIB}}`,
  maxAttempts: 3,
  dependencies: [],
  ...more,
});
const contextOf = (id, more) => ({ owner: 'client-a', traceparent, root: id, hops: 0, watermark: WATERMARK, ...more });

const settle = async ({ tasks }, id, { token }) => {
  const verdict = { do: 'complete', output: KIB };
  const { outcome } = await tasks.settle({ id, token, holder, verdict, assigns: true });
  if (outcome !== 'settled') throw new Error(`Task ${id} was not settled: ${outcome}.`);
};

/** A manager stores the message of another program, and an agent receives it from its queue. */
const published = {
  store({ tasks }, id) {
    const task = newTask(id, { hasMessage: true, publishedIn: 2, fingerprint: DIGEST });
    return tasks.submit(task, contextOf(id, { owner: '', isRestored: true }), 'adopted', false);
  },
  claim: ({ tasks }, id) =>
    tasks.claim({ id, holder, redelivered: false, copy: 0, priority: 2, fingerprint: DIGEST, queue: 'job.p2' }),
  settle,
};

/** An agent receives such a message first, and stores and starts its task in one call. */
const taken = {
  async store({ tasks }, id) {
    const context = contextOf(id, { owner: '', isRestored: true, mergeDigest: 'adopted', claimer: holder });
    const { ready } = await tasks.submit(newTask(id, { fingerprint: DIGEST }), context, 'adopted', false);
    return ready.assigned.grant;
  },
  settle,
};

/** A client submits a task. Redis assigns it if the agent has a free slot, and otherwise the agent asks for it. */
const submitted = (requires) => ({
  store: ({ tasks }, id) => tasks.submit(newTask(id, { requires }), contextOf(id), '', true),
  async claim({ tasks }, id, { ready }) {
    if (ready.assigned !== undefined) return ready.assigned.grant;
    if (!ready.isListed) return tasks.claim({ id, holder, redelivered: false });
    const { task } = await tasks.pick({ holder, agent: 'ann', capabilities: ['job'], kind: 'new', priority: 2 });
    return task.assigned.grant;
  },
  settle,
});

/** `flow.task()` in a workflow that is running: see `startWorkflow`. */
const step = {
  async record({ tasks, workflows, workflow }, id) {
    const entry = JSON.stringify({ kind: 'wait', step: id, for: 'task', target: id });
    await Promise.all([
      workflows.write(workflow.id, { token: workflow.token, entries: [entry], set: { doing: { step: 1 } } }),
      tasks.taskTimes([id], { id: workflow.id, instance: holder }),
    ]);
  },
  async store({ tasks, workflow }, id) {
    const task = newTask(id, { lineage: { parent: workflow.id, step: id } });
    const context = { owner: holder, root: workflow.id, hops: 1, watermark: '', maxDescendants: 100_000 };
    const { ready } = await tasks.submit(task, contextOf(id, { ...context, mergeDigest: DIGEST }), DIGEST, true);
    return ready.assigned.grant;
  },
  settle,
  async resume({ tasks, workflows, workflow }, id) {
    await tasks.observe({ id: workflow.id, token: workflow.token, tasks: [id], keys: ['#circles'] });
    const entry = `{"kind":"task","name":"${id}","task":"${id}","output":${KIB}}`;
    await workflows.write(workflow.id, { token: workflow.token, entries: [entry], set: { doing: { step: 1 } } });
  },
};

async function startWorkflow(stores, id) {
  const { store, claim } = submitted();
  const { token } = await claim(stores, id, await store(stores, id));
  await stores.workflows.write(id, { token, creates: { type: 'flow', hasTask: true, ifExists: 'write' } });
  return { id, token };
}

/** `isFull`: the agent has no free slot. */
const PATHS = {
  published: { stages: published },
  'published-taken': { stages: taken },
  assigned: { stages: submitted() },
  step: { stages: step, startWorkflow },
  'assigned-tagged': { stages: submitted('gpu') },
  queued: { stages: submitted(), isFull: true },
  'queued-tagged': { stages: submitted('gpu'), isFull: true },
};

module.exports = { holder, PATHS };
