// Unique tasks: however many callers submit concurrently, one task runs per key and all callers get its result.
import { capability } from '../../../src/core/worker/capability.js';
import { type Environment, environmentOf, json } from '../../interfaces/cli/terminal.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';

let w: World;
let env: Environment;
/** Per task, the function that ends it. */
const running = new Map<string, () => void>();
beforeAll(async () => {
  w = await world();
  env = environmentOf(w);
  await w.manager();
  await w.join(
    'syncer',
    capability('sync').handle(async (input, { id, signal }) => {
      await new Promise<void>((resolve) => {
        running.set(id, resolve);
        signal.addEventListener('abort', () => resolve());
      });
      return input;
    }),
  );
});
afterAll(() => w.close());

/** Resolves, once the task runs, to the function that ends it. */
const begun = async ({ id }: { readonly id: string }): Promise<() => void> =>
  (await eventually(
    () => running.get(id),
    (end) => end !== undefined,
  ))!;

it('concurrent submissions by two clients create one task, and all get its result', async () => {
  const other = await w.connect('other');
  const unique = { key: 'account-7' };
  const handles = await Promise.all(
    Array.from({ length: 40 }, (_, n) => (n % 2 === 0 ? w.client : other).submit('sync', { n }, { unique })),
  );
  expect(new Set(handles.map(String)).size).toBe(1);
  expect(handles.filter(({ deduplicated }) => !deduplicated)).toHaveLength(1);
  const go = await begun(handles[0]!);
  const late = await other.submit('sync', {}, { unique });
  expect(late.id).toBe(handles[0]!.id);
  go();
  const results = await Promise.all([...handles.map((handle) => w.client.result(handle)), other.result(late)]);
  expect(new Set(results.map((result) => JSON.stringify(result))).size).toBe(1);
  expect([...running.keys()]).toEqual([handles[0]!.id]);
  // The task has ended, so the key is free immediately.
  const next = await w.client.submit('sync', { next: true }, { unique });
  expect(next.deduplicated).toBe(false);
  expect((await w.client.cancel(next)).cancelled).toBe(true);
  expect(await w.redis.hgetall(`${w.prefix}:uniques`)).toEqual({});
});

it('keeps the keys of different capabilities distinct, including hostile keys', async () => {
  const keys = ['__proto__', '#', 'a\u0000b', 'a', '*', 'k'.repeat(256), '{x}:y'];
  const handles = await Promise.all(keys.map((key) => w.client.submit('nobody', {}, { unique: { key } })));
  const others = await Promise.all(keys.map((key) => w.client.submit('none', {}, { unique: { key } })));
  expect(new Set([...handles, ...others].map(String)).size).toBe(2 * keys.length);
  await expect(w.client.submit('nobody', {}, { unique: { key: '' } })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  await expect(w.client.submit('nobody', {}, { unique: { key: 'k'.repeat(257) } })).rejects.toMatchObject({
    code: 'INVALID_INPUT',
  });
  await expect(w.client.submit('nobody', {}, { unique: { key: 'x' }, after: [handles[0]!] })).rejects.toMatchObject({
    code: 'INVALID_INPUT',
  });
  for (const handle of [...handles, ...others]) await w.client.cancel(handle);
});

it('merges and reports a third-party message whose key is held', async () => {
  const held = await w.client.submit('sync', {}, { unique: { key: 'feed' } });
  const go = await begun(held);
  const channel = await (await w.amqp()).createConfirmChannel();
  const body = JSON.stringify({ capability: 'sync', unique: { key: 'feed' } });
  channel.publish(`${w.prefix}.task`, 'task.sync.p2', Buffer.from(body), { messageId: 'stranger', persistent: true });
  await channel.waitForConfirms();
  await w.until('task.deduplicated', { task: held.id });
  go();
  await w.client.result(held);
  expect(await w.client.task('stranger')).toMatchObject({ id: held.id, status: 'completed' });
  expect(running.has('stranger')).toBe(false);
  expect(await json(['task', 'show', 'stranger'], env)).toMatchObject({ code: 0, document: { id: held.id } });
});

it('the CLI returns the existing task, and reports that it stored nothing', async () => {
  const words = ['submit', 'nobody', '--unique', 'nightly', '--input', '1'];
  const first = await json(words, env);
  const again = await json(words, env);
  expect(first).toMatchObject({ code: 0, document: { id: expect.any(String) } });
  expect(again).toMatchObject({ code: 0, document: { id: first.document.id, deduplicated: true } });
  expect(await json([...words.slice(0, 2), '--unique-for', '10m'], env)).toMatchObject({ code: 2 });
  expect(await json([...words, '--unique-for', 'ever'], env)).toMatchObject({ code: 2 });
  await w.client.cancel(first.document.id);
}, 90_000);
