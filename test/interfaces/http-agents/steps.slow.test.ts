// The turns of HTTP agents: what repeated, outdated and invalid requests do. test/python/durable covers the steps.
import type { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import { agent, workflow } from '../../../src/index.js';
import { type Caller, serving } from '../../support/http.js';
import { type Held, HttpAgent } from '../../support/http-agent.js';

let client: Client;
let http: Caller;
let ann: HttpAgent;
let held: Held;
beforeEach(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  http = await serving(client);
  ann = new HttpAgent(http.api.url, 'ann');
  const parameters = { type: 'object', required: ['pr'] };
  await ann.register([], { capabilities: [{ name: 'ship', tags: ['workflow'], parameters }] });
  await client.submit('ship', { pr: 1 });
  held = await ann.one();
});
afterEach(async () => {
  await http.stop();
  await client.close();
});

const post = async (verb: string, body: object, agent = 'ann') =>
  (await ann.post(`/agents/${agent}/tasks/${held.id}/${verb}`, { token: held.token, ...body })).body;
const turn = (number: number, more: object = {}) => post('steps', { turn: number, versions: ['1'], ...more });
const book = { kind: 'step', name: 'book' };
const failure = { error: { code: 'FULL', message: 'No server is free' } };

it('runs a step, suspends for an event, and returns the history to the next attempt', async () => {
  expect(await turn(1)).toEqual({ version: '1', completions: [], waiting: [] });
  const [{ ticket }] = (await turn(2, { steps: [book] })).run;
  const completion = { name: 'book', kind: 'step', output: 7 };
  expect((await turn(3, { steps: [{ ...book, ticket, outcome: { output: 7 } }] })).completions).toEqual([completion]);
  const waiting = { steps: [{ kind: 'event', name: 'paid' }], received: { name: 'book', seconds_ago: 0 } };
  expect(await turn(4, { ...waiting, mode: 'suspend' })).toEqual({ ended: 'suspended' });
  expect(await turn(5, waiting)).toMatchObject({ code: 'LEASE_LOST' });
  ann.holding.clear();
  await client.workflows.send(held.id, 'paid', 'visa');
  held = await ann.one();
  expect(await turn(1)).toEqual({ version: '1', completions: [completion], waiting: ['paid'] });
  expect((await turn(2, waiting)).completions).toEqual([{ name: 'paid', kind: 'event', output: 'visa' }]);
});

it('gives the task of a step the priority of its workflow, unless it states its own', async () => {
  await client.submit('ship', { pr: 2 }, { priority: 'P0' });
  held = await ann.one();
  const step = (name: string, priority?: string) => ({ kind: 'task', name, task: { capability: name, priority } });
  await turn(1, { steps: [step('build'), step('tidy', 'P3')], mode: 'suspend' });
  const steps = await client.tasks({ parent: held.id });
  expect(steps.map(({ capability, priority }) => `${capability} ${priority}`).sort()).toEqual(['build P0', 'tidy P3']);
});

it('a stopping agent finishes its running step, and hands the task back instead of starting the next', async () => {
  const [{ ticket }] = (await turn(1, { steps: [book] })).run;
  const stopping = { seconds_ago: 10, grace_seconds: 30 };
  const pay = { kind: 'step', name: 'pay' };
  expect(await turn(2, { stopping, steps: [{ ...book, ticket }, pay] })).toEqual({ idle: false });
  const booked = await turn(3, { stopping, steps: [{ ...book, ticket, outcome: { output: 7 } }, pay] });
  expect(booked).toMatchObject({ run: [], completions: [{ name: 'book' }] });
  expect(await turn(4, { stopping, steps: [pay], mode: 'suspend' })).toEqual({ ended: 'handed_back' });
  ann.holding.clear();
  held = await ann.one();
  expect((await turn(1)).completions).toEqual([{ name: 'book', kind: 'step', output: 7 }]);
});

it('after a handoff, a step with the name of a step of the sender runs, and is replayed under that name', async () => {
  const sender = workflow('quote', async (_, flow) => {
    await flow.step('book', () => 'of the sender');
    await flow.context.handOff('ship', { reason: 'ready' });
  });
  const running = await agent('ben', sender).start(client);
  await ann.post(`/agents/ann/tasks/${held.id}/complete`, { token: held.token, output: null });
  await client.submit('quote', { pr: 2 });
  held = await ann.one();
  await running.stop();
  expect((await turn(1)).completions).toEqual([]);
  const [{ name, ticket }] = (await turn(2, { steps: [book] })).run;
  const completions = [{ name: 'book', kind: 'step', output: 7 }];
  expect(await turn(3, { steps: [{ ...book, name, ticket, outcome: { output: 7 } }] })).toMatchObject({ completions });
  expect(await turn(4)).toMatchObject({ completions });
});

it('a turn that arrives after a later one changes nothing', async () => {
  await turn(2);
  expect(await turn(1, { steps: [{ kind: 'update', name: 'late', state: { a: 1 } }] })).toEqual({ stale: true });
  expect(await client.workflows.steps(held.id)).toEqual([]);
});

it('applies changes to the steps of an earlier turn, and asks for the steps and values that it lacks', async () => {
  const build = { kind: 'task', name: 'build', task: { capability: 'build' }, deferred: true };
  const nap = { kind: 'sleep', name: 'nap', until: 3600 };
  expect(await turn(2, { since: 1 })).toEqual({ forgotten: true });
  const first = await turn(3, { since: 0, steps: [book, nap, build] });
  expect(first).toMatchObject({ run: [{ name: 'book' }], needs: ['build'] });
  const booked = { ...book, ticket: first.run[0].ticket };
  const ending = { since: 0, end: { as: 'returned' }, steps: [{ ...booked, deferred: true }] };
  expect(await turn(4, ending)).toEqual({ needs: ['book'] });
  expect(await client.workflows.getState(held.id)).toMatchObject({ status: 'running' });
  const whole = { kind: 'task', name: 'build', task: { capability: 'build', parameters: 1 } };
  const second = await turn(5, { since: 0, steps: [{ ...booked, outcome: { output: 7 } }, nap, whole] });
  expect(second).toMatchObject({ needs: [], completions: [{ name: 'book', output: 7 }] });
  const last = { since: 5, closed: ['book'], received: { name: 'book', seconds_ago: 0 } };
  expect(await turn(6, last)).toEqual({ idle: false });
  expect(await turn(7, { ...last, mode: 'suspend' })).toEqual({ ended: 'suspended' });
  const [child] = await client.tasks({ parent: held.id });
  expect(await client.task(held.id)).toMatchObject({ waiting_for: [child!.id] });
});

it('stores an outcome although another step of its turn fails the attempt', async () => {
  const paid = { kind: 'event', name: 'paid' };
  const [{ ticket }] = (await turn(1, { steps: [paid, book] })).run;
  const steps = [
    { ...book, ticket, outcome: { output: 7 } },
    { kind: 'sleep', name: 'paid', until: 1 },
  ];
  expect(await turn(2, { steps })).toEqual({ ended: 'failed' });
  expect(await client.workflows.steps(held.id)).toContainEqual(expect.objectContaining({ name: 'book', output: 7 }));
});

it('counts a failure once, however often it is reported', async () => {
  const retried = { ...book, retry: { max_attempts: 2, base_ms: 1 } };
  const [{ ticket, idempotency_key }] = (await turn(1, { steps: [retried] })).run;
  const report = { steps: [{ ...retried, ticket, outcome: failure }], mode: 'wait' };
  await turn(2, report);
  const { run } = await turn(3, report);
  expect(run).toMatchObject([{ idempotency_key }]);
  const last = await turn(4, { steps: [{ ...retried, ticket: run[0].ticket, outcome: failure }] });
  expect(last.completions).toMatchObject([{ error: { code: 'FULL', retryable: true } }]);
});

it('a repeated report of a thrown error leaves it retryable', async () => {
  const [{ ticket }] = (await turn(1, { steps: [book] })).run;
  await turn(2, { steps: [{ ...book, ticket, outcome: failure }] });
  const end = { as: 'threw', failure, failed: ['book'], causes: ['book'] };
  for (const number of [3, 4]) expect((await turn(number, { end })).error).toMatchObject({ retryable: true });
});

it('compensates with retries of `undo`, although that task does not match the schema of the workflow', async () => {
  const workflow = held.id;
  const undoable = { ...book, undo: true };
  const [{ ticket }] = (await turn(1, { steps: [undoable] })).run;
  await turn(2, { steps: [{ ...undoable, ticket, outcome: { output: 7 } }] });
  await ann.say('fail', held, { ...failure, retryable: false });
  held = await ann.one();
  const undo = (more: object) => post('undo', { workflow, versions: ['1'], ...more });
  expect((await undo({})).replay).toMatchObject({ input: { pr: 1 }, completions: [{ name: 'book' }] });
  const report = (...outcomes: object[]) =>
    undo({
      steps: [{ name: 'book' }],
      outcomes: outcomes.map((outcome) => ({ action: 'undo', name: 'book', outcome })),
    });
  expect((await report()).call).toMatchObject({ action: 'undo', name: 'book', output: 7, after_seconds: 0 });
  expect((await report(failure)).call.after_seconds).toBeGreaterThan(0);
  for (let sent = 0; sent < 2; sent++) expect(await report(failure, { output: null })).toEqual({ undone: ['book'] });
});

it('defers a compensation whose undo meets an outage', async () => {
  const workflow = held.id;
  const undoable = { ...book, undo: true };
  const [{ ticket }] = (await turn(1, { steps: [undoable] })).run;
  await turn(2, { steps: [{ ...undoable, ticket, outcome: { output: 7 } }] });
  await ann.say('fail', held, { ...failure, retryable: false });
  held = await ann.one();
  const outcome = { error: { code: 'ConnectError', message: 'refused' }, classes: ['CONNECT_ERROR', 'OUTAGE'] };
  const outcomes = Array(3).fill({ action: 'undo', name: 'book', outcome });
  await post('undo', { workflow, versions: ['1'], steps: [{ name: 'book' }], outcomes });
  expect(await client.task(held.id)).toMatchObject({ failed_attempts: 0, error: { code: 'OUTAGE_WAIT' } });
});

it('after a cancellation, records a running step only for the process and the attempt that began it', async () => {
  const { agent: instance } = (await client.task(held.id))!;
  const undoable = { ...book, undo: true };
  const [{ ticket }] = (await turn(1, { reports_interrupted: true, steps: [undoable] })).run;
  await client.cancel(held.id);
  const steps = [{ ...undoable, ticket, outcome: { output: 7 } }];
  const late = { turn: 2, instance, steps, end: { as: 'interrupted' } };
  expect(await post('steps', late, 'bob')).toMatchObject({ code: 'LEASE_LOST' });
  for (const other of [{ token: held.token - 1 }, { instance: `${instance!.slice(0, -6)}zzzzzz` }])
    expect(await post('steps', { ...late, ...other })).toEqual({});
  expect(await client.workflows.steps(held.id)).toEqual([]);
  for (const turn of [3, 4]) expect(await post('steps', { ...late, turn })).toEqual({});
  expect(await client.workflows.steps(held.id)).toMatchObject([{ name: 'book', output: 7 }]);
});

it('keeps the first result of an effect', async () => {
  expect(await post('once', { key: 'mail' })).toEqual({ idempotency_key: `${held.id}/mail` });
  for (const output of [null, 'second', undefined])
    expect(await post('once', { key: 'mail', output })).toEqual({ output: null });
  expect(await post('once', { key: '#approval:ship', output: true })).toMatchObject({ code: 'INVALID_INPUT' });
});

it("refuses another agent, and fails the attempt for a step that only a workflow's history can have", async () => {
  expect(await post('steps', { turn: 1 }, 'bob')).toMatchObject({ code: 'LEASE_LOST' });
  expect(await post('steps', { turn: 1, steps: [{ ...book, undo: true }] })).toEqual({ ended: 'failed' });
  expect(await client.task(held.id)).toMatchObject({ status: 'dead', error: { code: 'INVALID_INPUT' } });
});
