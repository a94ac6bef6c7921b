// Fills an installation with every kind of record, in numbers that grow with `size`.
const { setTimeout: pause } = require('node:timers/promises');
const { agent, capability, NonRetryableError, workflow } = require('../../dist/index.js');

const HOUR_MS = 3_600_000;
const BATCH = 100;
const ATTEMPTS = 6;
const LIMIT_MS = 300_000;

async function times(count, make) {
  const made = [];
  for (let from = 0; from < count; from += BATCH)
    made.push(...(await Promise.all(Array.from({ length: Math.min(BATCH, count - from) }, (_, n) => make(from + n)))));
  return made;
}

const OFFERS = [
  capability('echo').handle((input) => input),
  capability('broken').handle(({ n = 0 }) => {
    throw new NonRetryableError(`HTTP ${500 + (n % 3)} for order ${n}`);
  }),
  workflow('flow', async ({ steps = 2, waits = false }, flow) => {
    for (let n = 0; n < steps; n++) await flow.step(`step ${n}`, () => n);
    if (waits) await flow.event('never');
  }),
];

/** Needs a manager. Resolves to the ids that the calls name. */
async function addWork(client, size) {
  const worker = await agent('worker', OFFERS, { concurrency: BATCH }).start(client);
  const ended = async (...args) => {
    const { id } = await client.submit(...args);
    await client.outcome(id);
    return id;
  };
  const run = async (length, taskOf) => {
    const { id } = await client.run({ tasks: Array.from({ length }, (_, n) => ({ key: `k${n}`, ...taskOf(n) })) });
    await client.runOutcome(id);
    return id;
  };
  const done = await times(size, (n) => ended('echo', { n }, n % 4 === 0 ? { tenant: 'large' } : {}));
  const dead = await times(size, (n) => ended('broken', { n }));
  const flows = await times(size / 5, () => ended('flow', {}));
  const ids = {
    task: done.at(-1),
    dead: dead.at(-1),
    otherDead: dead.slice(-4, -1),
    workflow: flows.at(-1),
    run: await run(3, () => ({ capability: 'echo' })),
    largeRun: await run(size, (n) => ({ capability: n === size - 1 ? 'broken' : 'echo' })),
    failedChain: await run(size / 10, (n) =>
      n === 0 ? { capability: 'broken' } : { capability: 'echo', after: [`k${n - 1}`] },
    ),
    longWorkflow: (await client.submit('flow', { steps: size / 5, waits: true })).id,
    queued: await times(size, async (n) => (await client.submit('unoffered', { n })).id),
    approvals: await times(size / 5, async (n) => (await client.submit('echo', { n }, { requiresApproval: true })).id),
    labeled: await ended('broken', {}, { labels: { repo: 'ledger' } }),
    budgeted: await ended('echo', {}, { budget: { usd: 1 } }),
  };
  await times(size / 5, (n) => client.submit('echo', { n }, { delayMs: HOUR_MS }));
  const signal = AbortSignal.timeout(LIMIT_MS);
  const isSettled = async () =>
    (await client.task(ids.longWorkflow)).status === 'suspended' &&
    (await client.instance.ports.letters.count()) >= size + 3;
  while (!(await isSettled())) await pause(100, undefined, { signal });
  await worker.stop();
  return ids;
}

/** `http(method, path, body)` calls the API. */
async function addRecords(http, size) {
  const each = (count, method, pathOf, bodyOf) => times(count, (n) => http(method, `/api/v1${pathOf(n)}`, bodyOf(n)));
  const some = size / 5;
  const task = { capability: 'echo' };
  await each(
    some,
    'PUT',
    (n) => `/limits/key-${n}`,
    () => ({ concurrency: 5 }),
  );
  await each(
    some,
    'PUT',
    (n) => `/caps/tenant:t-${n}`,
    () => ({ max: 1000 }),
  );
  await each(
    some,
    'POST',
    () => '/schedules',
    (n) => ({ name: `s-${n}`, every_ms: 24 * HOUR_MS, task }),
  );
  await each(
    some,
    'POST',
    () => '/tenants',
    (n) => ({ name: `t-${n}`, budget: { usd: 5 } }),
  );
  await each(
    some,
    'PUT',
    (n) => `/collaboration/sessions/s-${n}`,
    () => ({ topic: 'an outage' }),
  );
  // Concurrently, because each waits some seconds for a manager.
  const trigger = (n) => ({ name: `t-${n}`, when: { topic: `orders.${n}` }, task });
  await Promise.all(Array.from({ length: size / 10 }, (_, n) => http('PUT', `/api/v1/triggers/t-${n}`, trigger(n))));
  await addAgents(http, 'a', 2);
  // An agent receives them in pages of 100.
  const votes = await each(
    size / 2,
    'POST',
    () => '/collaboration/votes',
    () => VOTE,
  );
  const threads = await each(
    some,
    'POST',
    () => '/collaboration/threads',
    () => THREAD,
  );
  return { vote: votes[0].id, thread: threads[0].id, ...(await addSingles(http, threads[0].id)) };
}

/** The records that only one call needs, and the running attempts of the agent 'busy'. */
async function addSingles(http, thread) {
  const post = (path, body) => http('POST', `/api/v1${path}`, body);
  const session = '/collaboration/sessions/s-0';
  await post(`${session}/findings`, { category: 'hypothesis', content: 'An index is missing.', confidence: 0.5 });
  for (const target of ['first', 'second']) await post(`${session}/actions`, { type: 'modify', target });
  const message = await post('/collaboration/messages', { thread, text: 'Hello' });
  await http('POST', '/register', {
    ...cardOf('busy', 'held'),
    capacity: ATTEMPTS,
    release: 'r1',
    request_delivery: 'claim',
  });
  for (let n = 0; n < ATTEMPTS; n++) await post('/tasks', { capability: 'held', budget: { usd: 1 } });
  const attempts = [];
  const signal = AbortSignal.timeout(LIMIT_MS);
  while (attempts.length < ATTEMPTS) {
    const holding = attempts.map(({ id }) => id);
    const { tasks } = await http('POST', '/agents/busy/claim', { max: ATTEMPTS, holding, wait_seconds: 0 });
    if (tasks.length === 0) await pause(100, undefined, { signal });
    attempts.push(...tasks);
  }
  const [{ id, token }] = attempts;
  for (const lock of ['env:held', 'env:spare']) await http('POST', `/agents/busy/tasks/${id}/lock`, { token, lock });
  for (const name of ['first', 'second'])
    await http('PUT', `/agents/busy/subscriptions/${name}`, { pattern: 'news.*', shared: true });
  await http('PUT', `/agents/busy/tasks/${id}/artifacts/report?token=${token}`, Buffer.from('A report'));
  return { attempts, message: message.id };
}

const addAgents = (http, name, count) => times(count, (n) => http('POST', '/register', cardOf(`${name}-${n}`)));

const VOTE = { question: 'Deploy?', voters: ['a-0', 'a-1'], timeout_ms: HOUR_MS };
const THREAD = { subject: 'The outage', with: ['a-0'] };
const cardOf = (id, name = 'remote') => ({
  agent_id: id,
  agent_name: id,
  capabilities: [{ name, description: 'Remote work', parameters: {} }],
});

module.exports = { addAgents, addRecords, addWork, cardOf, THREAD, VOTE };
