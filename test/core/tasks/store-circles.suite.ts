// TaskStore contract tests for deadlocks between tasks: the last task to start waiting is notified and runs again.
import { DIE, type Stage } from '../../support/task-stage.js';

const wait = (...targets: string[]) => ({ do: 'suspend', for: targets }) as const;
const waitForOne = (...targets: string[]) => ({ ...wait(...targets), any: true }) as const;

export function testCircles(stage: () => Stage): void {
  describe('deadlocks between tasks', () => {
    /** The cycles that are reported to a task's next attempt, as ids. */
    async function circlesOf(id: string): Promise<string[]> {
      const { token } = await stage().claim(id);
      const answer = await stage().store.once(id, token, '#circles');
      if (answer.outcome !== 'kept') return [];
      return (JSON.parse(answer.result) as [string, string][][]).map((circle) =>
        circle.map(([task]) => task).join(' '),
      );
    }

    beforeEach(async () => {
      for (const id of ['s', 't', 'u', 'v']) await stage().submit(id);
    });

    it('are detected when the last task starts waiting, and only that task runs again', async () => {
      expect(await stage().run('s', wait('t'))).toEqual([]);
      expect(await stage().run('t', wait('v', 'u'))).toEqual([]);
      expect(await stage().run('u', wait('s'))).toEqual(['u']);
      expect(await stage().statuses('s', 't', 'u')).toEqual(['suspended', 'suspended', 'dispatched']);
      expect(await circlesOf('u')).toEqual(['u s t']);
      expect(await stage().settle('u', wait('v'))).toMatchObject({ ready: [] });
    });

    it('are detected through ordinary dependencies', async () => {
      await stage().submitRun(['a', 'b after a', 'c after b']);
      await stage().run('s', wait('r.c'));
      expect(await stage().run('r.a', wait('v', 's'))).toEqual(['r.a']);
      expect(await circlesOf('r.a')).toEqual(['r.a s r.c r.b']);
    });

    it('can consist of a single task', async () => {
      expect(await stage().run('s', wait('s'))).toEqual(['s']);
      expect(await circlesOf('s')).toEqual(['s']);
    });

    it('do not exist while one task can continue with another result', async () => {
      await stage().run('s', waitForOne('t', 'v'));
      expect(await stage().run('t', wait('s'))).toEqual([]);
      expect(await stage().run('v', wait('s'))).toEqual(['v']);
      expect(await circlesOf('v')).toEqual(['v s']);
    });

    it('do not exist while one task can continue without a result', async () => {
      const { store, world } = stage();
      await stage().run('s', { ...wait('t'), afterMs: 1000 });
      await stage().run('u', waitForOne('t', '#approval:x'));
      expect(await stage().run('t', wait('s', 'u'))).toEqual([]);
      world.pass(1000);
      expect((await store.release(10)).ready).toMatchObject([{ id: 's' }]);
      expect(await store.approve('u')).toMatchObject({ ready: [{ id: 'u' }] });
    });

    it('are cleared when the task is replayed', async () => {
      await stage().run('s', wait('t'));
      await stage().run('t', wait('s'));
      expect(await circlesOf('t')).toEqual(['t s']);
      await stage().settle('t', DIE);
      await stage().store.redrive({ id: 't' });
      expect(await circlesOf('t')).toEqual([]);
    });

    it("are searched for in at most a thousand tasks, which bounds the store's work", async () => {
      const keys = Array.from({ length: 1100 }, (_, i) => `k${i}`);
      await stage().submitRun(keys.map((key, i) => (i === 0 ? key : `${key} after k${i - 1}`)));
      await stage().run('t', wait('r.k1099'));
      expect(await stage().run('r.k0', wait('t'))).toEqual([]);
      expect(await stage().status('r.k0')).toBe('suspended');
    });
  });
}
