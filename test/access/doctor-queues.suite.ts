// Runs the commands that `doctor` suggests against misconfigured queues, and checks that no message is lost.
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import type { ChannelModel } from 'amqplib';
import { brokerSettingsFindings } from '../../src/interfaces/cli/commands/doctor/broker-findings.js';
import type { Finding } from '../../src/interfaces/cli/commands/doctor/findings.js';
import { findServices } from '../../src/interfaces/local/find-servers.js';
import type { Services } from '../../src/interfaces/local/services.js';
import { json } from '../interfaces/cli/terminal.js';
import { strangerAt } from '../support/amqp.js';
import { eventually } from '../support/eventually.js';
import { giveServersBack, takeServers } from './locked-world.js';

// Each command starts a process, and some start an Erlang VM.
jest.setTimeout(300_000);

/** The management API lags behind the broker. Each poll starts a process. */
const PATIENCE = { withinMs: 60_000, everyMs: 500 };

const prefix = `t-${randomBytes(6).toString('hex')}`;
const folder = mkdtempSync(join(tmpdir(), 'muster-doctor-'));
let services: Services;
let model: ChannelModel;
/** The location of rabbitmqctl. */
let tools: string;
let environment: Record<string, string>;
beforeAll(async () => {
  services = await takeServers();
  const { rabbitmq } = await findServices({ services: ['rabbitmq'], log: () => undefined });
  if (rabbitmq?.kind !== 'binary') throw new Error('This needs rabbitmqctl on the machine.');
  tools = dirname(rabbitmq.path);
  model = await strangerAt(services.amqpUrl!);
  environment = {
    AMQP_URL: services.amqpUrl!,
    REDIS_URL: services.redisUrl!,
    MUSTER_PREFIX: prefix,
    MUSTER_MANAGEMENT_URL: services.managementUrl!,
    // Simulates queues that another program declared.
    MUSTER_TOPOLOGY: 'check',
  };
  const main = `node -r ${resolve('test/support/register.cjs')} ${resolve('src/interfaces/cli/main.ts')}`;
  writeFileSync(join(folder, 'muster'), `#!/bin/sh\nexec ${main} "$@"\n`, { mode: 0o755 });
});
afterAll(async () => {
  await model.close();
  await giveServersBack();
});

const findings = async (check: string): Promise<Finding[]> => {
  const { document } = await json(['doctor'], environment);
  return (document as { findings: Finding[] }).findings.filter((finding) => finding.check === check);
};
/** Runs a command in an operator's shell whose rabbitmqctl reaches this broker. */
function typed(command: string): void {
  const variables = readFileSync(`/proc/${services.pids.rabbitmq}/environ`, 'utf8').split('\0');
  const its = variables.map((line) => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)] as const);
  const known = its.filter(([name]) =>
    /^(HOME|RABBITMQ_NODENAME|RABBITMQ_CONF_ENV_FILE|ERL_EPMD_PORT|LANG)$/.test(name),
  );
  const PATH = `${folder}:${tools}:${process.env.PATH}`;
  execFileSync('sh', ['-ec', command], {
    stdio: 'pipe',
    cwd: folder,
    env: { ...environment, ...Object.fromEntries(known), PATH },
  });
}

it('a queue without a limit gets one from a policy that leaves other policies intact', async () => {
  const channel = await model.createChannel();
  for (const name of ['task.endless.p0', 'task.ruled.p0', 'dlq.endless'])
    await channel.assertQueue(`${prefix}.${name}`, { durable: true, arguments: { 'x-queue-type': 'quorum' } });
  await channel.close();
  typed(`rabbitmqctl set_policy 'somebody''s' '^${prefix}[.]task[.]ruled' '{"max-length":7}'`);
  // The API reports a queue's effective policy a few seconds late.
  const found = await eventually(
    () => findings('delivery limit'),
    (some) => some.length === 3,
    PATIENCE,
  );
  const next = (name: string) => found.find(({ cause }) => cause.includes(name))?.next;
  const set = `rabbitmqctl -p / set_policy --priority`;
  expect(next('task.endless')).toBe(
    `${set}=-1 --apply-to queues ${prefix}-worked-limit '^${prefix}[.](task|inbox)[.]' '{"delivery-limit":20}'`,
  );
  expect(next('task.ruled')).toBe(
    `${set}=0 --apply-to all somebodys '^${prefix}[.]task[.]ruled' '{"max-length":7,"delivery-limit":20}'`,
  );
  expect(next('dlq.endless')).toBe(
    `${set}=-1 --apply-to queues ${prefix}-kept-limit '^${prefix}[.](dlq[.]|unrouted|rescue|letters)' '{"delivery-limit":1000000}'`,
  );
  for (const { next: command } of found) typed(command!);
  await eventually(
    () => findings('delivery limit'),
    (left) => left.length === 0,
    PATIENCE,
  );
});

it('deletes an exchange without an alternate, and corrects the Redis configuration', async () => {
  const channel = await model.createChannel();
  await channel.assertExchange(`${prefix}.dlx`, 'topic', { durable: true });
  await channel.close();
  const [bare] = await eventually(
    () => findings('alternate exchange'),
    (some) => some.length === 1,
    PATIENCE,
  );
  typed(/then: (.*?);/.exec(bare!.next!)![1]!);
  await eventually(
    () => findings('alternate exchange'),
    (left) => left.length === 0,
    PATIENCE,
  );
  typed('redis-cli -u "$(echo "$REDIS_URL" | sed s,//:,//default:,)" config set appendonly no');
  const [lost] = await findings('store durability');
  typed(lost!.next!);
  expect(await findings('store durability')).toEqual([]);
});

it('dead letters survive the deletion of a queue of the wrong type', async () => {
  typed('MUSTER_TOPOLOGY=create muster topology apply -c old');
  const queue = `${prefix}.dlq.old`;
  const channel = await model.createChannel();
  await channel.deleteQueue(queue);
  await channel.assertQueue(queue, { durable: true });
  await channel.bindQueue(queue, `${prefix}.dlx`, '#.task.old.*');
  writeFileSync(join(folder, 'given.jsonl'), ['a', 'b', 'c'].map(aLetter).join('\n'));
  typed('muster dlq import given.jsonl');
  const messages = async () => (await channel.checkQueue(queue)).messageCount;
  expect(await messages()).toBe(3);

  const [held] = await eventually(
    () => findings('queue type'),
    ([one]) => one?.next?.includes('it holds 3 messages') === true,
    PATIENCE,
  );
  const discard = "muster dlq discard --capability old --because 'queue redeclared'";
  const [, typing] = /messages, which would be lost with it: (.*?); /.exec(held!.next!) ?? [];
  expect(typing).toBe(`muster dlq export --capability old -o letters.jsonl && ${discard}`);
  expect(held!.next).not.toContain('delete_queue');
  typed(typing!);
  const [empty] = await eventually(
    () => findings('queue type'),
    ([one]) => one?.next?.includes('delete_queue') === true,
    PATIENCE,
  );
  const removal = `rabbitmqctl -p / delete_queue --if-empty ${queue}`;
  expect(empty!.next).toBe(`stop the programs that use it, then: ${removal}; a manager declares it correctly`);
  // Messages that arrived after the doctor's check are not lost either.
  channel.sendToQueue(queue, Buffer.from('one more'));
  await eventually(messages, (count) => count === 1);
  expect(() => typed(removal)).toThrow();
  await channel.purgeQueue(queue);
  typed(removal);
  typed('MUSTER_TOPOLOGY=create muster topology apply -c old');
  typed(held!.next!.split(' and ').at(-1)!);
  expect(await messages()).toBe(3);
  await eventually(
    () => findings('queue type'),
    (left) => left.length === 0,
    PATIENCE,
  );
  await channel.close();
});

const aLetter = (run: string): string =>
  JSON.stringify({
    letter: {
      id: `${run}:1`,
      task: run,
      capability: 'old',
      reason: 'attempts_exhausted',
      error: { code: 'HANDLER_FAILED', message: 'no', retryable: false },
      fingerprint: '0123456789ab',
      attempts: 3,
      history: [],
      death: 1,
      redriven_before: 0,
      queue: `${prefix}.dlq.old`,
      died_at: '2026-01-01T00:00:00.000Z',
      bytes: 2,
      excerpt: '{}',
    },
    encoding: 'utf8',
    body: '{}',
  });

describe('when a policy cannot help', () => {
  const seen = {
    prefix: 'm',
    vhost: '/',
    version: '3.10.8',
    nodes: [],
    exchanges: [],
    policies: [],
    users: [],
    rights: [],
    topics: [],
    flags: [],
  };
  const queue = (name: string, limit: number, messages?: number) => ({
    name,
    type: 'quorum',
    arguments: { 'x-delivery-limit': limit },
    ...(messages === undefined ? {} : { messages }),
  });
  const nextOf = (one: ReturnType<typeof queue>, version = seen.version) =>
    brokerSettingsFindings({ ...seen, version, queues: [one] })[0]?.next;

  it('a queue that was declared with a bad limit is deleted only when it is empty', () => {
    expect(nextOf(queue('m.dlq.x', 20, 5))).toMatch(/^it holds 5 messages.*: muster dlq export --capability x /);
    expect(nextOf(queue('m.dlq.unknown', 20, 1))).toContain('muster dlq export --unreadable ');
    expect(nextOf(queue('m.letters', 20, 2))).toMatch(/^it holds 2 messages.*until it is empty/);
    expect(nextOf(queue('m.task.x.p0', -1))).toMatch(/^it holds an unknown number of messages/);
    for (const one of [queue('m.dlq.x', 20, 5), queue('m.letters', 20, 2), queue('m.task.x.p0', -1)])
      expect(nextOf(one)).not.toContain('delete_queue');
    expect(nextOf(queue('m.dlq.x', 20, 0))).toContain('rabbitmqctl -p / delete_queue m.dlq.x;');
  });

  it('a name that contains a shell command is not executed', () => {
    expect(nextOf(queue("m.dlq.$(reboot)'", 20, 0))).toContain(` delete_queue 'm.dlq.$(reboot)'\\'''`);
  });

  it('combines a negative limit with another limit as the broker does', () => {
    const both = { ...queue('m.task.x.p0', 20, 0), effective_policy_definition: { 'delivery-limit': -1 } };
    expect(nextOf(both)).toContain('set_policy');
    expect(nextOf(both, '4.0.0')).toBeUndefined();
  });
});
