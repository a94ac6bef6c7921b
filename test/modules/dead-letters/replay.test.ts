// Dead letter operations in memory, without servers.
import { Readable } from 'node:stream';
import { agent } from '../../../src/app/agent/define.js';
import type { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import type { MemoryPorts } from '../../../src/app/memory-stores.js';
import { deadLetterQueue, malformedQueue, submitQueue } from '../../../src/base/bus/topology.js';
import type { ExportedLetter } from '../../../src/core/queue/dead-letters/contract.js';
import { capability } from '../../../src/core/worker/capability.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { eventually } from '../../support/eventually.js';

/** The journal also records agents that join and leave. */
const isOfLetters = ({ action }: { readonly action: string }): boolean => action.startsWith('letter.');

const settings = { MUSTER_PREFIX: 'dlq-memory', MUSTER_LOG_LEVEL: 'silent', MUSTER_TRACES: 'none' };
let client: Client;
let desk: DeadLetters;
let healthy = false;
const work = capability('work', { retry: { max_attempts: 1 } }).handle((input) => {
  if (!healthy) throw Object.assign(new Error('not now'), { code: 'NOT_NOW' });
  return input;
});

beforeEach(async () => {
  healthy = false;
  client = await connect({ memory: true, settings });
  desk = await DeadLetters.of(client.instance, 'ann');
});
afterEach(() => client.close());

it('tasks and messages become dead letters, are replayed, and leave their queues', async () => {
  const host = await connect({ memory: true, settings });
  const ann = await agent('ann', work).start(host);
  const { bus, letters, journal } = client.instance.ports;
  const task = await client.submit('work', { n: 1 });
  expect(await client.outcome(task)).toMatchObject({ status: 'dead' });
  await bus.publish({ exchange: '', routingKey: submitQueue('dlq-memory'), body: Buffer.from('no JSON') });
  await eventually(
    () => letters.count(),
    (count) => count === 2,
  );
  expect((await desk.groups({})).map(({ code }) => code).sort()).toEqual(['MALFORMED', 'NOT_NOW']);
  healthy = true;
  const report = await desk.replay({ filter: {}, canary: 1 });
  expect(report).toMatchObject({ redriven: 1, refused: [{ code: 'MALFORMED' }] });
  expect(await client.result(task)).toEqual({ n: 1 });
  await desk.discard({ unreadable: true }, 'nonsense');
  expect(await desk.select({})).toEqual([]);
  for (const queue of [deadLetterQueue('dlq-memory', 'work'), malformedQueue('dlq-memory')])
    expect(await bus.inspect(queue)).toMatchObject({ messages: 0 });
  expect(
    (await journal.read({ limit: 10 })).filter(isOfLetters).map(({ action, outcome }) => [action, outcome]),
  ).toEqual([
    ['letter.replay', 'begun'],
    ['letter.replay', '1 redriven, 1 refused, 0 left'],
    ['letter.discard', '1 discarded'],
  ]);
  await ann.stop();
  await host.close();
});

it.each([
  ['groups', async () => (await desk.groups({})).length],
  ['replay', async () => (await desk.replay({ filter: {} })).redriven],
  ['discard', async () => (await desk.discard({}, 'nonsense')).discarded.length],
] as const)('%s waits for the dead letters of tasks that just died', async (_, count) => {
  const { broker } = (client.instance.ports as MemoryPorts).world;
  const { id } = await client.submit('work', {});
  // No dead letter can be published.
  broker.block();
  await client.instance.ports.tasks.cancel(id, { state: 'dead', reason: 'deadline' });
  const counted = count();
  broker.unblock();
  expect(await counted).toBe(1);
});

it('a rejected dead letter does not count as a canary', async () => {
  const host = await connect({ memory: true, settings });
  const ann = await agent('ann', work).start(host);
  const { bus, letters } = client.instance.ports;
  await bus.publish({ exchange: '', routingKey: submitQueue('dlq-memory'), body: Buffer.from('no JSON') });
  await eventually(
    () => letters.count(),
    (count) => count === 1,
  );
  expect(await desk.replay({ filter: {}, canary: 1 })).toMatchObject({ redriven: 0, left: 0, stopped: 'canary' });
  for (let n = 0; n < 3; n += 1) {
    const task = await client.submit('work', { n });
    await client.outcome(task);
  }
  await eventually(
    () => letters.count(),
    (count) => count === 4,
  );
  const report = await desk.replay({ filter: {}, canary: 1 });
  expect(report).toMatchObject({ redriven: 1, refused: [{ code: 'MALFORMED' }], left: 2, stopped: 'canary' });
  expect(report.canary).toEqual({ completed: 0, failed: 1, undecided: 0 });
  await ann.stop();
  await host.close();
});

it('an import restores only valid dead letters, with their edits', async () => {
  const host = await connect({ memory: true, settings });
  const ann = await agent('ann', work).start(host);
  const task = await client.submit('work', { n: 1 });
  await client.outcome(task);
  const id = `${task.id}:1`;
  await eventually(
    () => client.instance.ports.letters.find(id),
    (letter) => letter !== undefined,
  );
  await desk.edit(await desk.show(id), { n: 2 });
  const lines: ExportedLetter[] = [];
  await desk.export({}, (line) => void lines.push(line));
  await desk.discard({}, 'by mistake');
  const [line] = lines as [ExportedLetter];
  for (const wrong of [{ died_at: 'yesterday' }, { id: 'other:1' }, { id: `${task.id}:2` }, { death: 0 }]) {
    const bad = JSON.stringify({ ...line, letter: { ...line.letter, ...wrong } });
    await expect(desk.import(Readable.from([bad]))).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  }
  expect(await desk.import(Readable.from([JSON.stringify(line)]))).toMatchObject({ imported: 1 });
  expect(await desk.show(id)).toMatchObject({ payload: { n: 2 }, edits: line.edits });
  healthy = true;
  expect(await desk.replay({ filter: {} })).toMatchObject({ redriven: 1 });
  expect(await client.result(task)).toEqual({ n: 2 });
  await ann.stop();
  await host.close();
});

it('a canary detects the same failure even if its message was truncated', async () => {
  const long = capability('long', { retry: { max_attempts: 1 } }).handle(() => {
    const error = new Error('Ошибка');
    error.stack = `Error: Ошибка\n${Array.from({ length: 60 }, (_, i) => `    at рекурсия${i} (/srv/app/main.js:${i}:7)`).join('\n')}`;
    throw error;
  });
  const ann = await agent('ann', long).start(client);
  const tasks = await Promise.all([1, 2, 3].map((n) => client.submit('long', { n })));
  await Promise.all(tasks.map((task) => client.outcome(task)));
  await eventually(
    () => client.instance.ports.letters.count(),
    (count) => count === 3,
  );
  expect(await desk.replay({ filter: {}, canary: 1 })).toMatchObject({ redriven: 1, left: 2, stopped: 'canary' });
  await ann.stop();
});
