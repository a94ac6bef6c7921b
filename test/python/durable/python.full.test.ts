// What workflows and waiting handlers do with the features of Python: types, exceptions, threads and cancellation.
import type { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import { chunksOf, entriesOf, outline } from '../../core/data/output/reading.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { HttpAgent } from '../../support/http-agent.js';
import { killPythons, type PythonProcess, startAgent } from '../support.js';

jest.setTimeout(60_000);

let client: Client;
let http: Caller;
let python: PythonProcess;
beforeAll(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  http = await serving(client);
  python = await startAgent('flows.py', { api: http.api.url });
});
afterAll(async () => {
  await killPythons();
  await http.stop();
  await client.close();
});

const LIMIT = { timeoutMs: 30_000 };
const suspended = ({ id }: { id: string }) =>
  eventually(
    () => client.task(id),
    (task) => task?.status === 'suspended',
  );

it('a replay gets typed results and exceptions, and does not log again', async () => {
  const flow = await client.submit('typed');
  await eventually(
    () => client.task(flow.id),
    (task) => task?.status === 'suspended' && String(task.waiting_for).includes('when'),
  );
  await expect(client.approve(flow, { data: { due: 5 } })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  await client.approve(flow, { data: { due: '2030-07-01' }, note: 'fine' });
  expect(await client.result(flow, LIMIT)).toEqual([2030, 'visa was declined', 5, 'task', 'TaskTimeout', 7, 'fine']);
  const { body } = await http.ask(`GET /api/v1/tasks/${flow.id}/logs`);
  expect(body.items).toMatchObject([{ message: 'before the approval' }, { message: 'after the approval' }]);
});

it('a synchronous handler waits in its first attempt, and `except Exception` catches nothing', async () => {
  expect(await client.result(await client.submit('blocking'), LIMIT)).toEqual([1, false, true]);
});

it('a cancelled wait neither keeps its lock nor loses a message', async () => {
  const flow = await client.locks.acquire('env:other', () =>
    client.locks.acquire('env:gate', async () => {
      const submitted = await client.submit('impatient');
      await suspended(submitted);
      return submitted;
    }),
  );
  await eventually(
    () => client.locks.get('env:gate'),
    (lock) => lock === undefined,
  );
  await client.workflows.post(flow, 'said', 'hello');
  expect(await client.result(flow, LIMIT)).toBe('hello');
  expect(python.output).not.toContain('entered the section');
});

it('a failure that the code has not looked at is repeated', async () => {
  expect(await client.result(await client.submit('late', {}, { retry: { base_ms: 10 } }), LIMIT)).toBe(true);
});

it('a cancelled section keeps its lock until its running step has ended', async () => {
  expect(await client.result(await client.submit('interrupted'), LIMIT)).toEqual(['first', 'second']);
});

it('a failure that cancels a section is repeated', async () => {
  expect(await client.result(await client.submit('grouped', {}, { retry: { base_ms: 10 } }), LIMIT)).toBe(true);
});

it('a group of exceptions fails like its member', async () => {
  expect(await client.outcome(await client.submit('doomed', {}, { retry: { base_ms: 10 } }), LIMIT)).toMatchObject({
    attempt: 1,
    error: { code: 'STEP_FAILED' },
  });
});

it('waits for a vote', async () => {
  expect(await client.result(await client.submit('poll'), LIMIT)).toBe('expired');
});

describe('chunks outside steps', () => {
  it('are read once and in order, and a restore discards those of the dropped code', async () => {
    const [flow, restored] = [await client.submit('narrate'), await client.submit('narrate')];
    const entries = entriesOf(client, flow.id);
    for (const each of [flow, restored]) await suspended(each);
    for (const each of [flow, restored]) await client.workflows.send(each, 'go', true);
    for (const each of [flow, restored])
      await eventually(
        () => client.task(each.id),
        (task) => task?.status === 'suspended' && String(task.waiting_for).includes('last'),
      );
    await client.workflows.restoreCheckpoint(restored.id, 'b');
    await client.workflows.send(restored, 'go', false);
    for (const each of [flow, restored]) await client.workflows.send(each, 'last');
    expect(outline(await entries)).toEqual([...'abcdef', 'END']);
    expect(chunksOf(await entriesOf(client, restored.id))).toEqual([...'abcf']);
  });

  it('of a handler outlast a suspension and a handoff', async () => {
    expect(outline(await entriesOf(client, (await client.submit('retell')).id))).toEqual([...'abcd', 'END']);
  });
});

it.each([
  ['nested', 'cannot begin inside another step'],
  ['result', 'cannot be stored as JSON'],
  ['once', 'use flow.step()'],
  ['name', 'capability'],
])('refuses misuse without a retry: %s', async (how, message) => {
  expect(await client.outcome(await client.submit('misuse', { how }), LIMIT)).toMatchObject({
    status: 'dead',
    attempt: 1,
    error: { message: expect.stringContaining(message) },
  });
});

it('a new workflow starts on the first version that accepts its input', async () => {
  expect(await client.result(await client.submit('ship-to', { sku: 'a' }), LIMIT)).toBe('a anywhere');
  expect(await client.result(await client.submit('ship-to', { sku: 'a', country: 'NO' }), LIMIT)).toBe('a to NO');
});

it('running workflows continue on changed code, or on their own version', async () => {
  const [edited, retyped, versioned, extended] = await Promise.all(
    ['edited', 'retyped', 'versioned', 'extended'].map((name) => client.submit(name)),
  );
  for (const flow of [edited!, retyped!, versioned!, extended!]) await suspended(flow);
  await python.stop();
  expect(python.output).not.toMatch(/never retrieved|never awaited|was destroyed/);
  python = await startAgent('flows.py', { api: http.api.url, env: { CHANGED: '1' } });
  for (const flow of [edited!, retyped!, versioned!]) await client.workflows.send(flow, 'go');
  expect(await client.result(edited!, LIMIT)).toEqual(['added new', 'kept old']);
  expect(await client.outcome(retyped!, LIMIT)).toMatchObject({ status: 'dead', error: { code: 'WORKFLOW_CHANGED' } });
  expect(await client.result(versioned!, LIMIT)).toBe('first');
  expect(await client.result(await client.submit('versioned'), LIMIT)).toBe('second');
  await client.cancel(extended!);
  await python.printed('released room');
});

it('a stopping agent finishes its running step, and leaves the next to another agent', async () => {
  const other = new HttpAgent(http.api.url, 'other');
  await other.register([], { capabilities: [{ name: 'mailing', tags: ['workflow'] }] });
  const flow = await client.submit('mailing');
  expect(await python.exited).toBe(0);
  expect(await client.workflows.steps(flow)).toMatchObject([{ name: 'send 0', output: 1 }]);
  expect(await other.one()).toMatchObject({ id: flow.id });
});
