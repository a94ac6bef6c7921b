// What workflows and waiting handlers do with the features of Python: types, exceptions, threads and cancellation.
import { join } from 'node:path';
import type { Client } from '../../../src/client/client.js';
import { connect } from '../../../src/client/connect.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { killPythons, type PythonProcess, ROOT, runPython, startAgent } from '../support.js';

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

it('runs the example of the guide', async () => {
  expect(await runPython([join(ROOT, 'examples/python/workflows.py')], { api: http.api.url })).toBe(
    'booked server-7\nunit passed, browser passed; #42 runs on server-7\n',
  );
});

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

it('a synchronous handler is suspended, which `except Exception` does not catch', async () => {
  expect(await client.result(await client.submit('blocking'), LIMIT)).toEqual([1, true, true]);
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

it.each([
  ['nested', 'cannot begin inside another step'],
  ['result', 'cannot be stored as JSON'],
  ['twice', "Two steps are named 'one'"],
  ['once', 'use flow.step()'],
  ['name', 'capability'],
])('refuses misuse without a retry: %s', async (how, message) => {
  expect(await client.outcome(await client.submit('misuse', { how }), LIMIT)).toMatchObject({
    status: 'dead',
    attempt: 1,
    error: { message: expect.stringContaining(message) },
  });
});

it('running workflows continue on changed code, or on their own version', async () => {
  const [edited, retyped, versioned] = await Promise.all(
    ['edited', 'retyped', 'versioned'].map((name) => client.submit(name)),
  );
  for (const flow of [edited!, retyped!, versioned!]) await suspended(flow);
  await python.stop();
  expect(python.output).not.toMatch(/never retrieved|never awaited|was destroyed/);
  python = await startAgent('flows.py', { api: http.api.url, env: { CHANGED: '1' } });
  for (const flow of [edited!, retyped!, versioned!]) await client.workflows.send(flow, 'go');
  expect(await client.result(edited!, LIMIT)).toEqual(['added new', 'kept old']);
  expect(await client.outcome(retyped!, LIMIT)).toMatchObject({ status: 'dead', error: { code: 'WORKFLOW_CHANGED' } });
  expect(await client.result(versioned!, LIMIT)).toBe('first');
  expect(await client.result(await client.submit('versioned'), LIMIT)).toBe('second');
});
