// `doctor` on misconfigured servers: it reports each fault, its consequence and the command that fixes it.
import { randomBytes } from 'node:crypto';
import { openBus } from '../../src/base/bus/bus.js';
import { openRedis } from '../../src/base/redis/client.js';
import { brokerSettingsFindings } from '../../src/interfaces/cli/commands/doctor/broker-findings.js';
import type { Finding } from '../../src/interfaces/cli/commands/doctor/findings.js';
import type { Services } from '../../src/interfaces/local/services.js';
import { openManagement } from '../../src/modules/tenancy/server-users/management.js';
import { json } from '../interfaces/cli/terminal.js';
import { strangerAt } from '../support/amqp.js';
import { eventually } from '../support/eventually.js';
import { giveServersBack, takeServers } from './locked-world.js';

jest.setTimeout(300_000);

const prefix = `t-${randomBytes(6).toString('hex')}`;
let services: Services;
function asked(path: string, body: object): Promise<Response> {
  const { username, password, host } = new URL(services.managementUrl!);
  const authorization = `Basic ${Buffer.from(`${username}:${password}`).toString('base64')}`;
  return fetch(`http://${host}/api${path}`, {
    method: 'PUT',
    headers: { authorization, 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });
}
async function put(path: string, body: object): Promise<void> {
  const { ok, status } = await asked(path, body);
  expect([path, ok, status]).toEqual([path, true, status]);
}
let findings: readonly Finding[];
/** RabbitMQ 4 rejects a new mirrored-queue policy, but keeps one from before an upgrade. */
let mirrors = false;
beforeAll(async () => {
  services = await takeServers();
  const model = await strangerAt(services.amqpUrl!);
  const channel = await model.createChannel();
  await channel.assertQueue(`${prefix}.task.mirrored.p0`, { durable: true });
  await channel.assertQueue(`${prefix}.task.endless.p0`, { durable: true, arguments: { 'x-queue-type': 'quorum' } });
  await channel.assertQueue(`${prefix}.dlq.endless`, { durable: true, arguments: { 'x-queue-type': 'quorum' } });
  await channel.assertQueue(`${prefix}.task.cut.p0`, {
    durable: true,
    arguments: { 'x-queue-type': 'quorum', 'x-delivery-limit': 20 },
  });
  await channel.assertExchange(`${prefix}.dlx`, 'topic');
  await model.close();
  await put('/users/guest', { password: 'guest', tags: '' });
  await put(`/users/${prefix}.agent.loose`, { password: 'x', tags: '' });
  await put(`/permissions/%2F/${prefix}.agent.loose`, { configure: '.*', write: '.*', read: '.*' });
  ({ ok: mirrors } = await asked('/policies/%2F/mirrors', { pattern: 'mirrored', definition: { 'ha-mode': 'all' } }));
  const environment = {
    AMQP_URL: services.amqpUrl,
    REDIS_URL: services.redisUrl,
    MUSTER_PREFIX: prefix,
    MUSTER_MANAGEMENT_URL: services.managementUrl,
    MUSTER_IDENTITY: 'off',
  };
  const redis = await openRedis({ url: services.redisUrl!, name: 'doctor' });
  await redis.config('SET', 'maxmemory-policy', 'allkeys-lru', 'appendonly', 'no');
  const { code, document } = await json(['doctor'], environment);
  // Other suites use the servers too.
  await redis.config('SET', 'maxmemory-policy', 'noeviction', 'appendonly', 'yes');
  redis.disconnect();
  expect(code).toBe(1);
  findings = (document as { findings: Finding[] }).findings;
});
afterAll(giveServersBack);

const APPLY = 'muster access apply --agents <file> --secrets <file>';

it.each([
  ['queue type', /task\.mirrored\.p0' is not of type quorum/, /^it holds .* messages.*until it is empty|--if-empty/],
  [
    'delivery limit',
    /task\.endless\.p0' is without a delivery limit/,
    / set_policy .*-worked-limit .*"delivery-limit":20/,
  ],
  [
    'delivery limit',
    /dlq\.endless' is for messages that operators handle, but without/,
    / set_policy .*-kept-limit .*"delivery-limit":1000000/,
  ],
  [
    'alternate exchange',
    /\.dlx' is without an alternate exchange/,
    /curl .* -X DELETE "\$MUSTER_MANAGEMENT_URL\/api\/exchanges\/%2F\/.*\.dlx"; /,
  ],
  ['guest', /the user 'guest' exists/, 'rabbitmqctl delete_user guest'],
  ['permissions', /may publish to the default exchange/, APPLY],
  ['permissions', /may bind to .*\.agent/, APPLY],
  ['permissions', /may bind to .*\.broadcast/, APPLY],
  ['permissions', /may declare and delete shared exchanges/, APPLY],
  ['permissions', /may publish with any routing key/, APPLY],
  ['store eviction', /maxmemory-policy is allkeys-lru/, /config set maxmemory-policy noeviction.* \| redis-cli /],
  ['store durability', /append-only file is off/, /config set appendonly yes.* \| redis-cli /],
  ['identity', /MUSTER_IDENTITY is off/, 'set it to required once each agent has its own user'],
])('reports the fault, its consequence and the fix: %s %s', (check, cause, next) => {
  const found = findings.filter((finding) => finding.check === check && cause.test(finding.cause));
  expect(found).toHaveLength(1);
  expect(found[0]).toMatchObject({ level: 'warning', effect: expect.any(String), next: expect.stringMatching(next) });
});

it('reports a mirrored-queue policy, if the broker accepted it', () => {
  const found = findings.filter(({ check }) => check === 'mirroring');
  expect(found.map(({ cause }) => cause)).toEqual(mirrors ? [expect.stringContaining("policy 'mirrors'")] : []);
});

describe('a login', () => {
  const user = 'schlüssel';
  const as = (vhost: string, openTimeoutMs = 30_000) => {
    const { host } = new URL(services.amqpUrl!);
    return openBus({
      urls: [`amqp://${encodeURIComponent(user)}:${encodeURIComponent('鍵 100%')}@${host}/${vhost}`],
      name: 'login',
      openTimeoutMs,
    });
  };
  beforeAll(async () => {
    await put(`/users/${encodeURIComponent(user)}`, { password: '鍵 100%', tags: '' });
    for (const vhost of ['narrow', 'foreign']) await put(`/vhosts/${vhost}`, {});
    await put(`/permissions/narrow/${encodeURIComponent(user)}`, { configure: '.*', write: '.*', read: '.*' });
    // A process needs two.
    await put('/vhost-limits/narrow/max-connections', { value: 2 });
  });

  it('can contain any characters; a connection limit is reported as such, and is transient', async () => {
    const first = await as('narrow');
    // The broker may count a new connection a moment later, or be slow to answer.
    const third = () =>
      as('narrow', 500).then(
        (bus) => bus.close().then(() => new Error('opened')),
        (error: Error) => error,
      );
    expect(
      await eventually(third, ({ message }) => message.includes('connection limit (2) is reached'), {
        withinMs: 60_000,
      }),
    ).toMatchObject({ code: 'BROKER_UNAVAILABLE', retryable: true });
    await first.close();
    await (await as('narrow')).close();
  });

  it('is distinguished from a missing or forbidden virtual host', async () => {
    await expect(as('missing')).rejects.toMatchObject({
      code: 'BROKER_REFUSED',
      message: expect.stringMatching(/vhost missing not found/),
    });
    await expect(as('foreign')).rejects.toMatchObject({
      code: 'BROKER_REFUSED',
      message: expect.stringMatching(/access to vhost 'foreign' refused/),
    });
  });
});

it('finds policies and limits before anything is deployed, and leaves nothing behind', async () => {
  await put('/vhosts/empty', {});
  await put(`/permissions/empty/${new URL(services.amqpUrl!).username}`, { configure: '.*', write: '.*', read: '.*' });
  const environment = {
    AMQP_URL: `${services.amqpUrl}/empty`,
    REDIS_URL: services.redisUrl,
    MUSTER_PREFIX: `${prefix}-new`,
    MUSTER_MANAGEMENT_URL: services.managementUrl,
  };
  const doctor = async (over = {}) => (await json(['doctor'], { ...environment, ...over })).document;
  const finding = (check: string, level: string, cause: string) =>
    expect.objectContaining({ check, level, cause: expect.stringContaining(cause) });
  const blind = await doctor({ MUSTER_MANAGEMENT_URL: undefined });
  expect(blind.findings).toContainEqual(finding('broker trial', 'ok', 'quorum queue'));
  expect(blind.findings).toContainEqual(finding('store trial', 'ok', 'Pub/Sub'));
  expect(blind.unchecked).toContainEqual(expect.objectContaining({ check: 'broker settings' }));
  const management = openManagement(services.managementUrl!);
  expect(await management.get('/queues/empty')).toEqual([]);
  expect(JSON.stringify(await management.get('/exchanges/empty'))).not.toContain('doctor');

  await put('/operator-policies/empty/plan', { pattern: '.*', definition: { expires: 2_419_200_000 } });
  await put('/vhost-limits/empty/max-queues', { value: 0 });
  const seeing = await doctor();
  expect(seeing.findings).toContainEqual(finding('policy', 'warning', "operator policy 'plan', which sets expires"));
  expect(seeing.findings).toContainEqual(finding('broker limits', 'warning', 'max-queues 0'));
  expect(seeing.findings).toContainEqual(finding('broker trial', 'warning', 'queue limit'));
  expect(seeing.unchecked).not.toContainEqual(expect.objectContaining({ check: 'broker settings' }));
});

it('reports nothing for a correct configuration', () => {
  expect(JSON.stringify(findings)).not.toContain('task.cut.p0');
});

describe('faults that need more than one node', () => {
  const right = {
    prefix: 'm',
    vhost: '/',
    version: '3.10.8',
    nodes: ['a', 'b', 'c'].map((name) => ({ name, running: true })),
    queues: [],
    exchanges: [],
    policies: [],
    users: ['ops'],
    rights: [],
    topics: [],
    flags: [{ name: 'stream_queue', state: 'enabled' }],
  };
  const queue = (members: string[], policy = {}) => ({
    name: 'm.task.x.p0',
    type: 'quorum',
    arguments: { 'x-delivery-limit': 20 },
    members,
    effective_policy_definition: policy,
  });

  it('reports a healthy setup', () => {
    expect(brokerSettingsFindings({ ...right, queues: [queue(['a', 'b', 'c'])] })).toMatchObject([{ level: 'ok' }]);
  });

  it.each([
    ['quorum members', 'rabbitmq-queues grow <node> all', { queues: [queue(['a'])] }],
    [
      'consumer timeout',
      'raise consumer-timeout in that policy',
      { queues: [queue(['a', 'b', 'c'], { 'consumer-timeout': 60_000 })] },
    ],
    ['delivery limit', 'rabbitmqctl -p / set_policy ', { queues: [queue(['a', 'b', 'c'], { 'delivery-limit': -1 })] }],
    [
      'mirroring',
      'rabbitmqctl -p / clear_policy mirrors',
      { policies: [{ name: 'mirrors', pattern: '', priority: 0, definition: { 'ha-mode': 'all' } }] },
    ],
    ['feature flags', 'rabbitmqctl enable_feature_flag all', { flags: [{ name: 'stream_queue', state: 'disabled' }] }],
  ])('reports %s', (check, next, over) => {
    expect(brokerSettingsFindings({ ...right, ...over })).toMatchObject([
      { check, level: 'warning', next: expect.stringContaining(next) },
    ]);
  });
});
