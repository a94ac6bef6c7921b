// A Python agent keeps the code of a large workflow through its suspensions.
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '../support/eventually.js';
import { type Caller, serving } from '../support/http.js';
import { itUnless } from '../support/skip.js';
import { type World, world } from '../support/world.js';
import { killPythons, startAgent } from './support.js';

let w: World;
let http: Caller;
beforeAll(async () => {
  w = await world();
  await w.manager();
  http = await serving(w.client);
});
afterEach(killPythons);
afterAll(async () => {
  await http.stop();
  await w.close();
});

const start = (NAME = 'python', env = {}) => startAgent('cached.py', { api: http.api.url, env: { NAME, ...env } });
const reaches = (id: string, status: string, attempt: number) =>
  eventually(
    () => w.client.task(id),
    (task) => task?.status === status && task.attempt === attempt,
  );
async function suspended(): Promise<string> {
  // With a time limit, it is suspended without delay.
  const { id } = await w.client.submit('large', {}, { timeoutMs: 60_000 });
  await reaches(id, 'suspended', 1);
  return id;
}

it('the code runs once, and keeps its lock', async () => {
  await start();
  const id = await suspended();
  await w.client.workflows.send(id, 'a');
  await reaches(id, 'suspended', 2);
  await expect(w.client.locks.acquire(`test:${id}`, () => 0, { waitMs: 0 })).rejects.toMatchObject({
    code: 'LOCK_HELD',
  });

  await w.client.workflows.send(id, 'b');
  expect(await w.client.result(id)).toEqual(['run', 'a', 'b']);
  const chunks: unknown[] = [];
  for await (const entry of w.client.stream(id)) if (entry.type === 'chunk') chunks.push(entry.data);
  expect(chunks).toEqual(['a', 'b']);
});

it('it moves to an idle agent while the only slot of its own is taken', async () => {
  const python = await start();
  const id = await suspended();
  const path = join(mkdtempSync(join(tmpdir(), 'muster-cached-')), 'go');
  const busy = await w.client.submit('busy', { path });
  await python.printed('is busy');
  await start('other');
  for (const event of ['a', 'b']) await w.client.workflows.send(id, event);
  expect(await w.client.result(id)).toEqual(['run', 'a', 'b']);
  writeFileSync(path, '');
  await w.client.result(busy.id);
});

it.each(['lock', 'semaphore'])('it gives up an asyncio %s that another workflow needs', async (kind) => {
  await start();
  const ids: string[] = [];
  for (let n = 0; n < 2; n++) {
    const { id } = await w.client.submit('guarded', { kind }, { timeoutMs: 60_000 });
    await reaches(id, 'suspended', 1);
    ids.push(id);
  }
  for (const id of ids) {
    await w.client.workflows.send(id, 'a');
    expect(await w.client.result(id)).toBe(kind);
  }
});

async function expectReplay(env: Record<string, string>): Promise<void> {
  const python = await start('python', env);
  const id = await suspended();
  await python.printed(`${id} has ended`);
  for (const event of ['b', 'a']) await w.client.workflows.send(id, event);
  expect(await w.client.result(id)).toEqual(['run', 'run', 'a', 'b']);
}

it('it is replayed if the cache is off', () => expectReplay({ MUSTER_WORKFLOW_CACHE: '0' }));

itUnless(process.platform !== 'linux' && 'needs Linux')('it is replayed if memory is short', () =>
  expectReplay({ MEMORY_LIMIT: '1000000' }),
);

it('a cancellation ends the code', async () => {
  const python = await start();
  const id = await suspended();
  expect(python.output).not.toContain('has ended');
  await w.client.cancel(id);
  await python.printed(`${id} has ended`);
});

it.each(['SIGTERM', 'SIGKILL'] as const)('after %s, another agent replays it', async (signal) => {
  const python = await start();
  const id = await suspended();
  await python.stop(signal);
  const observed = await w.client.instance.ports.tasks.observe({ id });
  expect('cachedBy' in observed && observed.cachedBy !== undefined).toBe(signal === 'SIGKILL');
  await start('other');
  for (const event of ['a', 'b']) await w.client.workflows.send(id, event);
  expect(await w.client.result(id)).toEqual(['run', 'a', 'b']);
});
