// Topic triggers, in memory.
import { subscriptionQueue } from '../../../../src/base/bus/topology.js';
import { untrustedFrom } from '../../../../src/core/queue/task/untrusted/contract.js';
import { agent, type Client, capability, connect } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';
import { eventually } from '../../../support/eventually.js';

let client: Client;
beforeEach(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
});
afterEach(() => client.close());

/** Oldest first. */
const deliveries = (name: string, count: number) =>
  eventually(
    async () => (await client.triggers.get(name))!.deliveries!.reverse(),
    (all) => all.length >= count,
  );

it('starts a task for each matching event, and passes on its mark', async () => {
  const when = { topic: 'build.*', match: '${event.data.ok}' };
  const task = { capability: 'deploy', parameters: { sha: '${event.data.sha}', on: '${delivery.type}' } };
  expect(await client.triggers.set({ name: 'built', when, task })).not.toHaveProperty('problem');
  const traceparent = `00-${'1'.repeat(32)}-${'1'.repeat(16)}-01`;
  const outside = client.onBehalfOf({ traceparent, untrusted: untrustedFrom('webhook:pr') });
  await client.publish('build.finished', { ok: false });
  for (const from of [client, client, outside]) await from.publish('build.finished', { ok: true, sha: 'a1' });
  const [ignored, ...started] = await deliveries('built', 4);
  expect(ignored).toMatchObject({ outcome: 'ignored', reason: '${event.data.ok} is false' });
  const tasks = await Promise.all(started.map((one) => client.instance.ports.tasks.find(one.task!)));
  expect(tasks.map((one) => one?.untrusted?.source)).toEqual([undefined, undefined, 'webhook:pr']);
  expect(tasks[0]?.parameters).toEqual({ sha: 'a1', on: 'build.finished' });
  expect(new Set(tasks.map((one) => one?.id)).size).toBe(3);
});

it("reads another program's long integer as a string", async () => {
  await client.triggers.set({ name: 'a', when: { topic: 'paid' }, task: { capability: 'work' } });
  const body = Buffer.from('{"id":1234567890123456789}');
  await client.instance.ports.bus.publish({ exchange: 'muster.event', routingKey: 'event.paid', body });
  const [{ task } = {}] = await deliveries('a', 1);
  expect((await client.task(task!))!.parameters).toEqual({ id: '1234567890123456789' });
});

it('ends a cycle of triggers, also through subtasks', async () => {
  const player = await agent('player', [
    capability('ping').handle(async (_, context) => void (await context.client.submit('relay', {}))),
    capability('relay').handle((_, context) => context.client.publish('pinged', {})),
    capability('pong').handle((_, context) => context.client.publish('ponged', {})),
  ]).start(client);
  await Promise.all([
    client.triggers.set({ name: 'a', when: { topic: 'ponged' }, task: { capability: 'ping' } }),
    client.triggers.set({ name: 'b', when: { topic: 'pinged' }, task: { capability: 'pong' } }),
  ]);
  await client.publish('ponged', {});
  expect(await deliveries('a', 2)).toMatchObject([
    { outcome: 'started' },
    { outcome: 'ignored', reason: "the trigger's own work caused it (a -> b -> a)" },
  ]);
  await player.stop();
});

it("does not react to Muster's events about its own tasks", async () => {
  await client.triggers.set({ name: 'audit', when: { topic: 'task.submitted' }, task: { capability: 'audit' } });
  await client.submit('work', {});
  expect((await deliveries('audit', 2)).map(({ outcome }) => outcome)).toEqual(['started', 'ignored']);
});

it('continues after an event whose task is invalid, and follows a changed topic', async () => {
  const task = { capability: 'work', labels: { text: '${event.data}' } };
  await client.triggers.set({ name: 'a', when: { topic: 'old' }, task });
  await client.publish('old', 'x'.repeat(300));
  await client.publish('old', 'x');
  await deliveries('a', 2);
  await client.triggers.set({ name: 'a', when: { topic: 'new' }, task });
  for (const topic of ['old', 'new']) await client.publish(topic, 'x');
  expect((await deliveries('a', 3)).map(({ type, outcome }) => `${type} ${outcome}`)).toEqual([
    'old failed',
    'old started',
    'new started',
  ]);
});

it('delays events above the rate limit, and loses none', async () => {
  const manual = await ManualWorld.open();
  const { triggers } = manual.client;
  await manual.until(
    triggers.set({ name: 'a', when: { topic: 'a' }, task: { capability: 'work' }, most_per_minute: 2 }),
  );
  for (let n = 0; n < 5; n++) await manual.until(manual.client.publish('a', n));
  await manual.advance(1000);
  expect((await triggers.get('a'))?.fired).toBe(2);
  await manual.advance(120_000);
  expect((await triggers.get('a'))?.fired).toBe(5);
  await manual.close();
});

it('takes equal events for duplicates only if they have the same id', async () => {
  await client.triggers.set({ name: 'a', when: { topic: 'door' }, task: { capability: 'work' } });
  const event = { exchange: 'muster.event', routingKey: 'event.door', body: Buffer.from('{"open":true}') };
  for (const messageId of [undefined, undefined, 'm', 'm'])
    await client.instance.ports.bus.publish({ ...event, messageId });
  expect((await deliveries('a', 4)).map(({ outcome }) => outcome)).toEqual([
    'started',
    'started',
    'started',
    'duplicate',
  ]);
});

it.each(['changed', 'removed'])('keeps the matching backlog of a %s trigger for a replay', async (how) => {
  const manual = await ManualWorld.open();
  const { triggers, deadLetters, instance } = manual.client;
  const task = { capability: 'work' };
  const when = { topic: 'old', match: '${event.data.ok}' };
  await manual.until(triggers.set({ name: 'a', when, task, most_per_minute: 1 }));
  const { queue } = (await instance.ports.triggers.find('a'))!;
  for (let n = 0; n < 30; n++) await manual.until(manual.client.publish('old', { ok: n % 2 === 0 }));
  await manual.advance(1000);
  const change = () => manual.until(triggers.set({ name: 'a', when: { topic: 'new' }, task }));
  await (how === 'changed' ? change() : manual.until(triggers.remove('a')));
  await manual.until(manual.client.publish('old', { ok: true }));
  await manual.advance(20_000);
  expect((await manual.until(deadLetters.list({}))).items).toHaveLength(14);
  expect(await instance.ports.bus.inspect(subscriptionQueue('muster', `trigger.a.${queue}`))).toBeUndefined();
  await manual.until(triggers.set({ name: 'a', when: { topic: 'new', match: '${event.data.paid}' }, task }));
  await manual.until(deadLetters.replay({ capability: 'muster-trigger' }));
  await manual.advance(5000);
  expect((await manual.until(deadLetters.list({}))).items).toHaveLength(14);
  await change();
  await manual.until(deadLetters.replay({ capability: 'muster-trigger' }));
  await manual.advance(5000);
  expect(await manual.client.tasks(task)).toHaveLength(15);
  await manual.close();
});

it('keeps the waiting events that only an earlier filter accepts for a replay', async () => {
  const manual = await ManualWorld.open();
  const { triggers, deadLetters } = manual.client;
  const accept = (colour: string, most_per_minute: number) => {
    const when = { topic: 'lamp', match: `\${event.data == '${colour}'}` };
    return manual.until(triggers.set({ name: 'a', when, task: { capability: 'work' }, most_per_minute }));
  };
  const publish = async (...colours: string[]) => {
    for (const colour of colours) await manual.until(manual.client.publish('lamp', colour));
    await manual.advance(1000);
  };
  await accept('red', 1);
  await publish('red', 'red', 'red', 'green', 'blue');
  await accept('green', 100);
  await publish('red');
  await manual.advance(90_000);
  expect((await triggers.get('a'))?.fired).toBe(2);
  expect((await manual.until(deadLetters.list({}))).items).toHaveLength(2);
  await manual.close();
});
