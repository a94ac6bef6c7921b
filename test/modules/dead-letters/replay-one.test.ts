// Each dead letter is replayed independently: handling of store responses and of unreadable bodies.

import { connect } from '../../../src/app/client/connect.js';
import type { MemoryPorts } from '../../../src/app/memory-stores.js';
import { StoreUnavailable } from '../../../src/base/errors/errors.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { resultOfRedrive } from '../../../src/modules/dead-letters/replay-one.js';
import { eventually } from '../../support/eventually.js';
import { aLetter } from '../../support/letter-of.js';

const settings = { MUSTER_PREFIX: 'redeem', MUSTER_LOG_LEVEL: 'silent', MUSTER_TRACES: 'none' };

describe('the redrive response', () => {
  it('keeps the dead letter of an expired task that is not swept yet', () => {
    expect(resultOfRedrive({ outcome: 'not_dead', state: 'expired' }, 't')).toMatchObject({
      outcome: 'refused',
      code: 'EXPIRED',
      isObsolete: false,
    });
  });

  it('settles the dead letter of a task that has moved past that failure', () => {
    for (const answer of [
      { outcome: 'not_dead', state: 'completed' },
      { outcome: 'superseded', state: 'ready', deaths: 1 },
    ] as const)
      expect(resultOfRedrive(answer, 't')).toMatchObject({ outcome: 'refused', code: 'SUPERSEDED', isObsolete: true });
    expect(resultOfRedrive({ outcome: 'fell' }, 't')).toMatchObject({ outcome: 'refused', isObsolete: false });
  });
});

it('rejects only the dead letter whose body is not a task, and replays the others', async () => {
  const client = await connect({ memory: true, settings });
  const desk = await DeadLetters.of(client.instance, 'ann');
  const { bus, letters } = client.instance.ports;
  const bodies = ['no JSON', 'null', '[]', '"text"', '{"capability":"work","parameters":{}}'];
  const queue = 'redeem.dlq.work';
  await bus.declare({
    exchanges: [],
    queues: [{ name: queue, kind: 'quorum' }],
    bindings: [],
  });
  for (const [i, body] of bodies.entries()) {
    const letter = aLetter(`stray-${i}`, { task: `stray-${i}`, queue, capability: 'work' });
    const died = { 'x-muster-died-at': letter.died_at, 'x-muster-letter': letter.id, 'x-muster-given-up': true };
    await bus.publish({
      exchange: '',
      routingKey: queue,
      body: Buffer.from(body),
      messageId: letter.id,
      headers: died,
    });
    await letters.keep([letter]);
  }
  const report = await desk.replay({ filter: {} });
  expect(report).toMatchObject({ redriven: 1, left: 0 });
  expect(report.stopped).toBeUndefined();
  expect(report.refused.map(({ code }) => code)).toEqual(['MALFORMED', 'MALFORMED', 'MALFORMED', 'MALFORMED']);
  expect(await client.task('stray-4')).toMatchObject({ status: 'ready', capability: 'work' });
  const moved = await desk.replay({ filter: {}, to: { capability: 'other' } });
  expect(moved.refused).toHaveLength(4);
  await client.close();
});

describe('a third-party message', () => {
  const queue = 'redeem.dlq.unknown';
  /** Dead letters of rejected messages, with their original properties and headers. */
  async function asides(
    source: string,
    ...messages: { body: string; type?: string; headers?: Record<string, string> }[]
  ) {
    const client = await connect({ memory: true, settings: { ...settings, MUSTER_PREFIX: `redeem-${source}` } });
    const { bus, letters } = client.instance.ports;
    await bus.declare({ exchanges: [], queues: [{ name: queue, kind: 'quorum' }], bindings: [] });
    for (const [i, { body, headers, ...rest }] of messages.entries()) {
      const letter = aLetter(`aside-${i}`, {
        queue,
        source,
        capability: 'unknown',
        bytes: body.length,
        excerpt: body.slice(0, 300),
      });
      const about = { 'x-muster-died-at': letter.died_at, 'x-muster-letter': letter.id, 'x-muster-source': source };
      const sent = { exchange: '', routingKey: queue, body: Buffer.from(body), ...rest };
      await bus.publish({ ...sent, headers: { ...headers, ...about } });
      await letters.keep([letter]);
    }
    return { client, desk: await DeadLetters.of(client.instance, 'ann') };
  }

  it('is replayed with its type and headers, even after an edit', async () => {
    const { client, desk } = await asides('result', { body: '{"agent_id":"zoe"}', type: 'agent.heartbeat' });
    expect(await desk.replay({ filter: {} })).toMatchObject({ redriven: 1, refused: [] });
    await client.close();

    const body = '{"capability":"work","parameters":{"n":1}}';
    const event = await asides('task', { body, headers: { cloudEvents_id: 'order-7', CC: 'everybody' } });
    const opened = await event.desk.show('aside-0');
    await event.desk.edit(opened, { capability: 'work', parameters: { n: 2 } });
    expect(await event.desk.replay({ filter: {} })).toMatchObject({ redriven: 1, refused: [] });
    expect(await event.client.task('order-7')).toMatchObject({ capability: 'work', parameters: { n: 2 } });
    await event.client.close();
  });

  it('is removed from its queue before the next batch is read', async () => {
    const heartbeat = { body: '{"agent_id":"zoe"}', type: 'agent.heartbeat' };
    const { client, desk } = await asides('result', ...Array.from({ length: 300 }, () => heartbeat));
    const { broker } = (client.instance.ports as MemoryPorts).world;
    const depths = new Map<number, number>();
    const onProgress = ({ done }: { readonly done: number }): void => {
      const [depth] = broker.depths().filter((one) => one.queue === queue);
      depths.set(done, depth!.ready + depth!.unsettled);
    };
    expect(await desk.replay({ filter: {}, onProgress })).toMatchObject({ redriven: 300 });
    expect([depths.get(1), depths.get(299)]).toEqual([300, 44]);
    await client.close();
  });
});

it('searches the whole body of a task, and the start of other bodies', async () => {
  const client = await connect({ memory: true, settings: { ...settings, MUSTER_PREFIX: 'redeem-text' } });
  const desk = await DeadLetters.of(client.instance, 'ann');
  const { tasks, letters } = client.instance.ports;
  const far = `${'x'.repeat(1000)} Order-4711`;
  for (const [n, say] of ['nothing', far].entries()) {
    const { id } = await client.submit('work', { n, say }, { requiresApproval: true });
    await tasks.cancel(id, { state: 'dead', reason: 'deadline' });
  }
  await eventually(
    () => letters.count(),
    (count) => count === 2,
    { withinMs: 10_000 },
  );
  await letters.keep([aLetter('aside-1', { bytes: 2000, excerpt: 'x'.repeat(300) })]);
  // A plan for many dead letters does not hold all their bodies.
  expect((await desk.plan({ filter: {} })).map(({ body }) => body)).toEqual([undefined, undefined, undefined]);
  const found = await desk.select({ text: 'order-4711' });
  expect(found.map(({ excerpt }) => excerpt.includes('xxx'))).toEqual([true]);
  expect(found[0]!.task).toBeDefined();
  expect(await desk.select({ text: 'order-4711', reason: 'timeout' })).toEqual([]);
  await client.close();
});

it('discards dead letters page by page, and journals the count if interrupted', async () => {
  const client = await connect({ memory: true, settings: { ...settings, MUSTER_PREFIX: 'redeem-pages' } });
  const desk = await DeadLetters.of(client.instance, 'ann');
  const { letters, journal } = client.instance.ports as MemoryPorts;
  await letters.keep(Array.from({ length: 1000 }, (_, n) => aLetter(`aside-${n}`)));
  const off = client.instance.emitter.on(({ event }) => {
    if (event === 'letter.discarded') jest.spyOn(letters, 'settle').mockRejectedValue(StoreUnavailable('it is down'));
  });
  await expect(desk.discard({}, 'nonsense')).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
  off();
  jest.restoreAllMocks();
  const left = await letters.count();
  expect(left).toBeGreaterThan(0);
  const [entry] = await journal.read({ limit: 1 });
  expect(entry).toMatchObject({ action: 'letter.discard', outcome: `${1000 - left} discarded` });
  expect(await desk.discard({}, 'nonsense', 3)).toMatchObject({ discarded: { length: 3 } });
  await client.close();
});
