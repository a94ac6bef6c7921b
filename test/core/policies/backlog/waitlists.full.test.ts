// What only real servers can show about waitlists: RabbitMQ's dead-lettering, a manager that is unavailable, and erasure.
// As an administrator: the tests stop the manager. redis-store.live.test.ts uses the shipped logins.

import { ingestQueue } from '../../../../src/base/bus/names.js';
import { queueOf } from '../../../../src/core/policies/backlog/waitlist/message.js';
import { capability } from '../../../../src/index.js';
import { reportLines } from '../../../../src/modules/backlog/text.js';
import { startErasure } from '../../../../src/modules/tenancy/tenants/data/erase.js';
import { exportTenant } from '../../../../src/modules/tenancy/tenants/data/export.js';
import { eventually } from '../../../support/eventually.js';
import { sampleOf } from '../../../support/seeds.js';
import { type World, world } from '../../../support/world.js';
import { publish, until, waitlisted } from './waitlists.suite.js';

let w: World;
let ran: string[];
beforeEach(async () => {
  ran = [];
  w = await world();
});
afterEach(() => w.close());

const job = capability('job').handle((_, { id }) => void ran.push(id));
const tasks = () => w.client.instance.ports.tasks;

async function fill(): Promise<void> {
  await tasks().setCap('capability:job', 1);
  await w.client.submit('job', {}, { tenant: 'acme', delayMs: 3_600_000 });
  await Promise.all([w.manager(), w.join('ann', job)]);
}

it('returns a message that leaves its waitlist to a manager, after Redis has lost the ticket', async () => {
  await fill();
  await publish(w.client, ['a'], {}, 'agent ann');
  await until(w.client, () => waitlisted(w.client));
  await w.stopManagers();
  await tasks().clearWaitlist('capability:job.p2');
  const channel = await (await w.amqp()).createChannel();
  const message = await eventually(() => channel.get(queueOf(w.prefix, 'capability:job.p2')), Boolean);
  // This dead-letters it, like its time to live.
  channel.reject(message as never, false);

  await w.manager();
  await until(w.client, () => waitlisted(w.client));
  await tasks().setCap('capability:job', undefined);
  await until(w.client, () => ran.length > 0);
  expect(await w.client.task('a')).toMatchObject({ assigned_to: 'ann', attempt: 1 });
});

it('reports the messages that wait for a manager to create their queue', async () => {
  await w.manager();
  await w.stopManagers();
  const channel = await (await w.amqp()).createConfirmChannel();
  for (const messageId of ['a', 'b'])
    channel.publish(`${w.prefix}.task`, 'task.job.p2', Buffer.from('{"capability":"job"}'), { messageId });
  await channel.waitForConfirms();
  const missed = await w.client.backlog.cancel({ capability: 'job' });
  expect([missed.changed, missed.unstored, missed.unrouted]).toEqual([0, 2, 2]);
  expect(reportLines(missed, 'cancelled')).toContainEqual(expect.stringMatching(/2 messages.*Start a manager/));

  await w.manager();
  const report = await w.client.backlog.cancel({ capability: 'job' });
  expect([report.changed, report.unstored, report.unrouted]).toEqual([2, undefined, undefined]);
});

it('reports that an unresponsive manager may hold published tasks', async () => {
  await w.manager();
  await w.stopManagers();
  const name = ingestQueue(w.prefix);
  const frozen = await (await w.amqp()).createChannel();
  await frozen.prefetch(256);
  await frozen.consume(name, () => {});
  await publish(w.client, ['a']);
  await until(w.client, async () => (await w.client.instance.ports.agents.managers()).length === 0);
  expect(await w.client.backlog.cancel({ capability: 'job' })).toMatchObject({ changed: 0, unstored: 256 });
}, 90_000);

describe('right after RabbitMQ has confirmed a burst', () => {
  const BURST = 200;
  // An order key makes the manager store them one at a time, long after it has emptied the queue.
  const task = { capability: 'job', order_key: 'key' };

  async function burst(exchange: string, routingKey: string, content: object): Promise<void> {
    const channel = await (await w.amqp()).createConfirmChannel();
    const body = Buffer.from(JSON.stringify(content));
    for (let n = 0; n < BURST; n++)
      channel.publish(`${w.prefix}.${exchange}`, routingKey, body, { messageId: `t${n}`, persistent: true });
    await channel.waitForConfirms();
  }

  it.each(
    sampleOf<[string, string, string, object]>(
      [
        ['tasks', 'task', 'task.job.p2', task],
        ['tasks over a cap', 'task', 'task.job.p2', { capability: 'job', tenant: 'capped' }],
        ['tasks without a queue', 'task', 'task.typo.p2', { ...task, capability: 'typo' }],
        ['addressed tasks', 'agent', 'ann', task],
        ['runs', 'submit', 'run', { tasks: [task] }],
      ],
      2,
    ),
  )('a dry run counts all %s, and a cancellation with its cutoff reaches them', async (_, exchange, key, content) => {
    await tasks().setCap('tenant:capped', 1);
    await Promise.all([w.manager(), w.manager()]);
    await (await w.join('ann', job)).stop();
    await burst(exchange, key, content);
    const filter = { since: new Date(0) };
    const preview = await w.client.backlog.cancel(filter, { dryRun: true });
    const report = await w.client.backlog.cancel({ ...filter, until: new Date(preview.until) });
    expect([preview.changed, preview.unstored]).toEqual([BURST, undefined]);
    expect([report.changed, report.unstored]).toEqual([BURST, undefined]);
  });

  it('a repair counts what a frozen manager may hold, although its lease is valid', async () => {
    const frozen = await w.spawnManager();
    await Promise.all([w.manager(), (await w.join('ann', job)).stop()]);
    frozen.signal('SIGSTOP');
    await burst('task', 'task.job.p2', task);
    const report = await w.client.backlog.cancel({ capability: 'job' }).finally(() => frozen.signal('SIGCONT'));
    expect(report).toMatchObject({ changed: 0, unstored: 256 });
  }, 60_000);
});

it("erases a tenant's waitlisted tasks, and starts only those of others", async () => {
  await fill();
  await publish(w.client, ['erased']);
  await publish(w.client, ['kept'], { tenant: 'beta' });
  await until(w.client, async () => (await waitlisted(w.client)) === 2);
  const erasure = await (await startErasure(w.client.instance, 'acme', { dryRun: false, actor: 'test' })).ended;
  await until(w.client, () => ran.length > 0);
  expect([erasure.status, ran, await w.client.task('erased')]).toEqual(['completed', ['kept'], undefined]);
});

it("exports a tenant's waitlisted tasks, which then still run", async () => {
  await fill();
  await publish(w.client, ['own'], { parameters: 'secret' });
  await publish(w.client, ['other'], { tenant: 'beta' });
  const run = { id: 'r', tasks: ['beta', 'acme'].map((tenant) => ({ key: tenant, capability: 'job', tenant })) };
  const body = Buffer.from(JSON.stringify(run));
  await w.client.instance.ports.bus.publish({ exchange: `${w.prefix}.submit`, routingKey: 'run', body });
  await until(w.client, async () => (await waitlisted(w.client)) === 3);
  const lines: { kind?: string; task?: string }[] = [];
  await exportTenant(w.client.instance, 'acme', { actor: 'test', write: (line) => void lines.push(line) });
  expect(
    lines.filter(({ kind }) => kind === 'waitlisted').sort((a, b) => a.task!.localeCompare(b.task!)),
  ).toMatchObject([
    { task: 'own', body: { parameters: 'secret' } },
    { task: 'r.acme', body: { tenant: 'acme' } },
  ]);
  await tasks().setCap('capability:job', undefined);
  await until(w.client, () => ran.length === 4);
});

it("forecasts the counts of an erasure for a tenant's waitlisted tasks and runs", async () => {
  await tasks().setCap('capability:job', 1);
  await w.client.submit('job', {}, { tenant: 'beta', delayMs: 3_600_000 });
  await w.manager();
  await (await w.join('ann', job)).stop();
  await publish(w.client, ['a', 'b', 'c']);
  const run = { tasks: ['acme', 'acme', 'beta'].map((tenant, n) => ({ key: `k${n}`, capability: 'job', tenant })) };
  const body = Buffer.from(JSON.stringify(run));
  await w.client.instance.ports.bus.publish({ exchange: `${w.prefix}.submit`, routingKey: 'run', body });
  await until(w.client, async () => (await waitlisted(w.client)) === 4);
  for (const dryRun of [true, false]) {
    const { counts } = await (await startErasure(w.client.instance, 'acme', { dryRun, actor: 'test' })).ended;
    // The messages are the four on the waitlists, and the originals of the three tasks.
    expect({ dryRun, ...counts }).toMatchObject({ dryRun, unfinished: 5, tasks: 5, messages: 7 });
  }
}, 60_000);
