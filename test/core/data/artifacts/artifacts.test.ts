// context.artifact() and client.artifacts, in memory.
import { createReadStream } from 'node:fs';
import { Readable } from 'node:stream';
import type { MemoryBlobStore } from '../../../../src/core/data/blobs/memory-store.js';
import { MAX_ARTIFACTS } from '../../../../src/core/queue/task/rules/reserved-keys.js';
import {
  type Artifact,
  agent,
  type Client,
  type Context,
  capability,
  connect,
  workflow,
} from '../../../../src/index.js';
import { eventually } from '../../../support/eventually.js';

let client: Client;
let stop: () => Promise<unknown>;
beforeEach(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_MAX_ARTIFACT: 1024 } });
});
afterEach(async () => {
  await stop();
  await client.close();
});

async function run<T>(handle: (context: Context) => Promise<T>): Promise<{ id: string; result: T }> {
  const offer = capability('write').handle((_, context) => handle(context));
  const running = await agent('ann', offer).start(client);
  stop = () => running.stop();
  const { id } = await client.submit('write', {}, { retry: { max_attempts: 2, base_ms: 1 } });
  return { id, result: (await client.result(id)) as T };
}
const textOf = async (artifact: Artifact) => String(await client.artifacts.bytes(artifact));
/** Without the marker of the store. */
const storedBlobs = () => (client.instance.ports.blobStore as MemoryBlobStore).blobs.size - 1;
const codeOf = (call: Promise<unknown>) => call.catch(({ code }) => code);

it('stores strings, bytes and streams, also concurrently', async () => {
  const { id, result } = await run(({ artifact }) =>
    Promise.all([
      artifact('grüße 1.txt', 'é'),
      artifact('bytes', new TextEncoder().encode('-é').subarray(1)),
      artifact('node', Readable.from([Buffer.from([0xc3]), Buffer.from([0xa9])]), { type: 'text/csv' }),
      artifact('web', new Blob(['é']).stream()),
    ]),
  );
  expect(await Promise.all(result.map(textOf))).toEqual(['é', 'é', 'é', 'é']);
  expect(result.map(({ type }) => type.split(/[/;]/)[1])).toEqual(['plain', 'octet-stream', 'csv', 'octet-stream']);
  expect(new Set(await client.artifacts.list(id))).toEqual(new Set(result));
  expect(await codeOf(client.artifacts.get(id, 'other'))).toBe('ARTIFACT_NOT_FOUND');
  expect(await codeOf(client.artifacts.list('other'))).toBe('TASK_NOT_FOUND');
});

it('replaces what a retry changes, and stores nothing again that it repeats', async () => {
  const attempts: Artifact[][] = [];
  const { id } = await run(async ({ artifact, attempt }) => {
    const same = [await artifact('text', 'a'), await artifact('stream', Readable.from(['b']))];
    attempts.push([...same, await artifact('report', `attempt ${attempt}`)]);
    if (attempt === 1) throw new Error('once more');
  });
  const [first, second] = attempts as [Artifact[], Artifact[]];
  expect(second.slice(0, 2)).toEqual(first.slice(0, 2));
  expect(await client.artifacts.list(id)).toEqual(second);
  expect(await textOf(second[2]!)).toBe('attempt 2');
  expect(await textOf(await client.artifacts.get(id, 'report', first[2]!.sha256))).toBe('attempt 1');
  expect(storedBlobs()).toBe(4);
});

it('gives workflow code equal references after a suspension', async () => {
  const seen: Artifact[][] = [];
  const offer = workflow('write', async (_, flow) => {
    const inStep = await flow.step('render', () => flow.context.artifact('a', 'a'));
    seen.push([inStep, await flow.context.artifact('b', Readable.from(['b']))]);
    await flow.approval('go');
  });
  const running = await agent('ann', offer).start(client);
  stop = () => running.stop();
  const { id } = await client.submit('write', {});
  await eventually(
    () => client.instance.ports.tasks.find(id),
    (task) => task?.status === 'suspended',
  );
  await running.stop();
  const next = await agent('bob', offer).start(client);
  stop = () => next.stop();
  await client.approve(id);
  await client.result(id);
  const listed = await client.artifacts.list(id);
  expect(seen).toEqual([listed, listed]);
  expect(storedBlobs()).toBe(2);
});

it('refuses invalid input, and stores nothing of a stream that fails or is too long', async () => {
  const endless = new Readable({ read: () => endless.push('x'.repeat(100)) });
  const { id, result } = await run(({ artifact }) =>
    Promise.all(
      [
        ...['', '..', 'a/b', 'a\\b', 'a\n', 'x'.repeat(129)].map((name) => artifact(name, 'a')),
        artifact('a', 'a', { type: 'text/html\r\nx: y' }),
        artifact('a', { text: 'a' } as never),
        artifact('a', Readable.from([{}])),
        artifact('a', createReadStream(`${__filename}.absent`)),
        artifact('a', endless),
      ].map(codeOf),
    ),
  );
  expect(result).toEqual([...Array(9).fill('INVALID_INPUT'), 'ENOENT', 'ARTIFACT_TOO_LARGE']);
  expect(endless.destroyed).toBe(true);
  expect(await client.artifacts.list(id)).toEqual([]);
  expect(storedBlobs()).toBe(0);
});

it('refuses an artifact over the limit of a task before the upload, and one of an ended attempt', async () => {
  let ended: Context | undefined;
  const { id, result } = await run(async (context) => {
    ended = context;
    for (let n = 0; n < MAX_ARTIFACTS; n++) await context.artifact(`${n}`, 'a');
    return codeOf(context.artifact('more', 'a'));
  });
  expect(result).toBe('NOT_SUPPORTED');
  expect(await codeOf(ended!.artifact('late', 'a'))).toBe('LEASE_LOST');
  expect(await client.artifacts.list(id)).toHaveLength(MAX_ARTIFACTS);
  expect(storedBlobs()).toBe(MAX_ARTIFACTS);
});
