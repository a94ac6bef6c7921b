// Servers whose configuration loses work are refused, with a command that repairs them.
// As an administrator: the tests reconfigure the servers.
import { execSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { agent, capability, connect, serve } from '../../src/index.js';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { addressPolicy } from '../../src/modules/tenancy/server-users/address-policy.js';
import { openManagement } from '../../src/modules/tenancy/server-users/management.js';
import { describeLosses, redisLosses } from '../../src/modules/views/overview/server-rules.js';
import { environmentOf, json, muster } from '../interfaces/cli/terminal.js';
import { eventually } from '../support/eventually.js';
import { sharedManagementUrl } from '../support/shared-servers.js';
import { type World, world } from '../support/world.js';

let services: Services;
let w: World;
beforeAll(async () => {
  services = await startServices({ directory: mkdtempSync(join(tmpdir(), 'muster-lossy-')), rabbitmq: false });
});
afterAll(() => services.stop());
beforeEach(async () => {
  w = await world({ redisUrl: services.redisUrl });
});
afterEach(async () => {
  await w.redis.config('SET', 'maxmemory-policy', 'noeviction', 'appendonly', 'yes');
  await w.close();
});

const echo = capability('echo').handle((input) => input);
/** Resolves to the message of the rejection, or to ''. */
const refusalOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => '',
    (error) => `${error.code} ${error.message}`,
  );
const submit = () => refusalOf(w.client.submit('echo', {}));
const commandIn = (message: string): string => /^ {2}(.*)$/m.exec(message)![1]!;

describe.each([
  [['maxmemory-policy', 'volatile-lru'], /maxmemory-policy is volatile-lru/],
  [['appendonly', 'no'], /append-only file is off/],
  [['appendonly', 'no', 'maxmemory-policy', 'allkeys-lfu'], /allkeys-lfu.*append-only file is off/],
])('a Redis with %j', (setting, cause) => {
  it('is refused at the start, until the command in the message has repaired it', async () => {
    await w.redis.call('CONFIG', 'SET', ...setting);
    const { settings } = w;
    const starts = [connect({ settings }), serve({ settings }), agent('ann', echo).start({ settings })];
    const refusals = await Promise.all(starts.map(refusalOf));
    expect(refusals).toEqual(Array(3).fill(expect.stringMatching(cause)));
    expect(refusals[0]).toMatch(/^INVALID_CONFIG .*MUSTER_DISPOSABLE_SERVERS=true/s);
    execSync(commandIn(refusals[0]!), { env: { ...process.env, REDIS_URL: services.redisUrl }, stdio: 'pipe' });
    await services.redis!.kill();
    await services.redis!.restart();
    await (await connect({ settings })).close();
  });
});

it('refuses the commands that start work, and no others, without a manager', async () => {
  await w.redis.config('SET', 'appendonly', 'no');
  const env = environmentOf(w);
  for (const command of ['submit echo --delay 1h', 'schedule add nightly -c echo --every 1h'])
    expect(await muster(command.split(' '), env)).toMatchObject({
      code: 2,
      err: expect.stringContaining('would lose work'),
    });
  expect(await muster(['task', 'list'], env)).toMatchObject({ code: 0 });
});

it('accepts servers that are declared disposable', async () => {
  await w.redis.config('SET', 'appendonly', 'no');
  const disposable = { MUSTER_DISPOSABLE_SERVERS: 'true' };
  await w.manager(disposable);
  const client = await w.connect('client', disposable);
  const ann = await agent('ann', echo).start({ settings: { ...w.settings, ...disposable } });
  expect(await client.result(await client.submit('echo', 7))).toBe(7);
  await ann.stop();
});

it('refuses a Redis that has only a replica, and names the settings of a provider first', () => {
  const refusal = describeLosses(redisLosses([{ aof_enabled: '0', connected_slaves: '1' }], 'append-only'));
  expect(refusal).toMatch(/append-only file is off.*MUSTER_REDIS_DURABILITY=provider-replicas.*\n {2}printf/);
});

it('accepts a Redis that hides its configuration, or is loading its append-only file after a restart', () => {
  expect(redisLosses([{}, { aof_enabled: '0', loading: '1' }], 'append-only')).toEqual([]);
});

describe('a Redis whose provider keeps the data', () => {
  beforeEach(() => w.redis.config('SET', 'appendonly', 'no'));
  const needsOf = async (settings: object): Promise<string> =>
    JSON.stringify((await json(['status'], { ...environmentOf(w), ...settings })).document.needs);

  it('accepts work and new agents while it has no replica, which the status names', async () => {
    const declared = { MUSTER_REDIS_DURABILITY: 'provider-replicas' };
    await w.manager(declared);
    const client = await w.connect('client', declared);
    await w.join('ann', echo, {}, declared);
    expect(await client.result(await client.submit('echo', 7))).toBe(7);
    expect(await needsOf(declared)).toContain('Redis has no replica');
    expect(await needsOf({ MUSTER_REDIS_DURABILITY: 'provider-log' })).toBe('[]');
  });

  it('is still refused if it evicts', async () => {
    await w.redis.config('SET', 'maxmemory-policy', 'volatile-lru');
    const refusal = await refusalOf(w.connect('client', { MUSTER_REDIS_DURABILITY: 'provider-log' }));
    expect(refusal).toMatch(/volatile-lru.*parameter group/);
  });
});

it('runs work with a login that may not run INFO, beside one that may, without seeing a restart', async () => {
  await w.redis.call('ACL', 'SETUSER', 'blind', 'on', '>secret', '~*', '&*', '+@all', '-info');
  const REDIS_URL = Object.assign(new URL(services.redisUrl!), { username: 'blind', password: 'secret' }).href;
  await w.manager();
  await w.join('ann', echo, {}, { REDIS_URL });
  const client = await w.connect('client', { REDIS_URL });
  expect(await client.result(await client.submit('echo', 7))).toBe(7);
  expect(await json(['status'], { ...environmentOf(w), REDIS_URL })).toMatchObject({ code: 0 });
  await w.manager({ REDIS_URL });
  expect(await client.result(await client.submit('echo', 8, { delayMs: 2500 }))).toBe(8);
  expect(w.seen('store.rewound')).toEqual([]);
});

it('refuses new work and continues accepted work while Redis evicts', async () => {
  await w.manager();
  let open!: () => void;
  const isOpen = new Promise<void>((resolve) => (open = resolve));
  const parent = capability('parent').handle(async (_, context) => {
    await isOpen;
    await context.client.publish('parent.resumed', {});
    return context.subtask('copy', 'echo', 'child');
  });
  await w.join('ann', [parent, echo]);
  const accepted = await w.client.submit('parent', {});
  const waiting = await w.client.submit('echo', {}, { delayMs: 3_600_000 });
  await w.redis.config('SET', 'maxmemory-policy', 'allkeys-lru');
  expect(await eventually(submit, Boolean)).toMatch(/^STORE_UNAVAILABLE New work is refused.*allkeys-lru.*noeviction/s);
  expect(await refusalOf(w.client.run({ tasks: [{ key: 'a', capability: 'echo' }] }))).toMatch(/allkeys-lru/);
  open();
  expect(await w.client.result(accepted, { timeoutMs: 20_000 })).toBe('child');
  expect(await muster(['task', 'cancel', waiting.id], environmentOf(w))).toMatchObject({ code: 0 });
  await w.redis.config('SET', 'maxmemory-policy', 'noeviction');
  await eventually(submit, (refusal) => refusal === '');
});

describe('a policy of RabbitMQ', () => {
  const withManagement = () => ({ MUSTER_MANAGEMENT_URL: sharedManagementUrl() });
  const management = () => openManagement(sharedManagementUrl());
  const setPolicy = (definition: object, pattern = `^${w.prefix}`, kind = 'policies') =>
    management().put(`/${kind}/%2F/${w.prefix}`, { pattern, definition, 'apply-to': 'queues' });
  const start = () => refusalOf(w.connect('client', withManagement()));
  const addressPath = () => `/policies/%2F/${addressPolicy(w.prefix).name}`;
  beforeEach(() => management().put(addressPath(), addressPolicy(w.prefix)));
  afterEach(async () => {
    await management().delete(addressPath());
    for (const kind of ['policies', 'operator-policies']) await management().delete(`/${kind}/%2F/${w.prefix}`);
  });

  it.each([
    ['policies', { 'message-ttl': 3_600_000 }],
    ['policies', { 'max-length': 1000 }],
    ['policies', { 'delivery-limit': 3 }],
    ['operator-policies', { expires: 3_600_000 }],
  ])('among the %s with %j is refused, until it excludes the installation', async (kind, definition) => {
    await setPolicy(definition, undefined, kind);
    const refusal = await start();
    expect(refusal).toMatch(new RegExp(`^INVALID_CONFIG .*policy '${w.prefix}', which sets`));
    const [, pattern] = /^rabbitmqctl -p \/ set_\w*policy .* '(\^.*)' '\{.*\}'$/.exec(commandIn(refusal))!;
    expect(`${w.prefix}-other.orders`).toMatch(new RegExp(pattern!));
    await setPolicy(definition, pattern, kind);
    expect(await start()).toBe('');
  });

  it('for unknown agent ids is required', async () => {
    await management().delete(addressPath());
    expect(commandIn(await start())).toMatch(`--apply-to exchanges ${w.prefix}-address '^${w.prefix}[.]agent$'`);
  });

  it('that refuses publishers when a queue is full is accepted', async () => {
    await setPolicy({ 'max-length': 8_000_000, overflow: 'reject-publish' });
    expect(await start()).toBe('');
  });

  it('that is set later stops new tasks and events, also in processes that cannot see it', async () => {
    await w.manager(withManagement());
    await setPolicy({ 'message-ttl': 3_600_000 });
    expect(await eventually(submit, Boolean)).toMatch(/message-ttl/);
    expect(await eventually(() => refusalOf(w.client.publish('order.paid', {})), Boolean)).toMatch(/message-ttl/);
    const { document } = await json(['status'], environmentOf(w));
    expect(JSON.stringify(document.needs)).toMatch(/would lose work.*set_policy/);
  });
});
