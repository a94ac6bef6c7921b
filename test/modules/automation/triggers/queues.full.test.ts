// Triggers on another application's queue, on real servers and with the logins of `muster access apply`.
import { randomBytes } from 'node:crypto';
import { gunzipSync } from 'node:zlib';
import type { ConfirmChannel, Options } from 'amqplib';
import { type Client, capability } from '../../../../src/index.js';
import { json, muster } from '../../../interfaces/cli/terminal.js';
import { DeployedWorld } from '../../../support/deployed-world.js';
import { eventually } from '../../../support/eventually.js';
import { serving } from '../../../support/http.js';

jest.setTimeout(120_000);

let w: DeployedWorld;
let operator: Client;
let application: ConfirmChannel;
const queues: string[] = [];

beforeAll(async () => {
  w = await DeployedWorld.open();
  operator = await w.connect('operator');
  application = await (await w.admin.amqp()).createConfirmChannel();
});
afterAll(async () => {
  for (const { name } of await operator.triggers.list()) await operator.triggers.remove(name);
  for (const queue of queues) await application.deleteQueue(queue);
  await w.close();
});

const run = (...words: string[]) => muster(words, w.logins.as('operator'));
const document = async (...words: string[]) => (await json(words, w.logins.as('operator'))).document;
const grant = () => w.logins.apply({ users: [{ name: 'manager', role: 'manager', queues }] });

/** Its name has characters that mean something in a permission's pattern. */
async function ownQueue(name: string, type = 'quorum'): Promise<string> {
  const queue = `Shop (${w.admin.prefix}).${name}+`;
  await application.assertQueue(queue, { arguments: { 'x-queue-type': type } });
  queues.push(queue);
  return queue;
}

async function publish(queue: string, bodies: readonly unknown[], options: Options.Publish = {}): Promise<void> {
  for (const body of bodies)
    application.sendToQueue(queue, Buffer.isBuffer(body) ? body : Buffer.from(JSON.stringify(body)), options);
  await application.waitForConfirms();
}

async function untilInputs(trigger: string, count: number): Promise<unknown[]> {
  const tasks = await eventually(
    () => operator.tasks({ labels: { trigger }, limit: 1000 }),
    (found) => found.length >= count,
  );
  return Promise.all(tasks.map(async ({ id }) => (await operator.task(id))!.parameters));
}

async function untilDeadLetter(trigger: string) {
  const [task] = await eventually(
    () => operator.tasks({ labels: { trigger_delivery: trigger }, states: ['dead'] }),
    (found) => found.length > 0,
  );
  await w.admin.until('letter.kept', { letter: `${task!.id}:1` });
  return (await operator.task(task!.id))!;
}

const untilNeed = (trigger: string, kind: string | undefined) =>
  eventually(
    async () => (await document('status')).needs.find((need: { trigger?: string }) => need.trigger === trigger),
    (need) => need?.kind === kind,
    { everyMs: 500 },
  );

it('reports a missing permission and a deleted queue, and resumes after each', async () => {
  const queue = await ownQueue('faults', 'classic');
  await publish(queue, [1]);
  const { err } = await run('trigger', 'set', 'faults', '--queue', queue, '-c', 'work');
  expect(err).toContain("add it to 'queues' of their user in the roster");
  await untilNeed('faults', 'trigger_unread');
  await grant();
  expect(await untilInputs('faults', 1)).toEqual([1]);

  await application.deleteQueue(queue);
  expect((await untilNeed('faults', 'trigger_unread')).detail).toContain('does not exist');
  expect(await w.admin.client.instance.ports.bus.inspect(queue)).toBeUndefined();
  await application.assertQueue(queue);
  await publish(queue, [2]);
  expect(await untilInputs('faults', 2)).toEqual(expect.arrayContaining([1, 2]));
  await untilNeed('faults', undefined);

  await operator.triggers.remove('faults');
  await eventually(
    () => application.checkQueue(queue),
    ({ consumerCount }) => consumerCount === 0,
  );
});

it('names an exclusive consumer, and reads the queue when that has left', async () => {
  const queue = await ownQueue('exclusive', 'classic');
  await grant();
  const { consumerTag } = await application.consume(queue, () => undefined, { exclusive: true });
  await operator.triggers.set({ name: 'exclusive', when: { queue }, task: { capability: 'work' } });
  expect((await untilNeed('exclusive', 'trigger_unread')).detail).toContain('has an exclusive consumer');
  await application.cancel(consumerTag);
  await publish(queue, [1]);
  expect(await untilInputs('exclusive', 1)).toEqual([1]);
});

it('reads a quorum queue that is deleted and immediately declared again', async () => {
  const queue = await ownQueue('recreated');
  await grant();
  await operator.triggers.set({ name: 'recreated', when: { queue }, task: { capability: 'work' } });
  await publish(queue, [0]);
  await untilInputs('recreated', 1);
  await application.deleteQueue(queue);
  await application.assertQueue(queue, { arguments: { 'x-queue-type': 'quorum' } });
  await publish(queue, Array(20).fill(1));
  expect(await untilInputs('recreated', 21)).toHaveLength(21);
});

it('shows tables, lists and byte strings in headers, and no rounded integer', async () => {
  const queue = await ownQueue('headers');
  await grant();
  const parameters = { headers: '${delivery.headers}', priority: '${delivery.properties.priority}' };
  await operator.triggers.set({ name: 'headers', when: { queue }, task: { capability: 'work', parameters } });
  const headers = { host: { pid: 7 }, limits: [null, 5], 'ce:id': Buffer.from('e1'), snowflake: 2 ** 60 };
  await publish(queue, [{}], { headers, priority: 3 });
  expect(await untilInputs('headers', 1)).toMatchObject([
    { headers: { host: { pid: 7 }, limits: [null, 5], ce_id: 'e1', snowflake: null }, priority: 3 },
  ]);
});

it('lets an operator correct and replay an unreadable message, once', async () => {
  const queue = await ownQueue('unreadable');
  await grant();
  const input = '["${event.order}","${delivery.headers.shop}"]';
  await run('trigger', 'set', 'unreadable', '--queue', queue, '--id', '${event.order}', '-c', 'work', '-i', input);
  await publish(queue, [Buffer.from('order=7')], { headers: { shop: 'north' } });
  const dead = await untilDeadLetter('unreadable');
  expect(dead.parameters).toMatchObject({ text: 'order=7', message: { headers: { shop: 'north' } } });
  expect((await run('status')).out).toContain(`muster dlq edit ${dead.id} --replay`);
  expect(await run('dlq', 'edit', dead.id, '--set', 'event={"order":7}')).toMatchObject({ code: 0 });
  expect(await run('dlq', 'replay', '--capability', 'muster-trigger')).toMatchObject({ code: 0 });
  await operator.result(dead.id);
  await publish(queue, [{ order: 7 }, { order: 8 }], { headers: { shop: 'south' } });
  await eventually(
    () => operator.triggers.get('unreadable'),
    (trigger) => trigger?.deliveries?.some(({ outcome }) => outcome === 'duplicate') === true,
  );
  expect((await untilInputs('unreadable', 2)).sort()).toEqual([
    [7, 'north'],
    [8, 'south'],
  ]);
});

it('keeps a message that is too large for a task whole, without a blob store', async () => {
  const queue = await ownQueue('large');
  await grant();
  await operator.triggers.set({ name: 'large', when: { queue }, task: { capability: 'work' } });
  const large = { order: 7, scan: 'page '.repeat(400_000) };
  await publish(queue, [large]);
  const dead = await untilDeadLetter('large');
  const { bytes } = dead.parameters as { bytes: string };
  expect(JSON.parse(gunzipSync(Buffer.from(bytes, 'base64')).toString())).toEqual(large);
  const task = { capability: 'work', parameters: '${event.order}' };
  await operator.triggers.set({ name: 'large', when: { queue }, task });
  await operator.deadLetters.replay({ task: dead.id });
  expect(await untilInputs('large', 1)).toEqual([7]);

  await publish(queue, [randomBytes(1_200_000), { order: 8 }]);
  await untilInputs('large', 2);
  expect((await untilNeed('large', 'trigger_waiting')).detail).toContain('Add a blob store');
  await eventually(
    () => operator.triggers.get('large'),
    (trigger) => trigger?.backlog === 1,
  );
  await operator.triggers.remove('large');
  await eventually(
    () => application.checkQueue(queue),
    ({ messageCount }) => messageCount === 1,
  );
});

it('counts what waits behind a queue trigger and a topic trigger in status, the views and the metrics', async () => {
  const queue = await ownQueue('limited');
  await grant();
  await operator.instance.ports.tasks.setCap('capability:capped', 1);
  const task = { capability: 'capped' };
  await operator.triggers.set({ name: 'by-queue', when: { queue }, task });
  await operator.triggers.set({ name: 'by-topic', when: { topic: 'paid' }, task });
  await operator.submit('capped', {});
  await publish(queue, Array(30).fill({}));
  for (let n = 0; n < 20; n++) await operator.publish('paid', n);
  const counts = async () =>
    (await document('trigger', 'list')).flatMap(({ name, backlog }: { name: string; backlog: number }) =>
      name.startsWith('by-') ? [backlog] : [],
    );
  await eventually(counts, (found) => found.join() === '30,20', { everyMs: 500 });
  expect((await run('status')).out).toMatch(/by-queue is behind, 30 messages.*by-topic is behind, 20 messages/s);
  expect((await run('trigger', 'show', 'by-queue')).out).toMatch(/backlog +30\n.*waiting for +.*capability:capped/);
  const http = await serving(w.admin.client);
  const metrics = await (await fetch(`${http.api.url}/metrics`)).text();
  await http.stop();
  expect(metrics).toContain('muster_subscription_backlog{subscription="trigger.by-queue"} 30');
  expect(metrics).toContain('muster_subscription_backlog{subscription="trigger.by-topic"} 20');
});

it.each(['quorum', 'classic'])(
  'keeps the order of each key in a %s queue while managers are replaced',
  async (type) => {
    const queue = await ownQueue(`ordered-${type}`, type);
    await grant();
    const ran: { key: number; n: number }[] = [];
    const worker = await w.join(`worker-${type}`, [
      capability('ordered').handle((input) => void ran.push(input as never)),
    ]);
    const sent = Array.from({ length: 60 }, (_, n) => ({ key: n % 3, n }));
    const task = { capability: 'ordered', order_key: 'k${event.key}' };
    // The cap makes the manager hold messages when it stops.
    await operator.instance.ports.tasks.setCap('capability:ordered', 20);
    await operator.queues.pause('ordered');
    await operator.triggers.set({ name: type, when: { queue }, task, most_per_minute: 10_000 });
    await publish(queue, sent);
    await untilNeed(type, 'trigger_waiting');
    await w.admin.stopManagers();
    await Promise.all([1, 2].map(() => w.admin.manager(w.logins.as('manager'))));
    await operator.queues.resume('ordered');
    await eventually(
      () => ran.length,
      (count) => count >= sent.length,
      { withinMs: 90_000 },
    );
    await worker.stop();
    const byKey = (list: typeof sent) => list.toSorted((a, b) => a.key - b.key);
    expect(byKey(ran)).toEqual(byKey(sent));
  },
);
