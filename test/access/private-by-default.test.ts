// Under default settings, the data of one user or tenant does not reach another.
import { chmodSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { agent, type Client, capability, connect } from 'muster';
import { DirectoryBlobStore } from '../../src/core/data/blobs/directory-store.js';

let client: Client;
let folder: string;
beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'private-'));
  chmodSync(folder, 0o755);
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', WORKSPACE_DIR: folder } });
});
afterEach(async () => {
  await client.close();
  rmSync(folder, { recursive: true });
});

const modeOf = (path: string): number => statSync(path).mode & 0o777;

it('a workspace is closed to other users', async () => {
  const look = capability('look').handle((_, { workspace }) => modeOf(workspace));
  const running = await agent('ann', look).start(client);
  expect(await client.result(await client.submit('look', {}))).toBe(0o700);
  await running.stop();
});

it.each([
  [0o755, 0o000],
  [0o775, 0o040],
])('in a blob directory of mode %d, others may read only through its group', async (mode, readers) => {
  chmodSync(folder, mode);
  await new DirectoryBlobStore('file://blobs', folder).put('task/blob', Readable.from([Buffer.from('salary')]));
  const made = readdirSync(folder, { recursive: true, encoding: 'utf8' });
  const expected = readers & ~process.umask();
  expect(made.map((path) => modeOf(join(folder, path)) & 0o044)).toEqual([expected, expected]);
});

it.each<[string, (filter: object) => Promise<unknown>, string[]]>([
  ['conversations.list', (filter) => client.conversations.list(filter), ['tenant', 'owner']],
  ['tasks', (filter) => client.tasks(filter), ['tenant', 'labels', 'root', 'run', 'parent']],
  ['getReadyTasks', (filter) => client.getReadyTasks(filter), ['labels']],
  ['history', (filter) => client.history({ labels: { a: 'b' }, ...filter }), ['tenant', 'labels']],
  ['approvals', (filter) => client.approvals(filter), ['tenant']],
  ['costs', (filter) => client.costs(filter), ['tenant', 'label', 'root']],
  ['workflows.list', (filter) => client.workflows.list(filter), ['tenant']],
  ['schedules.list', (filter) => client.schedules.list(filter), ['tenant']],
  ['threads.list', (filter) => client.threads.list(filter), ['task', 'ticket']],
  ['deadLetters.list', (filter) => client.deadLetters.list(filter), ['tenant']],
  ['deadLetters.replay', (filter) => client.deadLetters.replay({ capability: 'a', ...filter }), ['tenant', 'ids']],
  [
    'deadLetters.discard',
    (filter) => client.deadLetters.discard({ capability: 'a', ...filter }, { reason: 'old' }),
    ['tenant'],
  ],
  ['backlog.cancel', (filter) => client.backlog.cancel({ capability: 'a', ...filter }), ['tenant', 'labels']],
])('%s() refuses a filter that is undefined', async (_, call, names) => {
  for (const name of names) await expect(call({ [name]: undefined })).rejects.toThrow(`'${name}' is undefined`);
  await call({});
});
