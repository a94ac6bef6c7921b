// TaskStore contract tests for the outbox of replies: an ending makes its reply due, and only a confirm removes it.
import { FIRST_CHECK_MS, NO_TASK, RESERVED_MS } from '../../../src/core/queue/replies/store.js';
import { CANCEL, COMPLETE, DIE, RETENTION, type Stage } from '../../support/task-stage.js';

const REQUEST = '{"queue":"a queue"}';

export function testReplies(stage: () => Stage): void {
  const submit = (id = 's') => stage().submit(id, { reply: REQUEST });
  const reserve = () => stage().store.reserveReplies(10);
  const statuses = async () => (await reserve()).map(({ outcome }) => outcome && JSON.parse(outcome).status);
  const confirmDue = async () => stage().store.settleReplies(await reserve());

  describe('the outbox of replies', () => {
    it.each([
      ['completed', () => stage().run('s', COMPLETE)],
      ['dead', () => stage().run('s', DIE)],
      ['cancelled', () => stage().store.cancel('s', CANCEL)],
    ])('has the reply of a task from the step in which it is %s', async (status, end) => {
      await submit();
      expect(await reserve()).toEqual([]);
      await end();
      const [reply] = await reserve();
      expect(reply).toMatchObject({ id: 's', request: REQUEST, ofTask: REQUEST, tries: 1 });
      expect(JSON.parse(reply!.outcome!)).toMatchObject({ id: 's', status });
    });

    it('has nothing for a task without a request', async () => {
      await stage().submit('s');
      await stage().run('s');
      expect(await reserve()).toEqual([]);
    });

    it('offers a reply to one manager at a time, until it is confirmed', async () => {
      const { store, world } = stage();
      await submit();
      await stage().run('s');
      await reserve();
      expect(await reserve()).toEqual([]);
      world.pass(RESERVED_MS + 1);
      const again = await reserve();
      expect(again).toMatchObject([{ tries: 2 }]);
      await store.settleReplies(again);
      world.pass(RESERVED_MS + 1);
      expect(await reserve()).toEqual([]);
    });

    it('offers a failed reply again after its delay', async () => {
      const { store, world } = stage();
      await store.oweReply(NO_TASK, REQUEST);
      await store.settleReplies((await reserve()).map((reply) => ({ ...reply, retryInMs: 1000 })));
      world.pass(999);
      expect(await reserve()).toEqual([]);
      world.pass(2);
      expect(await reserve()).toMatchObject([{ id: NO_TASK, request: REQUEST, tries: 2 }]);
    });

    it('lists a failed reply until it is confirmed', async () => {
      const { store, world } = stage();
      await submit();
      await stage().run('s');
      await store.settleReplies((await reserve()).map((reply) => ({ ...reply, retryInMs: 1000, problem: 'full' })));
      expect(await store.failedReplies()).toEqual([{ request: REQUEST, problem: 'full' }]);
      expect(await store.failedReply('s')).toEqual({ request: REQUEST, problem: 'full' });
      expect(await store.failedReply('other')).toBeUndefined();
      world.pass(1001);
      await confirmDue();
      expect(await store.failedReplies()).toEqual([]);
      expect(await store.failedReply('s')).toBeUndefined();
    });

    it('keeps the reply of a replay that ends before the earlier reply is confirmed', async () => {
      const { store } = stage();
      await submit();
      await stage().run('s', DIE);
      const first = await reserve();
      await store.redrive({ id: 's', death: 1 });
      await stage().run('s');
      await store.settleReplies(first);
      expect(await statuses()).toEqual(['completed']);
    });

    it('checks the request of an unfinished task later', async () => {
      const { store, world } = stage();
      await submit();
      await store.oweReply('s', REQUEST);
      expect(await reserve()).toEqual([]);
      world.pass(FIRST_CHECK_MS);
      expect(await statuses()).toEqual([undefined]);
    });

    it('accepts no request for an unknown task', async () => {
      expect(await stage().store.oweReply('s', REQUEST)).toEqual({ outcome: 'unknown' });
      expect(await reserve()).toEqual([]);
    });

    it('retains a task until each of its replies is confirmed', async () => {
      const { store, world } = stage();
      const expire = async () => {
        world.pass(2 * RETENTION);
        await store.expire(100);
        return stage().status('s');
      };
      await submit();
      await stage().run('s');
      await store.oweReply('s', REQUEST);
      await store.oweReply('s', '{"queue":"another"}');
      expect(await expire()).toBe('completed');
      await store.settleReplies(await store.reserveReplies(1));
      expect(await expire()).toBe('completed');
      await confirmDue();
      expect(await expire()).toBe('unknown');
    });

    it('keeps a task from a purge until its reply is confirmed', async () => {
      const { store, world } = stage();
      const purge = async () => {
        for await (const _ of store.review({ before: world.now() + 1, dryRun: false }));
        return stage().status('s');
      };
      await submit();
      await stage().run('s');
      expect(await purge()).toBe('completed');
      await confirmDue();
      expect(await purge()).toBe('unknown');
    });
  });
}
