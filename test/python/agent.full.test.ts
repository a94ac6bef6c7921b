// A Python agent in its own process: failures, cancellation, draining, and outages.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { listExposed } from '../../src/modules/tenancy/exposure/exposed.js';
import { eventually } from '../support/eventually.js';
import { type Caller, serving } from '../support/http.js';
import { type World, world } from '../support/world.js';
import { killPythons, type PythonProcess, startAgent } from './support.js';

const HEARTBEAT_MS = 1500;
const folder = mkdtempSync(join(tmpdir(), 'muster-python-'));
let fleet: World;
let http: Caller;
let python: PythonProcess;

const start = (env: Record<string, string> = {}) => startAgent('lifecycle.py', { api: http.api.url, env });
const outcome = async (capability: string, input: object = {}) =>
  fleet.client.outcome((await fleet.client.submit(capability, input)).id);

/** Submits a task that runs until `finish` is called, and waits for its handler to start. */
async function held(capability = 'hold') {
  const until = join(mkdtempSync(join(folder, 'task-')), 'done');
  const { id } = await fleet.client.submit(capability, { until });
  await python.printed(`holding ${id}`);
  return { id, finish: () => writeFileSync(until, '') };
}

beforeAll(async () => {
  fleet = await world({ settings: { MUSTER_HEARTBEAT_MS: HEARTBEAT_MS, MUSTER_DRAIN_MS: 0 } });
  await fleet.manager();
  http = await serving(await fleet.connect('api'));
});
afterAll(async () => {
  await killPythons();
  await http.stop();
  await fleet.close();
  rmSync(folder, { recursive: true });
});

describe('a running agent', () => {
  beforeAll(async () => {
    python = await start();
  });
  afterAll(async () => expect(await python.stop()).toBe(0));

  test.each([
    ['plain', { status: 'dead', reason: 'attempts_exhausted', attempt: 2, error: { code: 'ValueError' } }],
    ['exit', { status: 'dead', reason: 'attempts_exhausted', error: { code: 'SystemExit' } }],
    ['unprintable', { status: 'dead', reason: 'attempts_exhausted', error: { message: 'Unprintable' } }],
    ['final', { status: 'dead', reason: 'not_retryable', attempt: 1, error: { message: 'No.' } }],
    ['listed', { status: 'dead', reason: 'not_retryable', attempt: 1 }],
    ['throttled', { status: 'completed', attempt: 3 }],
  ])('maps the exception of a %s failure to a retry decision', async (how, expected) => {
    expect(await outcome('fail', { how })).toMatchObject(expected);
  });

  test('exposes only the capabilities that ask for it', async () => {
    const exposed = await listExposed(fleet.client.instance, 'mcp');
    expect(exposed).toMatchObject([{ name: 'report', result: { type: 'number' } }]);
  });

  test("enforces a capability's timeout", async () => {
    expect(await outcome('slow')).toMatchObject({ status: 'dead', reason: 'timeout' });
  });

  test('a handler can terminate the processes that it has forked', async () => {
    expect(await outcome('fork')).toMatchObject({ status: 'completed' });
  });

  test('stores progress, log lines and spending', async () => {
    const { id } = await fleet.client.submit('report', {}, { budget: { usd: 5 } });
    expect(await fleet.client.result(id)).toBeGreaterThan(1);
    expect(fleet.seen('task.progressed', { task: id })).toMatchObject([{ fraction: 0.5, note: 'half' }]);
    expect((await http.ask(`GET /api/v1/tasks/${id}/logs`)).body.items).toMatchObject([
      { level: 'info', message: 'Read 2 files', fields: { repo: 'muster', ns: ['9223372036854775807'] } },
      { level: 'warn', message: 'Slow' },
    ]);
  });

  test('keeps the last of too many log lines', async () => {
    const { id } = await outcome('flood');
    expect((await http.ask(`GET /api/v1/tasks/${id}/logs?limit=1`)).body.items).toMatchObject([
      { message: 'Line 1500' },
    ]);
  });

  test.each(['hold', 'spin', 'delegate'])('stops the handler %s when its task is cancelled', async (capability) => {
    const { id } = await held(capability);
    await fleet.client.cancel(id);
    await python.printed(`cancelled ${id}`);
  });

  test('runs no more tasks than its concurrency', async () => {
    const running = [await held(), await held(), await held()];
    const waiting = outcome('block', { seconds: 0 });
    await fleet.until('task.dispatched', { capability: 'block' });
    const served = fleet.seen('http.served', { operation: 'beatAgent' }).length;
    await eventually(
      () => fleet.seen('http.served', { operation: 'beatAgent' }).length,
      (count) => count > served + 1,
    );
    expect(fleet.seen('task.started', { capability: 'block' })).toEqual([]);
    for (const task of running) task.finish();
    expect((await waiting).status).toBe('completed');
  });

  test('keeps its lease while a handler blocks the event loop', async () => {
    const leaseSeconds = (3 * HEARTBEAT_MS) / 1000;
    expect(await outcome('block', { seconds: leaseSeconds + 2 })).toMatchObject({ status: 'completed', output: 1 });
    expect(python.output).not.toContain('Registering again');
  });

  test('delivers a result that was computed while the API was down', async () => {
    const { id, finish } = await held();
    const port = Number(new URL(http.api.url).port);
    const client = await fleet.connect('api');
    await http.stop();
    finish();
    await python.printed('Retrying POST /agents/py/results');
    http = await serving(client, { port });
    expect(await fleet.client.result(id)).toBe(1);
  });

  test('registers again after it was removed, and abandons its old attempts', async () => {
    const { id, finish } = await held();
    await http.ask('DELETE /agents/py');
    await python.printed(`cancelled ${id}`);
    finish();
    expect(await fleet.client.result(id)).toBeGreaterThan(1);
  });
});

describe('stopping', () => {
  afterEach(killPythons);

  test('SIGTERM lets running tasks finish, starts no others, and deregisters', async () => {
    python = await start();
    const { id, finish } = await held();
    const claims = () => fleet.seen('http.served', { operation: 'claimTasks', status: 200 }).length;
    const before = claims();
    python.signal('SIGTERM');
    await python.printed('is draining');
    await eventually(claims, (count) => count > before);
    const later = await fleet.client.submit('block', { seconds: 0 });
    finish();
    expect(await python.exited).toBe(0);
    expect(await fleet.client.result(id)).toBe(1);
    expect((await fleet.client.task(later.id))?.status).toMatch(/ready|dispatched/);
    expect(await fleet.client.instance.ports.agents.find('py')).toBeUndefined();
    expect(python.output).not.toContain('Traceback');
  });

  test.each([
    ['the drain timeout', { DRAIN: '0.1' }, false],
    ['a second signal', {}, true],
  ])('%s releases a running task without using an attempt', async (_, env, signalsTwice) => {
    python = await start(env);
    const { id } = await held('spin');
    python.signal('SIGTERM');
    await python.printed('is draining');
    if (signalsTwice) python.signal('SIGINT');
    expect(await python.exited).toBe(0);
    await fleet.until('task.rescued', { task: id, cause: 'handed_back' });
    expect(await fleet.client.task(id)).toMatchObject({ failed_attempts: 0, lost_attempts: 0 });
    await fleet.client.cancel(id);
  });

  test('a process that accepts no replicas replaces the agent, which exits with an error', async () => {
    const { agents } = fleet.client.instance.ports;
    // Only the process that has the agent's id is replaced, and an earlier test may have left a record under it.
    await eventually(
      () => agents.find('py'),
      (record) => record === undefined || record.status === 'offline',
    );
    python = await start();
    await http.ask('POST /register', { body: { agent_id: 'py', agent_name: 'py', capabilities: [] } });
    // The replaced process may take the id back from one that is offline.
    await agents.beat((await agents.find('py'))!.instance, 600_000);
    expect(await python.exited).toBe(1);
    expect(python.output).toContain('AgentReplaced');
  });
});
