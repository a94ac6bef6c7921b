// Triggers on real servers: what they detect, the task that they submit, and their firing limit.
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { capability } from '../../../../src/core/worker/capability.js';
import { environmentOf, json, muster } from '../../../interfaces/cli/terminal.js';
import { eventually } from '../../../support/eventually.js';
import { serving } from '../../../support/http.js';
import { type World, world } from '../../../support/world.js';

jest.setTimeout(120_000);

let w: World;
let shop: Server;
let url: string;
let works: boolean;
let asked: number;
beforeEach(async () => {
  works = false;
  asked = 0;
  shop = createServer((_, answer) => {
    asked += 1;
    answer.writeHead(works ? 200 : 503).end();
  });
  await new Promise<void>((resolve) => shop.listen(0, '127.0.0.1', resolve));
  url = `http://127.0.0.1:${(shop.address() as AddressInfo).port}/health`;
  w = await world({ settings: { MUSTER_ACTOR: 'dora@desk' } });
});
afterEach(async () => {
  await w.close();
  await new Promise((resolve) => shop.close(resolve));
});

const set = (...more: string[]) =>
  muster(
    ['trigger', 'set', 'shop', '--url', url, '--fails', '2', '--every', '1s', '-c', 'repair', ...more],
    environmentOf(w),
  );

it('submits one repair task for a failure, and stays idle while the target is healthy', async () => {
  const finish: (() => void)[] = [];
  await w.join(
    'keeper',
    capability('repair').handle(async (input) => {
      await new Promise<void>((resolve) => finish.push(resolve));
      works = true;
      return input;
    }),
  );
  // Both managers check, but only one task is created.
  await Promise.all([w.manager(), w.manager()]);
  expect((await set('-i', '{"host":"web-3"}')).out).toContain('shop submits a task of repair when');
  const { task, reason } = await w.until('trigger.fired', { trigger: 'shop' }, 60_000);
  expect(reason).toBe(`${url} failed 2 times in a row: the response status was 503`);
  await eventually(
    () => finish.length,
    (running) => running === 1,
  );
  const { document: listed } = await json(['trigger', 'list'], environmentOf(w));
  expect(listed).toMatchObject([{ name: 'shop', status: 'working', fired: 1, last_task: task, set_by: 'dora@desk' }]);
  const before = asked;
  finish[0]!();
  expect(await w.client.result(task)).toEqual({ host: 'web-3' });
  await eventually(
    () => asked,
    (now) => now >= before + 3,
  );
  expect(await w.client.triggers.get('shop')).toMatchObject({ status: 'watching', failures: 0, fired: 1 });
  expect(w.seen('trigger.fired')).toHaveLength(1);
});

it('checks immediately after an update, regardless of its previous interval', async () => {
  works = true;
  await w.manager();
  await set('--every', '1h');
  await eventually(
    () => asked,
    (times) => times === 1,
  );
  await set();
  await eventually(
    () => asked,
    (times) => times > 1,
  );
});

it('stops and reports when its tasks do not help, and continues when a person resumes it', async () => {
  await w.join(
    'keeper',
    capability('repair').handle(() => 'tried'),
  );
  await w.manager();
  await set('--most-per-hour', '2');
  expect(await w.until('trigger.stopped', { trigger: 'shop' }, 60_000)).toMatchObject({ fired: 2 });
  const settings = environmentOf(w);
  const { out } = await muster(['status'], settings);
  expect(out).toContain('Trigger shop stopped: its 2 tasks in an hour did not help');
  expect(out).toContain('muster trigger resume shop');
  expect(w.seen('trigger.fired')).toHaveLength(2);
  expect((await muster(['trigger', 'resume', 'shop'], settings)).code).toBe(0);
  await eventually(
    () => w.seen('trigger.fired').length,
    (fired) => fired >= 3,
  );
  expect((await muster(['trigger', 'remove', 'shop'], settings)).code).toBe(0);
  expect((await muster(['trigger', 'remove', 'shop'], settings)).err).toContain("No trigger 'shop' is stored");
});

it('creates one task if a manager cannot record the submission', async () => {
  const { instance } = await w.manager();
  const { triggers } = instance.ports;
  const swap = triggers.swap.bind(triggers);
  let lost = 0;
  Object.assign(triggers, {
    swap: (...args: Parameters<typeof swap>) => {
      if (args[2]?.fired !== 1 || lost > 0) return swap(...args);
      lost += 1;
      return Promise.reject(new Error('the connection was lost'));
    },
  });
  await set();
  const { task } = await w.until('trigger.fired', { trigger: 'shop' }, 60_000);
  expect(lost).toBe(1);
  expect((await w.client.tasks({ capability: 'repair' })).map(({ id }) => id)).toEqual([task]);
});

it('fires when too many attempts of a capability fail', async () => {
  const http = await serving(w.client);
  await w.join('worker', [
    capability('build').handle(() => {
      throw new Error('no disk');
    }),
    capability('repair').handle(() => 'tried'),
  ]);
  await w.manager();
  const options = { retry: { max_attempts: 1 } };
  await Promise.all(Array.from({ length: 5 }, () => w.client.submit('build', {}, options)));
  const { status } = await http.ask('PUT /api/v1/triggers/builds', {
    body: { name: 'builds', when: { capability: 'build', at_least: 5 }, task: { capability: 'repair' } },
  });
  expect(status).toBe(200);
  const { reason } = await w.until('trigger.fired', { trigger: 'builds' }, 60_000);
  expect(reason).toBe('100 % of 5 attempts of build failed in 5 min');
  await http.stop();
});

it('checks only addresses that are allowed for callbacks', async () => {
  const spec = { name: 'shop', when: { url }, task: { capability: 'repair' } };
  // API users must not be able to reach this machine through a manager.
  const open = await w.connect('client', { MUSTER_API_HOST: '0.0.0.0' });
  await expect(open.triggers.set(spec)).rejects.toMatchObject({
    code: 'INVALID_INPUT',
    message: expect.stringContaining('it is this machine itself'),
  });
  const named = await w.connect('client', { MUSTER_API_HOST: '0.0.0.0', MUSTER_CALLBACK_HOSTS: '127.0.0.1' });
  expect(await named.triggers.set(spec)).toMatchObject({ status: 'watching' });
  // The manager lacks this setting, so it skips the check, which does not count as a failure.
  await w.manager();
  await eventually(
    () => w.client.triggers.get('shop'),
    (seen) => seen?.problem === 'it is this machine itself',
  );
  expect([asked, (await w.client.triggers.get('shop'))?.failures]).toEqual([0, 0]);
});

it('rejects an invalid watch target before connecting', async () => {
  const refused = async (...words: string[]) =>
    (await muster(['trigger', 'set', 'a', '-c', 'repair', ...words], environmentOf(w))).err;
  expect(await refused()).toContain('use exactly one of --url, --failing, --webhook and --topic');
  expect(await refused('--url', url, '--percent', '5')).toContain('--url cannot be combined with --percent');
  expect(await refused('--failing', 'build', '--percent', 'many')).toContain('failed_percent: ');
});
