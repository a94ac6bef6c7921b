// Retention spares what unfinished work refers to, and deletes it afterwards. In memory, on a manual clock.
import { type Artifact, capability, NonRetryableError, workflow } from 'muster';
import type { MemoryBlobStore } from '../../../../src/core/data/blobs/memory-store.js';
import { purge } from '../../../../src/modules/storage/retention/purge.js';
import {
  DAY,
  HOUR,
  offer,
  replay,
  result,
  start,
  useManualWorld,
  world,
} from '../../../core/worker/manual-workflows.js';

useManualWorld();
jest.setTimeout(60_000);

/** In steps of an hour, since a longer one would skip checks. */
async function pass(ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= HOUR) await world.advance(HOUR);
}

describe('an artifact', () => {
  const artifacts = () =>
    [...(world.client.instance.ports.blobStore as MemoryBlobStore).blobs.keys()].filter((key) =>
      key.includes('/artifact'),
    );
  let sent: string[];
  let isServerUp: boolean;
  let exported: string;
  let file: Artifact;
  const send = async (given: unknown): Promise<void> => {
    if (!isServerUp) throw new NonRetryableError('The server is down');
    sent.push(String(await world.client.artifacts.bytes(given as Artifact)));
  };

  beforeEach(async () => {
    sent = [];
    isServerUp = true;
    await offer(
      capability('export').handle((_, context) => context.artifact('invoice.csv', 'ann,25')),
      capability('mail').handle(send),
      workflow('by-event', async (_, flow) => {
        const received = await flow.event('file');
        await flow.sleep('wait', 30 * HOUR);
        await flow.step('send', () => send(received));
      }),
      workflow('by-decision', async (_, flow) => {
        const { data } = await flow.decision('file');
        await flow.sleep('wait', 30 * HOUR);
        await flow.step('send', () => send(data));
      }),
      workflow('by-name', async (_, flow) => {
        const found = await flow.step('find', () => flow.context.client.artifacts.get(exported, 'invoice.csv'));
        await flow.sleep('wait', 30 * HOUR);
        await flow.step('send', () => send(found));
      }),
    );
    exported = await start('export');
    file = (await result(exported)) as Artifact;
  });

  it.each<[string, () => Promise<unknown>]>([
    ['the input of a task', () => start('mail', file, { delayMs: 30 * HOUR })],
    [
      'the input of a task of a run',
      () => world.client.run({ tasks: [{ key: 'a', capability: 'mail', parameters: file, delay_ms: 30 * HOUR }] }),
    ],
    ['an event of a workflow', async () => world.client.workflows.send(await start('by-event'), 'file', file)],
    ['the result of a step', () => start('by-name')],
    ['the data of a decision', async () => world.client.approve(await start('by-decision'), { data: file })],
    [
      'a step that a fork has copied',
      async () => {
        const original = await start('by-name');
        await world.until(world.client.workflows.fork(original, 'find'));
        await world.until(world.client.cancel(original));
      },
    ],
  ])('in %s outlives its tree, and is deleted after its reader', async (_, begin) => {
    await begin();
    await pass(31 * HOUR);
    expect(await world.client.task(exported)).toBeUndefined();
    expect(sent).toEqual(['ann,25']);
    await pass(30 * HOUR);
    expect(artifacts()).toEqual([]);
  });

  it('in a session outlives its tree, and is deleted after the session', async () => {
    const session = await world.until(world.client.sessions.start('audit', { context: { file } }));
    await pass(20 * HOUR);
    await world.until(session.update((context) => ({ ...context, seen: true })).then(() => undefined));
    await pass(11 * HOUR);
    expect([await world.client.task(exported), artifacts().length]).toEqual([undefined, 1]);
    await pass(20 * HOUR);
    expect(artifacts()).toEqual([]);
  });

  it('in an event on a topic outlives its tree, and is deleted when the event can no longer wait', async () => {
    await world.until(world.client.publish('exported', file));
    await pass(31 * HOUR);
    expect([await world.client.task(exported), artifacts().length]).toEqual([undefined, 1]);
    await world.advance(30 * DAY);
    await pass(4 * HOUR);
    expect(artifacts()).toEqual([]);
  });

  it('is kept for a dead letter', async () => {
    isServerUp = false;
    const id = await start('mail', file);
    await pass(30 * HOUR);
    isServerUp = true;
    await replay(id);
    await result(id);
    expect(sent).toEqual(['ann,25']);
  });

  it('is kept for a schedule', async () => {
    await world.client.schedules.add({
      name: 'mail',
      every_ms: 30 * HOUR,
      task: { capability: 'mail', parameters: file },
    });
    await pass(61 * HOUR);
    expect(sent.slice(0, 2)).toEqual(['ann,25', 'ann,25']);
  });
});

describe('a result', () => {
  const answer = capability('answer').handle(() => 42);

  it('is kept for the handler that has submitted its task', async () => {
    const parent = capability('parent').handle(async (_, context) => {
      const { id } = await context.client.submit('answer', {});
      await context.sleep('wait', 30 * HOUR);
      return context.client.result(id);
    });
    await offer(answer, parent);
    const id = await start('parent');
    await pass(31 * HOUR);
    expect(await result(id)).toBe(42);
  });

  it('is kept for a handler that has read it', async () => {
    const reader = capability('reader').handle(async (id, context) => {
      const read = await context.client.result(id as string);
      await context.sleep('wait', 30 * HOUR);
      return read;
    });
    await offer(answer, reader);
    const other = await start('answer');
    const id = await start('reader', other);
    await pass(31 * HOUR);
    expect(await result(id)).toBe(42);
    await pass(26 * HOUR);
    expect(await world.client.task(other)).toBeUndefined();
  });
});

describe('a session', () => {
  const investigate = workflow('investigate', async (_, flow) => {
    const { sessions } = flow.context.client;
    await flow.step('join', () => sessions.join('incident').then(() => null));
    await flow.event('resume');
    return flow.step('read', async () => (await sessions.get('incident'))?.topic ?? null);
  });

  it('is kept and listed while a task that has used it is unfinished', async () => {
    await offer(investigate);
    await world.client.sessions.start('incident', { topic: 'latency' });
    await world.client.sessions.start('unused');
    const id = await start('investigate');
    await pass(30 * HOUR);
    expect((await world.client.sessions.list()).map((session) => session.id)).toEqual(['incident']);
    await world.client.workflows.send(id, 'resume', null);
    expect(await result(id)).toBe('latency');
    await pass(2 * HOUR);
    expect(await world.client.sessions.get('incident')).toBeUndefined();
  });

  it('is purged only after that task has ended', async () => {
    await offer(investigate);
    const session = await world.client.sessions.start('incident');
    const id = await start('investigate');
    await session.complete({ outcome: 'fixed' });
    const purged = async () => {
      await world.advance(10_000);
      return (await world.until(purge(world.client.instance, { before: { ageMs: 0 }, dryRun: false }))).deleted
        .sessions;
    };
    expect(await purged()).toBe(0);
    await world.client.workflows.send(id, 'resume', null);
    expect(await purged()).toBe(1);
  });
});

it('a thread stays open while a task that has used it is unfinished', async () => {
  await offer(
    workflow('review', async (_, flow) => {
      const { threads } = flow.context.client;
      const id = await flow.step('open', async () => (await threads.open('Review', { with: ['bob'] })).id);
      await flow.sleep('wait', 9 * DAY);
      return flow.step('remind', async () => (await threads.send(id, 'Any news?')).thread);
    }),
  );
  const id = await start('review');
  for (let day = 0; day < 9; day++) await world.advance(DAY);
  const thread = (await result(id)) as string;
  for (let day = 0; day < 10; day++) await world.advance(DAY);
  expect(await world.client.threads.get(thread)).toBeUndefined();
});
