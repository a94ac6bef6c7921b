// `muster status`, `throughput`, `queue pause --reason` and `open`, with the real program against live services.
import { once } from 'node:events';
import { chmodSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { keysFor } from '../../../src/app/catalog.js';
import { TASK } from '../../../src/core/policies/keys.js';
import { setPaused } from '../../../src/core/tasks/views/queues.js';
import { capability } from '../../../src/core/worker/capability.js';
import type { Need } from '../../../src/modules/views/overview/contract.js';
import { aCard } from '../../core/registry/store-world.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { TcpProxy } from '../../support/tcp-proxy.js';
import { type World, world } from '../../support/world.js';
import { type Environment, environmentOf, json, muster } from './terminal.js';

jest.setTimeout(90_000);

let w: World;
let http: Caller;
let env: Environment;
beforeAll(async () => {
  w = await world();
  await w.manager();
  http = await serving(w.client);
  await w.join('ann', [
    capability('mill').handle(() => 'milled'),
    capability('burn').handle(() => {
      throw Object.assign(new Error('it burned'), { code: 'BURNED', retryable: false });
    }),
  ]);
  env = { ...environmentOf(w), MUSTER_ACTOR: 'eve', MUSTER_API_PORT: new URL(http.api.url).port };
});
afterAll(async () => {
  await http.stop();
  await w.close();
});

it('reports a healthy fleet, and then problems with the commands that fix them', async () => {
  expect((await muster(['status'], env)).out).toMatch(
    /^Nothing needs attention\.\n1 agent online, 0 of \d+ slots busy/,
  );
  expect(await muster(['queue', 'pause', 'mill', '--reason', 'new stones'], env)).toMatchObject({ code: 0 });
  const dead = await w.client.submit('burn', {});
  await w.until('letter.kept', { letter: `${dead.id}:1` });
  const waits = await w.client.submit('mill', {});
  const asks = await w.client.submit('mill', {}, { requiresApproval: true });
  const { out } = await muster(['status'], env);
  expect(out).toContain('3 items need attention.');
  expect(out).toContain('1 task of burn died: BURNED');
  expect(out).toContain('mill is paused, 1 task is waiting\n  new stones\n');
  expect(out).toContain('eve paused it.');
  const commands = [...out.matchAll(/\$ muster (.+)/g)].map(([, words]) => words!.replaceAll('"', '').split(' '));
  expect(commands).toHaveLength(3);
  expect((await muster(['queue', 'list'], env)).out).toMatch(/paused by eve .* ago: new stones/);
  expect((await muster(['task', 'why', waits.id], env)).out).toMatch(/is paused \(eve, .* ago: new stones\)/);
  for (const words of commands) expect(await muster(words, env)).toMatchObject({ code: 0 });
  await w.client.result(asks);
  await w.client.result(waits);
});

it('searches executions', async () => {
  const task = await w.client.submit('burn', {}, { labels: { customer: 'Acme Inc' } });
  await w.client.outcome(task);
  const terms = ['it burned', 'state:failed', 'state:cancelled', 'label:customer=Acme Inc', 'since:1h'];
  expect((await json(['search', ...terms], env)).document.items).toMatchObject([{ id: task.id, name: 'burn' }]);
  expect((await muster(['search', task.id], env)).out).toMatch(/burn +failed .* customer=Acme Inc +it burned/);
  expect(await muster(['search', 'state:broken'], env)).toMatchObject({ code: 2 });
});

it('names the API key that paused a capability by its label', async () => {
  const record = JSON.stringify({ id: 'k1', label: 'Release bot' });
  await w.redis.hset(keysFor(w.prefix).accessKeys, 'k1', record);
  await setPaused(w.client.instance, 'sift', true, { by: 'key:k1' });
  expect((await muster(['status'], env)).out).toContain('Release bot paused it.');
});

it('counts finished tasks per minute', async () => {
  await w.client.result(await w.client.submit('mill', {}));
  const seen = await eventually(
    async () => (await json(['throughput', '--since', '5m', '-c', 'mill'], env)).document,
    ({ capabilities }) => capabilities.length > 0,
  );
  expect(seen.capabilities).toMatchObject([{ capability: 'mill' }]);
  expect((await muster(['throughput'], env)).out).toMatch(/^capability +completed .*\n(.*\n)*mill +\d+ /);
  expect(await muster(['throughput', '--since', 'soon'], env)).toMatchObject({ code: 2 });
});

it('sums the figures of the charts', async () => {
  await w.client.result(await w.client.submit('mill', {}, { labels: { shift: 'late' } }));
  await eventually(
    async () => (await muster(['charts', '--range', 'week', '--by', 'label:shift'], env)).out,
    (out) => /^late +1 +0 +0 /m.test(out),
  );
  expect(await muster(['charts', '--by', 'colour'], env)).toMatchObject({ code: 2 });
});

it('prints the dashboard URL, and opens it', async () => {
  const ui = `${http.api.url}/ui`;
  expect(await muster(['open', '--print'], env)).toMatchObject({ code: 0, out: `${ui}\n` });
  expect((await json(['open', 'release-1.build', '--print'], env)).document).toEqual({
    url: `${ui}/runs/release-1.build`,
  });
  expect(await muster(['open', '../x', '--print'], env)).toMatchObject({ code: 2 });

  const folder = mkdtempSync(join(tmpdir(), 'muster-open-'));
  const [browser, opened] = [join(folder, 'xdg-open'), join(folder, 'opened')];
  writeFileSync(browser, `#!/bin/sh\necho "$1" > '${opened}.new' && mv '${opened}.new' '${opened}'\n`);
  chmodSync(browser, 0o755);
  expect(await muster(['open'], { ...env, PATH: `${folder}:${process.env.PATH}` })).toMatchObject({ code: 0 });
  const read = () => {
    try {
      return readFileSync(opened, 'utf8');
    } catch {
      return undefined;
    }
  };
  expect(await eventually(read, (text) => text !== undefined)).toBe(`${ui}\n`);
});

it('reports an unreachable API and a missing browser', async () => {
  const mute = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  await once(mute, 'listening');
  const { port } = mute.address() as AddressInfo;
  const away = await muster(['open'], { ...env, MUSTER_API_PORT: `${port}` });
  mute.close();
  expect(away).toMatchObject({ code: 4, err: expect.stringContaining("Next: run 'muster up' in this folder") });
  const alone = await muster(['open'], { ...env, PATH: '/nowhere' });
  expect(alone).toMatchObject({ code: 0, err: expect.stringContaining('Could not start a browser') });
});

it('status and doctor report a task that waits despite an idle agent', async () => {
  const own = await world();
  try {
    await own.client.instance.ports.agents.join(aCard('idle'), 'idle-aaaaaa', 'full', 600_000);
    const { name } = aCard('idle').capabilities[0]!;
    const task = await own.client.submit(name);
    const stalled = async () =>
      (await json(['status'], environmentOf(own))).document.needs.filter(({ kind }: Need) => kind === 'stalled');
    expect(await stalled()).toEqual([]);
    await own.redis.hincrby(keysFor(own.keyPrefix).task(task.id), TASK.ready_at.stored, -60_000);
    await own.client.instance.ports.tasks.repairBacklog(new AbortController().signal, true);
    expect(await stalled()).toMatchObject([{ capability: name, count: 1 }]);
    expect((await json(['doctor'], environmentOf(own))).document.findings).toContainEqual(
      expect.objectContaining({
        level: 'warning',
        cause: expect.stringMatching(/^idle has free slots for .*, but 1 task is waiting, .*; 0 consumers/),
      }),
    );
  } finally {
    await own.close();
  }
});

it('a slot that is reserved for P0 is not free for other tasks', async () => {
  const own = await world();
  let finish = (): void => undefined;
  const finished = new Promise<void>((resolve) => {
    finish = resolve;
  });
  try {
    await own.join('ann', [capability('slow').handle(() => finished)], { concurrency: 2, reserveP0: 1 });
    const first = await own.client.submit('slow');
    await eventually(
      () => own.client.instance.ports.agents.find('ann'),
      (ann) => ann?.in_flight === 1,
    );
    const second = await own.client.submit('slow');
    await own.redis.hincrby(keysFor(own.keyPrefix).task(second.id), TASK.ready_at.stored, -60_000);
    await own.client.instance.ports.tasks.repairBacklog(new AbortController().signal, true);
    const { needs } = (await json(['status'], environmentOf(own))).document;
    expect(needs.filter(({ kind }: Need) => kind === 'stalled')).toEqual([]);
    expect((await json(['doctor'], environmentOf(own))).document.findings).toContainEqual(
      expect.objectContaining({ check: 'capability', level: 'ok' }),
    );
    finish();
    await Promise.all([first, second].map((task) => own.client.result(task)));
  } finally {
    finish();
    await own.close();
  }
});

it('names a process that is cut off from RabbitMQ', async () => {
  const proxy = await TcpProxy.start(String(w.settings.AMQP_URL));
  const client = await w.connect('far', { AMQP_URL: proxy.url });
  proxy.refuse(true);
  proxy.cut();
  const out = await eventually(
    async () => (await muster(['status'], env)).out,
    (text) => text.includes('no connection to RabbitMQ'),
  );
  expect(out).toContain(`Process ${client.instance.id} has no connection to RabbitMQ`);
  await client.close();
  await proxy.stop();
});
