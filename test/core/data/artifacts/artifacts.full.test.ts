// Artifacts over HTTP and from the CLI, on real servers and a directory.
import { randomBytes } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type Artifact, capability } from '../../../../src/index.js';
import { environmentOf, muster, start } from '../../../interfaces/cli/terminal.js';
import { type Caller, serving } from '../../../support/http.js';
import { type Held, HttpAgent } from '../../../support/http-agent.js';
import { type World, world } from '../../../support/world.js';

const LIMIT = 3_000_000;
const bytes = randomBytes(LIMIT);
const folder = mkdtempSync(join(tmpdir(), 'muster-artifacts-'));
let fleet: World;
let http: Caller;
let uploader: HttpAgent;

beforeAll(async () => {
  const MUSTER_BLOBS = pathToFileURL(join(folder, 'blobs')).href;
  fleet = await world({ settings: { MUSTER_BLOBS, MUSTER_MAX_ARTIFACT: LIMIT } });
  http = await serving(fleet.client);
  uploader = new HttpAgent(http.api.url, 'curl');
  await uploader.register(['render'], { max_concurrency: 10 });
});
afterAll(async () => {
  await http.stop();
  await fleet.close();
  rmSync(folder, { recursive: true });
});

async function claimed(): Promise<Held> {
  await fleet.client.submit('render', {});
  return uploader.one();
}
function upload({ id, token }: Held, name: string, body: Buffer | ReadableStream, type = 'application/octet-stream') {
  const url = `${http.api.url}/agents/curl/tasks/${id}/artifacts/${encodeURIComponent(name)}?token=${token}&type=text/html`;
  return fetch(url, { method: 'PUT', body, headers: { 'content-type': type }, duplex: 'half' } as RequestInit);
}
const uploaded = async (...args: Parameters<typeof upload>) =>
  (await (await upload(...args)).json()) as Artifact & { code?: string };
const download = (id: string, name: string) =>
  fetch(`${http.api.url}/api/v1/tasks/${id}/artifacts/${encodeURIComponent(name)}`);

it('accepts an upload above the limit of a JSON body, and serves it only as an attachment', async () => {
  const [task, name] = [await claimed(), `ü's "page".html`];
  const artifact = await uploaded(task, name, bytes);
  expect(artifact).toMatchObject({ task: task.id, name, type: 'text/html', size: LIMIT });
  expect(await uploaded(task, name, bytes)).toEqual(artifact);
  const empty = await uploaded(task, 'ü'.repeat(128), Buffer.alloc(0));
  await uploader.say('complete', task);
  expect((await http.ask(`GET /api/v1/tasks/${task.id}/artifacts`)).body).toEqual({ artifacts: [artifact, empty] });
  const response = await download(task.id, name);
  expect(Object.fromEntries(response.headers)).toMatchObject({
    'content-type': 'application/octet-stream',
    'content-disposition': "attachment; filename*=UTF-8''%C3%BC%27s%20%22page%22.html",
    'content-length': String(LIMIT),
    'x-content-type-options': 'nosniff',
  });
  expect(Buffer.from(await response.arrayBuffer()).equals(bytes)).toBe(true);
  expect(await (await download(task.id, empty.name)).text()).toBe('');
  expect((await uploaded(task, 'late', Buffer.from('a'))).code).toBe('LEASE_LOST');
});

it('refuses uploads that are too large or of another type', async () => {
  const task = await claimed();
  const chunked = new Blob([bytes, 'x']).stream();
  expect((await uploaded(task, 'a', chunked)).code).toBe('ARTIFACT_TOO_LARGE');
  expect((await uploaded(task, 'a', Buffer.from('{}'), 'application/json')).code).toBe('UNSUPPORTED_MEDIA_TYPE');
  expect(await fleet.client.artifacts.list(task)).toEqual([]);
  await uploader.say('complete', task);
});

it('saves an artifact with the CLI, and never delivers all of a damaged one', async () => {
  const task = await claimed();
  const [large, small] = [await uploaded(task, 'large', bytes), await uploaded(task, 'small', Buffer.from('abc'))];
  await uploader.say('complete', task);
  const cli = (...words: string[]) => muster(['task', 'artifacts', task.id, ...words], environmentOf(fleet));
  const file = join(folder, 'saved');
  expect((await cli()).out).toMatch(/large +3000000 +text\/html\nsmall/);
  expect((await cli('large', '-o', file)).code).toBe(0);
  expect(await cli('small', '-o', file)).toMatchObject({ code: 2, err: expect.stringContaining('it exists') });
  expect(readFileSync(file).equals(bytes)).toBe(true);
  expect((await start(['task', 'artifacts', task.id, 'small', '-o', '-'], environmentOf(fleet)).ended).out).toBe('abc');
  expect((await cli('other')).code).toBe(3);

  for (const { blob, size } of [large, small])
    writeFileSync(join(folder, 'blobs', fleet.prefix, blob), Buffer.alloc(size));
  await expect((await download(task.id, 'large')).arrayBuffer()).rejects.toThrow();
  expect(await (await download(task.id, 'small')).json()).toMatchObject({ code: 'BLOB_CORRUPT' });
  expect((await cli('large', '-o', `${file}2`)).err).toContain('SHA-256');
  expect(existsSync(`${file}2`)).toBe(false);
});

it('waits for a store that is unavailable, without failing the attempt', async () => {
  const [blobs, away] = [join(folder, 'blobs'), join(folder, 'away')];
  await fleet.join(
    'ann',
    capability('write').handle(async (_, { artifact, attempt }) => [
      attempt,
      await artifact('a', new Blob(['a']).stream()),
    ]),
  );
  await fleet.client.instance.blobs.verify();
  renameSync(blobs, away);
  writeFileSync(blobs, '');
  const task = await fleet.client.submit('write', {});
  await fleet.until('loop.failed', ({ error }) => error.includes('The blob store'));
  rmSync(blobs);
  renameSync(away, blobs);
  expect(await fleet.client.result(task)).toMatchObject([1, { size: 1 }]);
});
