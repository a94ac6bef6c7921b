// Callers of a workflow get accurate responses for posts, conversations, restores and replays.
import { capability, workflow } from 'muster';
import { z } from 'zod';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { offer, result, start, stopAgents, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

it('accepts a task when the clock is at a fraction of a millisecond', async () => {
  await offer(capability('job').handle(() => 'ok'));
  await world.advance(1000);
  for (let n = 0; n < 10; n++) {
    await world.advance(1000.1234);
    expect(await result((await world.client.submit('job', {})).id)).toBe('ok');
  }
});

it('restores the initial state at position 0', async () => {
  const { workflows } = world.client;
  const { workflow_id: id } = await workflows.createWorkflow('migration', { state: { table: 1 } });
  await workflows.updateState(id, { table: 2 });
  expect((await workflows.restoreCheckpoint(id, 0)).state).toEqual({ table: 1 });
});

describe('a checkpoint that precedes a restore', () => {
  it('is refused if that restore dropped a step before it, so that no update applies twice', async () => {
    await offer(
      workflow('count', async (_, flow) => {
        await flow.step('first', () => 1);
        const state = await flow.update('add', ({ n = 0 }) => ({ n: Number(n) + 1 }));
        await flow.event('go');
        return state;
      }),
    );
    const { workflows } = world.client;
    const id = await start('count');
    const restore = async (to: string | number) => {
      await world.until(workflows.restoreCheckpoint(id, to));
      await world.advance(5000);
    };
    const { steps: position } = await workflows.checkpoint(id, 'saved');
    await restore('first');
    for (const to of ['saved', position]) await expect(restore(to)).rejects.toThrow(/an earlier restore dropped/);
    await workflows.checkpoint(id, 'saved');
    await restore('saved');
    await workflows.send(id, 'go');
    expect(await result(id)).toEqual({ n: 1 });
  });

  it('can be restored in a workflow without code', async () => {
    const { workflows } = world.client;
    const { workflow_id: id } = await workflows.createWorkflow('migration');
    await workflows.updateState(id, { table: 2 });
    await workflows.checkpoint(id, 'copied');
    await workflows.restoreCheckpoint(id, 0);
    expect((await workflows.restoreCheckpoint(id, 'copied')).state).toEqual({ table: 2 });
  });
});

describe('a dead workflow whose input does not fit the newest schema', () => {
  const ship = capability('ship', { input: z.object({ to: z.string() }) });
  const replay = async (task: string) =>
    world.until((await world.until(DeadLetters.of(world.client.instance))).replay({ filter: { task } }));

  it('is replayed on the version that started it', async () => {
    let isBroken = true;
    const v1 = workflow(capability('ship', { input: z.object({}) }), (_, flow) =>
      flow.step('pack', () => {
        if (isBroken) throw Object.assign(new Error('no boxes'), { retryable: false });
        return 'v1';
      }),
    );
    await offer(v1);
    const id = await start('ship');
    await stopAgents();
    await offer(workflow(ship, () => 'v2', { version: '2', previous: [v1] }));
    await world.advance(60_000);
    isBroken = false;
    expect((await replay(id)).refused).toEqual([]);
    expect(await result(id)).toBe('v1');
  });

  it('is refused if no version has accepted that input', async () => {
    const id = await start('ship');
    await offer(workflow(ship, () => 'shipped'));
    await world.advance(60_000);
    expect((await replay(id)).refused).toMatchObject([{ why: expect.stringContaining('does not match the schema') }]);
  });
});

describe('a message that arrives just after one that makes a completing workflow continue', () => {
  const chat = workflow('chat', async (_, flow) => {
    const inbox = flow.inbox('said');
    const received: unknown[] = [];
    for (;;) {
      const message = await inbox.receive({ expiresMs: 60_000 });
      if (message === undefined) return received;
      received.push(message);
    }
  });
  const say = (text: string) => world.client.workflows.postOrStart({ workflow: chat, key: 'ann' }, 'said', text);

  /** Posts 'before' just before the write that completes the history, and calls `after` just after it. */
  async function converse(after: (id: string) => Promise<unknown>): Promise<unknown> {
    await offer(chat);
    const id = await world.until(say('first'));
    const store = world.client.instance.ports.workflows;
    const write = store.write.bind(store);
    store.write = async (at, change) => {
      if (change.set?.ended?.as !== 'completed') return write(at, change);
      store.write = write;
      await world.client.workflows.post(id, 'said', 'before');
      const written = await write(at, change);
      await after(id);
      return written;
    };
    return result(id);
  }

  it('is not received if post() was refused', async () => {
    let refusal: unknown;
    const received = await converse((id) =>
      world.client.workflows.post(id, 'said', 'after').catch((error) => {
        refusal = error;
      }),
    );
    expect(refusal).toMatchObject({ code: 'WORKFLOW_ENDED' });
    expect(received).toEqual(['first', 'before']);
  });

  it('is received once by the same workflow with postOrStart()', async () => {
    let posted: Promise<string> | undefined;
    const received = await converse(async () => {
      posted = say('after');
      await new Promise<void>((resolve) => world.clock.after(1, resolve));
    });
    expect(received).toEqual(['first', 'before', 'after']);
    expect(await result(await world.until(posted!))).toEqual(received);
  });
});

describe('postOrStart() with an idempotency key', () => {
  const DAY = 86_400_000;
  let handled: unknown[];
  const pay = workflow('pay', async (_, flow) => {
    const message = await flow.inbox('said').receive();
    await flow.step('handle', () => void handled.push(message));
    if (message === 'slow') await flow.sleep('wait', 3 * DAY);
  });
  const post = (text: string, key = 'ann') =>
    world.client.workflows.postOrStart({ workflow: pay, key }, 'said', text, { idempotencyKey: text });
  async function say(text: string, key?: string): Promise<string> {
    const id = await world.until(post(text, key));
    await world.advance(5000);
    return id;
  }
  beforeEach(async () => {
    handled = [];
    await offer(pay);
  });

  it('takes effect once in a conversation, whichever of its workflows has the message', async () => {
    const ids = [await say('a'), await say('b')];
    expect([await say('a'), await say('b')]).toEqual(ids);
    await say('a', 'bob');
    expect(handled).toEqual(['a', 'b', 'a']);
    expect(await world.client.workflows.list()).toHaveLength(3);
  });

  it('takes effect once for concurrent callers', async () => {
    const ids = await world.until(Promise.all([post('a'), post('a'), post('a')]));
    await world.advance(5000);
    expect([new Set(ids).size, handled]).toEqual([1, ['a']]);
  });

  it('posts to the next workflow if the first call failed before its message was stored', async () => {
    const tooLarge = 'x'.repeat(world.client.instance.config.MUSTER_MAX_VALUE + 1);
    const failed = world.client.workflows.postOrStart({ workflow: pay, key: 'ann' }, 'said', tooLarge, {
      idempotencyKey: 'a',
    });
    await expect(world.until(failed)).rejects.toMatchObject({ code: 'PAYLOAD_TOO_LARGE' });
    for (const text of ['b', 'a', 'a']) await say(text);
    expect(handled).toEqual(['b', 'a']);
  });

  it('remembers the key for as long as the workflow is retained', async () => {
    const retention = world.client.instance.config.MUSTER_RETENTION_MS;
    const id = await say('slow');
    await world.advance(3 * DAY + retention / 2);
    expect(await say('slow')).toBe(id);
    await world.advance(2 * retention);
    expect(await say('slow')).not.toBe(id);
  });
});
