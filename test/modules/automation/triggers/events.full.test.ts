// Webhook and topic triggers on real servers: the commands, and processes that die during a delivery.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { environmentOf, json, muster } from '../../../interfaces/cli/terminal.js';
import { eventually } from '../../../support/eventually.js';
import { serving } from '../../../support/http.js';
import { type World, world } from '../../../support/world.js';
import { fromGitHub, GITHUB, post, useSecrets } from './deliveries.js';

jest.setTimeout(120_000);
useSecrets();

let w: World;
beforeEach(async () => {
  w = await world({ settings: { MUSTER_LEASE_MS: 2000 } });
});
afterEach(() => w.close());

const started = (name: string) => w.client.tasks({ labels: { trigger: name } });

it('sets, tests and shows a webhook with the commands', async () => {
  const run = (...words: string[]) => muster(['trigger', ...words], environmentOf(w));
  const when = ['--webhook', 'github', '--secret-env', GITHUB.secret_env, '--type', 'pull_request'];
  const set = await run(
    'set',
    'pr',
    ...when,
    '--match',
    '{"action":"opened"}',
    '-c',
    'work',
    '-i',
    '{"n":"${event.number}"}',
  );
  expect(set.out).toMatch(/^pr submits a task of work when http:\S+\/hooks\/pr receives a github webhook/);
  const folder = mkdtempSync(join(tmpdir(), 'muster-hook-'));
  const file = join(folder, 'body.json');
  writeFileSync(file, '{"action":"opened","number":7}');
  const { document } = await json(['trigger', 'test', 'pr', file], environmentOf(w));
  expect(document).toEqual({ action: 'start', task: { capability: 'work', parameters: { n: 7 } } });
  expect((await run('test', 'pr', file, '--type', 'push')).out).toContain('pr would ignore it: its type is "push"');
  rmSync(folder, { recursive: true });
  const http = await serving(w.client);
  const { task } = (await post(http.api.url, 'pr', await fromGitHub({ action: 'opened', number: 7 }))).body;
  await post(http.api.url, 'pr', await fromGitHub({}, { secret: 'wrong' }));
  await http.stop();
  const { out } = await run('show', 'pr');
  expect(out).toMatch(new RegExp(`refused +its signature does not match.*\\n.*started +${task}`));
  expect(out).toContain(GITHUB.secret_env);
  expect((await run('list')).out).toContain(task);
  expect((await json(['trigger', 'list'], environmentOf(w))).document).toMatchObject([{ when: GITHUB }]);
});

it('reports and replays a large delivery and an event that is not JSON, without a blob store', async () => {
  await w.manager();
  const run = (...words: string[]) => muster(words, environmentOf(w));
  const set = (...words: string[]) =>
    run('trigger', 'set', 'pr', '--webhook', 'github', '--secret-env', GITHUB.secret_env, '-c', 'work', ...words);
  const dead = (count: number) =>
    eventually(
      () => w.client.instance.ports.letters.count(),
      (found) => found === count,
    );
  await set('--tenant', '${event.org}');
  const http = await serving(w.client);
  const push = { org: 'acme', after: 'a1', added: Array(300_000).fill('a file') };
  const { status, body } = await post(http.api.url, 'pr', await fromGitHub(push));
  await http.stop();
  expect([status, body.code]).toEqual([422, 'DELIVERY_FAILED']);
  await dead(1);
  expect((await run('status')).out).toContain("The trigger 'pr'");
  await set('--tenant', '${event.org}', '-i', '"${event.after}"', '--unique', '${event.after}', '--debounce', '1h');
  expect((await run('dlq', 'replay', '--capability', 'muster-trigger')).code).toBe(0);
  await w.client.result(/task '(.+)'/.exec(body.detail)![1]!);
  expect(await started('pr')).toMatchObject([{ parameters: 'a1', tenant: 'acme', status: 'scheduled' }]);
  await dead(0);

  const { bus } = w.client.instance.ports;
  await w.client.triggers.set({ name: 'raw', when: { topic: 'raw' }, task: { capability: 'work' } });
  await bus.publish({ exchange: `${w.prefix}.event`, routingKey: 'event.raw', body: Buffer.from('{a') });
  await dead(1);
  expect((await run('dlq', 'list', '--json')).out).toContain('cannot be read as JSON');
});

it('runs each webhook once, although the API and the agent are killed', async () => {
  await w.manager();
  await w.client.triggers.set({ name: 'pr', when: GITHUB, task: { capability: 'work', parameters: {} } });
  const crash = { at: 'script settle', when: 'before', how: 'kill' } as const;
  const [api, doomed] = await Promise.all([w.spawnApi(), w.spawnAgent('ann', { crash })]);
  const all = await Promise.all(Array.from({ length: 30 }, (_, n) => fromGitHub({ n })));
  const first = all.map((signed) => post(api.url, 'pr', signed));
  const settled = Promise.allSettled(first);
  await Promise.any(first);
  await api.kill();
  const stored = (await started('pr')).map(({ id }) => id);
  for (const answer of await settled)
    if (answer.status === 'fulfilled') expect(stored).toContain(answer.value.body.task);
  const http = await serving(w.client);
  const again = await Promise.all(all.map((signed) => post(http.api.url, 'pr', signed)));
  await http.stop();
  await doomed.gone;
  await w.spawnAgent('bob');
  await Promise.all(again.map(({ body }) => w.client.result(body.task)));
  expect(await started('pr')).toHaveLength(all.length);
  expect((await w.client.triggers.get('pr'))?.fired).toBe(all.length);
});

it('starts each event once, although a manager dies after storing a task', async () => {
  const doomed = await w.spawnManager({ crash: { at: 'script submit', when: 'after', how: 'kill', nth: 2 } });
  await w.client.triggers.set({ name: 'built', when: { topic: 'built' }, task: { capability: 'work' } });
  const { triggers, bus } = w.client.instance.ports;
  const { queue } = (await eventually(
    () => triggers.find('built'),
    (found) => found?.isSubscribed === true,
  ))!;
  for (let n = 0; n < 3; n++) await w.client.publish('built', n);
  await doomed.gone;
  for (let n = 3; n < 6; n++) await w.client.publish('built', n);
  await Promise.all([w.manager(), w.manager()]);
  await eventually(
    () => w.client.triggers.get('built'),
    (trigger) => trigger?.fired === 6,
  );
  const data = (await started('built')).map(({ parameters }) => (parameters as { data: number }).data);
  expect(data.sort()).toEqual([0, 1, 2, 3, 4, 5]);
  await w.client.triggers.remove('built');
  await eventually(
    () => bus.inspect(`${w.prefix}.sub.trigger.built.${queue}`),
    (state) => state === undefined,
  );
});
