// The policy that keeps tasks for unknown agent ids, on a private RabbitMQ: its effect, who sets it, and what doctor says.
import { exec } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { STORED_HEADER } from '../../src/base/bus/names.js';
import { capability } from '../../src/core/worker/capability.js';
import type { Finding } from '../../src/interfaces/cli/commands/doctor/findings.js';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { DeadLetters } from '../../src/modules/dead-letters/dead-letters.js';
import { addressPolicy } from '../../src/modules/tenancy/server-users/address-policy.js';
import { openManagement } from '../../src/modules/tenancy/server-users/management.js';
import type { PolicyInfo } from '../../src/modules/tenancy/server-users/policies.js';
import { json, muster } from '../interfaces/cli/terminal.js';
import { eventually } from '../support/eventually.js';
import { newPrefix } from '../support/prefixes.js';
import { hasRabbitmqctl, rabbitmqctlOf, shellOf } from '../support/rabbitmqctl.js';
import { itUnless, missingProgram } from '../support/skip.js';
import { type World, world } from '../support/world.js';

jest.setTimeout(180_000);

const folder = mkdtempSync(join(tmpdir(), 'muster-policy-'));
const roster = join(folder, 'roster.json');
let services: Services;

const start = () =>
  startServices({
    directory: join(folder, 'servers #1 é'),
    keepData: true,
    managementPlugin: true,
    saveCpu: true,
    initialPolicies: [addressPolicy('initial')],
  });
beforeAll(async () => {
  writeFileSync(roster, '{}');
  services = await start();
});
afterAll(async () => {
  await services.stop();
  rmSync(folder, { recursive: true });
});

const management = () => openManagement(services.managementUrl!);
const policyOf = (prefix: string) => management().get(`/policies/%2F/${prefix}-address`);
const settings = (prefix: string) => ({
  AMQP_URL: services.amqpUrl,
  REDIS_URL: services.redisUrl,
  MUSTER_MANAGEMENT_URL: services.managementUrl,
  MUSTER_PREFIX: prefix,
});
const apply = (prefix: string, ...more: string[]) =>
  muster(['access', 'apply', '--agents', roster, '--secrets', join(folder, prefix), ...more], settings(prefix));
const setPolicy = (name: string, policy: Partial<PolicyInfo>) =>
  management().put(`/policies/%2F/${name}`, { definition: { 'max-length': 1 }, ...policy });

async function doctor(prefix: string, more = {}): Promise<Finding | undefined> {
  const { document } = await json(['doctor'], { ...settings(prefix), ...more });
  return (document.findings as Finding[]).find(({ check }) => check === 'agent addresses');
}

describe('a new installation', () => {
  const prefix = newPrefix();
  let w: World;
  beforeAll(async () => {
    expect(await apply(prefix)).toMatchObject({ code: 0 });
    w = await world({ prefix, amqpUrl: services.amqpUrl, redisUrl: services.redisUrl });
    await w.manager();
  });
  afterAll(() => w.close());

  async function publish(agent: string, messageId: string): Promise<'kept' | 'returned'> {
    const channel = await (await w.amqp()).createConfirmChannel();
    let outcome: 'kept' | 'returned' = 'kept';
    channel.on('return', () => (outcome = 'returned'));
    const properties = { messageId, mandatory: true, persistent: true };
    channel.publish(`${prefix}.agent`, agent, Buffer.from('{"capability":"work"}'), properties);
    await channel.waitForConfirms();
    return outcome;
  }

  it('keeps a task for an unknown id until that agent joins', async () => {
    const work = capability('work').handle((_, { agent }) => agent);
    await w.join('other', work);
    expect(await publish('newcomer', 'early')).toBe('kept');
    expect(await eventually(() => w.client.task('early'), Boolean)).toMatchObject({
      assigned_to: 'newcomer',
      attempt: 0,
    });
    await w.join('newcomer', work);
    expect(await w.client.result('early', { timeoutMs: 30_000 })).toBe('newcomer');
  });

  it.each(['no agent!', ''])("makes a dead letter of a task with the key '%s'", async (key) => {
    expect(await publish(key, 'astray')).toBe('kept');
    const letters = await DeadLetters.of(w.client.instance, 'test');
    const found = await eventually(
      () => letters.select({}),
      ({ length }) => length > 0,
    );
    await letters.discard({}, 'checked');
    expect(found).toMatchObject([
      { error: { code: 'INVALID_INPUT', message: expect.stringMatching(/routing key.*agent id/) } },
    ]);
  });

  it("still returns Muster's own message", async () => {
    const message = {
      exchange: `${prefix}.agent`,
      routingKey: 'nobody',
      body: Buffer.from('{}'),
      headers: { [STORED_HEADER]: true },
    };
    await expect(w.client.instance.ports.bus.publish(message)).rejects.toMatchObject({ code: 'UNROUTABLE' });
  });

  it('keeps the policy through upgrades', async () => {
    for (const options of [[], ['--address-policy', 'if-new'], ['--address-policy', 'always']])
      expect((await apply(prefix, ...options)).out).toContain('Nothing to change.');
    expect(await policyOf(prefix)).toMatchObject(addressPolicy(prefix));
  });

  it('has doctor mention the policy only to say that every id is kept', async () => {
    const { document } = await json(['doctor'], settings(prefix));
    const findings = (document.findings as Finding[]).filter(({ cause }) => cause.includes(`${prefix}-address`));
    expect(findings).toMatchObject([{ level: 'ok', cause: expect.stringContaining('every agent id') }]);
  });

  it.each([
    [{ 'max-length': 1 }, 'set_policy --priority=1 '],
    [{ 'alternate-exchange': 'elsewhere' }, "from the policy 'later'"],
  ])('has doctor warn about a later policy with %j', async (definition, next) => {
    await setPolicy('later', { pattern: `^${prefix}.agent$`, definition });
    expect(await doctor(prefix)).toMatchObject({ level: 'warning', next: expect.stringContaining(next) });
    await management().delete('/policies/%2F/later');
  });

  it('returns tasks for unknown ids once the policy is removed', async () => {
    await management().delete(`/policies/%2F/${prefix}-address`);
    expect(await publish('stranger', 'late')).toBe('returned');
    expect(await doctor(prefix)).toMatchObject({ level: 'warning', effect: expect.stringContaining('lost') });
  });
});

describe('an existing installation', () => {
  const prefix = newPrefix();
  beforeAll(() => apply(prefix));

  it('gets the policy if it lacks it', async () => {
    await management().delete(`/policies/%2F/${prefix}-address`);
    expect(await apply(prefix, '--dry-run')).toMatchObject({ code: 0, out: expect.stringContaining('+ policy') });
    expect(await policyOf(prefix)).toBeUndefined();
    await apply(prefix);
    expect(await policyOf(prefix)).toMatchObject(addressPolicy(prefix));
  });

  it('has doctor warn about missing exchanges that no process may declare', async () => {
    expect(await doctor(prefix, { MUSTER_TOPOLOGY: 'check' })).toMatchObject({
      level: 'warning',
      next: 'muster topology apply',
    });
  });

  it('has doctor say that it cannot check without the management API', async () => {
    expect(await doctor(prefix, { MUSTER_MANAGEMENT_URL: '' })).toMatchObject({ unchecked: true });
  });
});

describe("an operator's policy", () => {
  it.each([
    ['a lower priority', '', -200],
    ['a pattern that only RabbitMQ understands', '(?i)', 0],
  ])('is not shadowed if it has %s', async (_, flags, priority) => {
    const prefix = newPrefix();
    await setPolicy('theirs', {
      pattern: `${flags}^${prefix}`,
      priority,
      definition: { 'max-length': 1, overflow: 'reject-publish', 'alternate-exchange': 'theirs' },
    });
    const named = expect.stringContaining("the policy 'theirs'");
    expect(await apply(prefix)).toMatchObject({ code: 2, err: named });
    expect(await policyOf(prefix)).toBeUndefined();
    await management().delete('/policies/%2F/theirs');
  });

  it("is outranked if it has only keys for queues, like Amazon MQ's default", async () => {
    const prefix = newPrefix();
    const definition = { 'queue-mode': 'lazy', 'max-length': 8_000_000, overflow: 'reject-publish' };
    const setDefault = (priority: number) => setPolicy('default', { pattern: `^${prefix}`, priority, definition });
    await setDefault(1);
    await apply(prefix);
    expect(await policyOf(prefix)).toMatchObject({ ...addressPolicy(prefix), priority: 2 });
    expect((await apply(prefix)).out).toContain('Nothing to change.');

    await setDefault(5);
    await apply(prefix);
    expect(await management().get('/exchanges/%2F')).toContainEqual(
      expect.objectContaining({ name: `${prefix}.agent`, policy: `${prefix}-address` }),
    );
    await management().delete('/policies/%2F/default');
  });

  it('is not replaced if it has the same name', async () => {
    const prefix = newPrefix();
    await setPolicy(`${prefix}-address`, { pattern: '^theirs$' });
    expect(await apply(prefix)).toMatchObject({ code: 2 });
    expect(await policyOf(prefix)).toMatchObject({ pattern: '^theirs$' });
  });

  it('is no obstacle if it applies only to queues', async () => {
    const prefix = newPrefix();
    await setPolicy('queues', { pattern: `^${prefix}`, 'apply-to': 'queues' });
    await apply(prefix);
    expect(await policyOf(prefix)).toMatchObject(addressPolicy(prefix));
  });
});

itUnless(missingProgram('rabbitmqctl', hasRabbitmqctl))("the manual's command sets the same policy", async () => {
  const page = readFileSync(join(__dirname, '../../docs/operations/deployment.md'), 'utf8');
  const words = /^rabbitmqctl (set_policy .*)/m.exec(page)![1]!.replaceAll("'", '').split(' ');
  await rabbitmqctlOf(services)!(...words);
  expect(await policyOf('muster')).toMatchObject(addressPolicy('muster'));
});

const withRabbitmqctl = itUnless(missingProgram('rabbitmqctl', hasRabbitmqctl));
withRabbitmqctl(
  'the rendered script creates the users, and then changes none',
  async () => {
    const prefix = newPrefix();
    const [own, out] = [join(folder, 'two.json'), join(folder, 'rendered')];
    const users = [{ name: 'manager', role: 'manager' }];
    writeFileSync(own, JSON.stringify({ agents: [{ id: 'bus', kind: 'bus', capabilities: ['work'] }], users }));
    await apply(prefix);
    await management().delete(`/users/${prefix}.manager`);
    await muster(
      ['access', 'render', '--agents', own, '--secrets', join(folder, prefix), '--out', out],
      settings(prefix),
    );
    const run = () =>
      promisify(exec)('sh -x rabbitmqctl.sh < passwords', { cwd: out, env: shellOf(services)!, timeout: 150_000 });
    await run();
    expect((await apply(prefix, '--agents', own)).out).toContain('Nothing to change.');
    expect((await run()).stderr).not.toMatch(/set_permissions|rabbitmqctl add_user/);
  },
  400_000,
);

it('a private RabbitMQ gets its initial policies only with new data', async () => {
  expect(await policyOf('initial')).toMatchObject(addressPolicy('initial'));
  await management().delete('/policies/%2F/initial-address');
  const before = await management().get('/policies');
  await services.stop();
  services = await start();
  expect(await management().get('/policies')).toEqual(before);
});
