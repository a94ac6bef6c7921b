// Python handlers with executor="process".
import { spawnSync } from 'node:child_process';
import { eventually } from '../support/eventually.js';
import { type Caller, serving } from '../support/http.js';
import { type World, world } from '../support/world.js';
import { killPythons, type PythonProcess, runPython, startAgent } from './support.js';

let fleet: World;
let http: Caller;
let python: PythonProcess;

beforeAll(async () => {
  fleet = await world({ settings: { MUSTER_DRAIN_MS: 0 } });
  await fleet.manager();
  http = await serving(await fleet.connect('api'));
  python = await startAgent('isolated.py', { api: http.api.url });
});
afterAll(async () => {
  await killPythons();
  await http.stop();
  await fleet.close();
});

const outcome = async (capability: string, input: object = {}) =>
  fleet.client.outcome(await fleet.client.submit(capability, input));
const child = async () =>
  (await fleet.client.result(await fleet.client.submit('process'))) as { pid: number; parent: number };

/** Resolves to the task, and a function that waits until its three processes have ended. */
async function hanging() {
  const { id } = await fleet.client.submit('hang');
  const pattern = new RegExp(`hanging ${id} in ([\\d ]+)\\.`);
  const pids = (await eventually(() => pattern.exec(python.output), Boolean))![1]!.replaceAll(' ', ',');
  const living = () => spawnSync('ps', ['-o', 'stat=', '-p', pids], { encoding: 'utf8' }).stdout.match(/^\s*[^Z\s]/gm);
  expect(living()).toHaveLength(3);
  return { id, gone: () => eventually(living, (found) => found === null) };
}

it('reuses a child for tasks and requests, also after an exception', async () => {
  const first = await child();
  // The agent's own parent is this process.
  expect(first.parent).not.toBe(process.pid);
  const refused = { code: 'REFUSED', message: 'No.' };
  expect(await outcome('fail', { how: 'raise' })).toMatchObject({ reason: 'not_retryable', error: refused });
  expect(await fleet.client.ask('isolated', 'fail', { how: 'raise' })).toMatchObject({ error: refused });
  expect(await fleet.client.request('isolated', 'process')).toEqual(first);
  expect(await child()).toEqual(first);
});

it('gives the handler its whole context', async () => {
  const { id } = await fleet.client.submit('use', {}, { budget: { usd: 5 } });
  await fleet.until('task.suspended', { task: id });
  await fleet.client.approve(id);
  const [first, attempt, approved, submitted] = (await fleet.client.result(id)) as [number, number, boolean, string];
  expect([first, attempt, approved]).toEqual([1, 1, true]);
  expect(await fleet.client.task(submitted)).toMatchObject({ parent: id, untrusted: { source: 'web' } });
  expect(fleet.seen('task.progressed', { task: id })[0]).toMatchObject({ note: 'half' });
  expect((await http.ask(`GET /api/v1/tasks/${id}/logs`)).text).toContain('Working');
  expect((await http.ask(`GET /api/v1/tasks/${id}/chunks`)).body.items).toMatchObject([
    { data: 'chunk' },
    { type: 'end' },
  ]);
});

it('frees the slot after a timeout, which the handler can extend', async () => {
  expect(await outcome('slow', { extend: false })).toMatchObject({ status: 'dead', reason: 'timeout' });
  expect(await outcome('slow', { extend: true })).toMatchObject({ status: 'completed' });
});

it('kills the child and its descendants when the task is cancelled', async () => {
  const { id, gone } = await hanging();
  await fleet.client.cancel(id);
  await gone();
  await child();
});

it.each([
  ['SIGKILL', 'for lack of memory'],
  ['SIGTERM', 'killed by SIGTERM'],
  ['exit', 'exited with status 3'],
])('fails only the task whose child ends by %s', async (how, cause) => {
  const error = { code: 'PROCESS_DIED', message: expect.stringContaining(cause) };
  expect(await outcome('fail', { how })).toMatchObject({ status: 'dead', error });
});

it.each([
  ['nested', /cannot import the handler of 'nested', because it is a lambda/],
  ['guarded', /InvalidConfig: A child process could not import the handler of 'hidden'/],
  ['unguarded', /InvalidConfig: .*was started in the child process.*__main__/],
])('refuses to start a script that is %s', async (how, message) => {
  await expect(runPython(['agents/isolated.py', how], { api: http.api.url })).rejects.toThrow(message);
});

it('ends its children and their descendants when the agent is killed', async () => {
  const { gone } = await hanging();
  python.signal('SIGKILL');
  await gone();
});
