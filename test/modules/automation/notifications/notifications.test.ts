// Notifications from occurrence to receiver, in memory.
import { Webhook } from 'standardwebhooks';
import { storeReader } from '../../../../src/app/stores.js';
import { openBreaker } from '../../../../src/core/policies/breakers/manage.js';
import { agent, type Client, capability, connect, type RunningAgent } from '../../../../src/index.js';
import { Watcher } from '../../../../src/modules/automation/notifications/watcher.js';
import { FleetReader } from '../../../../src/modules/views/overview/read.js';
import { overviewOf } from '../../../../src/modules/views/overview/rules.js';
import { eventually } from '../../../support/eventually.js';
import { openReceiver, type Receiver, URL_TOKEN, url_env } from './support.js';

const SECRET = `whsec_${Buffer.from('a signing secret for the tests').toString('base64')}`;
const rule = { name: 'ops', url_env, group_ms: 0 };
const settings = { MUSTER_LOG_LEVEL: 'silent', MUSTER_DASHBOARD_URL: 'https://muster.example' } as const;

let client: Client;
let worker: RunningAgent;
let receiver: Receiver;
beforeEach(async () => {
  process.env.MUSTER_SECRET_TEST_KEY = SECRET;
  receiver = await openReceiver();
  client = await connect({ memory: true, settings });
  worker = await agent('ann', [
    capability('fail', { breaker: false }).handle(() => {
      throw Object.assign(new Error(`no password=hunter2hunter2 at ${process.env[url_env]}`), { retryable: false });
    }),
    capability('ask').handle((_, context) => context.approval('ship', { question: 'Ship it?' })),
    capability('guarded', { untrusted: 'ask' }).handle(() => 'done'),
    capability('browse').handle((_, context) => context.markUntrusted('web:example.com')),
    capability('spend').handle((_, context) => context.spend({ usd: 2 })),
  ]).start(client);
});
afterEach(async () => {
  await worker.stop();
  await client.close();
  receiver.close();
  delete process.env.MUSTER_SECRET_TEST_KEY;
});

const items = (type: string) => receiver.posts.flatMap(({ body }) => (body.type === type ? body.data.items : []));
const notifications = () => client.tasks({ capability: 'muster-notify' });
const letters = (count: number) =>
  eventually(
    () => client.instance.ports.letters.count(),
    (found) => found === count,
  );
/** Scans as further managers would. */
const scan = () => Promise.all([1, 2, 3].map(() => new Watcher(client.instance).turn()));

it('reports pending approvals but no earlier failures, once, with a valid signature', async () => {
  await client.submit('fail');
  await letters(1);
  const start = await client.submit('deploy', {}, { requiresApproval: true });
  const asking = await client.submit('ask');
  await eventually(
    () => client.approvals(),
    ({ length }) => length === 2,
  );
  const spec = { ...rule, secret_env: 'MUSTER_SECRET_TEST_KEY' };
  const died = (await client.instance.ports.overviews.newestLetters(1))[0]!.diedAt;
  await eventually(
    () => client.instance.ports.schedules.now(),
    (now) => now > died,
  );
  await client.notifications.set({ ...spec, on: ['approval.requested', 'task.dead'] });
  await scan();
  await receiver.got('approval.requested', 2);
  await client.notifications.set({ ...spec, on: ['approval.requested'] });
  await scan();
  expect(await notifications()).toHaveLength(1);
  expect(items('approval.requested').sort((a) => (a.kind === 'start' ? -1 : 1))).toMatchObject([
    { kind: 'start', capability: 'deploy', url: `https://muster.example/ui/runs/${start.id}` },
    { kind: 'question', key: 'ship', detail: 'Ship it?', task: asking.id },
  ]);
  const [{ raw, headers, body }] = receiver.posts as [Receiver['posts'][number]];
  expect(new Webhook(SECRET).verify(raw, headers)).toEqual(body);
});

it('announces each approval once, without any rule', async () => {
  const heard: unknown[] = [];
  client.instance.emitter.on((record) => void (record.event === 'approval.requested' && heard.push(record)));
  const { id } = await client.submit('deploy', {}, { requiresApproval: true });
  await scan();
  await scan();
  expect(heard).toMatchObject([{ task: id, kind: 'start', capability: 'deploy' }]);
});

it('reports a task that is held because of its untrusted origin', async () => {
  await client.notifications.set({ ...rule, on: ['approval.requested'], filters: { capabilities: ['guarded'] } });
  await client.run({ tasks: [{ capability: 'browse' }, { capability: 'guarded', after: ['browse'] }] });
  await receiver.got('approval.requested', 1);
  expect(items('approval.requested')).toMatchObject([
    { kind: 'untrusted', detail: expect.stringContaining('web:example.com') },
  ]);
});

it('reports a breaker that has closed again before the scan', async () => {
  const { breakers } = client.instance.ports;
  await client.notifications.set({ ...rule, on: ['breaker.opened'] });
  await openBreaker(client.instance, 'billing', { by: 'ann', reason: 'maintenance', forMs: 0 });
  await breakers.probe('billing', 'ann', 1000);
  expect(await breakers.probed('billing', 'ann', 'succeeded', { random: 0 })).toMatchObject({ changed: 'closed' });
  await scan();
  await receiver.got('breaker.opened', 1);
  await scan();
  expect(await notifications()).toHaveLength(1);
  expect(items('breaker.opened')).toMatchObject([{ breaker: 'billing', detail: 'It has closed again.' }]);
});

it('continues after a notification has outlived its deadline in the outbox', async () => {
  const { notifications: store } = client.instance.ports;
  await client.notifications.set({ ...rule, on: ['approval.requested'] });
  const stored = (await store.find('ops'))!;
  const at = new Date(Date.now() - 2 * 86_400_000).toISOString();
  const outbox = [{ id: 'old', rule: 'ops', event: 'task.dead' as const, at, count: 1, items: [] }];
  expect(await store.swap('ops', stored, { ...stored, outbox })).toBe(true);
  await client.submit('deploy', {}, { requiresApproval: true });
  await receiver.got('approval.requested', 1);
  await letters(1);
});

it('groups and redacts failures, and reports breakers and each spent budget', async () => {
  await client.notifications.set({ ...rule, on: ['task.dead', 'breaker.opened', 'budget.spent'], group_ms: 1500 });
  await Promise.all(Array.from({ length: 50 }, () => client.submit('fail')));
  const tasks = ['a', 'b'].map((key) => ({ key, capability: 'spend' }));
  const run = await client.run({ tasks, budget: { usd: 1 } });
  await openBreaker(client.instance, 'billing', { by: 'ann', reason: 'maintenance' });
  await Promise.all([
    receiver.got('task.dead', 52),
    receiver.got('breaker.opened', 1),
    receiver.got('budget.spent', 1),
  ]);
  expect(receiver.count('task.dead')).toBe(52);
  expect(items('task.dead').length).toBeLessThan(10);
  expect(items('budget.spent')).toMatchObject([{ root: run.id }]);
  expect(items('breaker.opened')).toMatchObject([{ breaker: 'billing', detail: 'maintenance' }]);
  expect(JSON.stringify(receiver.posts)).not.toMatch(new RegExp(`hunter2|${URL_TOKEN}`));
});

it('retries after Retry-After and after a server error, with the same id', async () => {
  const statuses = [429, 503, 200];
  receiver.respond = (response) => {
    const status = statuses.shift()!;
    response.writeHead(status, status === 429 ? { 'retry-after': '2' } : {}).end();
  };
  await client.notifications.set({ ...rule, on: ['task.dead'] });
  await client.submit('fail');
  await receiver.got('task.dead', 3);
  const [first, second] = receiver.posts;
  expect(second!.at - first!.at).toBeGreaterThanOrEqual(2000);
  expect(new Set(receiver.posts.map(({ headers }) => headers['webhook-id'])).size).toBe(1);
  await client.result((await notifications())[0]!.id);
  expect((await client.notifications.list())[0]).not.toHaveProperty('problem');
});

it.each([
  ['channel_is_archived', ' (channel_is_archived)'],
  [`no hook at ${URL_TOKEN}`, ''],
  ['x_'.repeat(100_000), ''],
])('keeps the reason for a refusal only if it is a code (%#)', async (text, reason) => {
  receiver.respond = (response) => response.writeHead(410).end(text);
  await client.notifications.set({ ...rule, on: ['task.dead'] });
  expect((await client.notifications.test('ops')).problem).toBe(`the receiver responded with 410${reason}`);
});

it('shows a rule that cannot deliver, and does not report its dead notification', async () => {
  receiver.respond = (response) => response.writeHead(302, { location: process.env[url_env]! }).end();
  await client.notifications.set({ ...rule, on: ['task.dead'] });
  await client.submit('fail');
  await letters(2);
  await scan();
  expect([(await notifications()).length, receiver.posts.length]).toEqual([1, 1]);
  const { needs } = overviewOf(await new FleetReader().read(storeReader(client.instance)));
  expect(needs.find(({ kind }) => kind === 'notification_failing')?.detail).toBe('the receiver responded with 302');
  expect(JSON.stringify([await notifications(), await client.notifications.list()])).not.toContain(URL_TOKEN);
  expect(await client.notifications.test('ops')).toMatchObject({ delivered: false });
  receiver.respond = (response) => response.end();
  expect(await client.notifications.test('ops')).toMatchObject({ delivered: true });
  expect((await client.notifications.list())[0]).not.toHaveProperty('problem');
});

it('refuses other variables, refused addresses, and notifications that no rule submitted', async () => {
  const spec = { ...rule, on: ['task.dead' as const] };
  for (const named of [{ url_env: 'REDIS_URL' }, { secret_env: 'REDIS_URL' }])
    await expect(client.notifications.set({ ...spec, ...named })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  await client.notifications.set(spec);
  const at = new Date(Date.now() + 1000).toISOString();
  const notification = { id: 'a', rule: 'ops', event: 'task.dead', at, count: 1, items: [] };
  const forged = await client.submit('muster-notify', { notification, seal: '0'.repeat(64) });
  expect(await client.outcome(forged)).toMatchObject({ status: 'dead', error: { code: 'INVALID_INPUT' } });

  const remote = await connect({ memory: true, settings: { ...settings, MUSTER_API_HOST: '0.0.0.0' } });
  await remote.notifications.set(spec);
  await remote.close();
  expect((await client.notifications.test('ops')).problem).toMatch(/refused: it is this machine/);
  expect(receiver.posts).toEqual([]);
});

it('reports each end of a run that has a name, once', async () => {
  await client.notifications.set({ ...rule, on: ['run.finished'] });
  await client.runOutcome(await client.run({ tasks: [{ capability: 'fail' }] }));
  await client.runOutcome(await client.run({ id: 'r', name: 'Upgrade mobile', tasks: [{ capability: 'fail' }] }));
  await scan();
  await receiver.got('run.finished', 1);
  await scan();
  expect(await notifications()).toHaveLength(1);
  expect(items('run.finished')).toMatchObject([{ title: 'Upgrade mobile: failed', run: 'r', status: 'failed' }]);
});
