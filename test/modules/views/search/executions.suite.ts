// The list of executions on every TaskStore, compared with a plain filter over what was submitted.

import type { TaskCursor } from '../../../../src/core/queue/task/lookup.js';
import type { ExecutionState } from '../../../../src/modules/views/search/contract.js';
import { type ExecutionFilter, listExecutions } from '../../../../src/modules/views/search/executions.js';
import { EXECUTION_STATES } from '../../../../src/modules/views/search/rules.js';
import { inTurns } from '../../../support/in-turns.js';
import { Chance } from '../../../support/task-commands.js';
import { aContext, aRunOf, aTask, CANCEL, COMPLETE, DIE, type Stage } from '../../../support/task-stage.js';

const NO_BUDGETS = { find: async () => undefined };

interface Root {
  readonly id: string;
  readonly at: number;
  readonly capability: string;
  readonly team: string;
  readonly state: ExecutionState;
}

export function testExecutionList(stage: () => Stage): void {
  const stores = () => ({ tasks: stage().store, budgets: NO_BUDGETS });

  async function all(filter: ExecutionFilter): Promise<string[]> {
    const found: string[] = [];
    let from: TaskCursor | undefined;
    do {
      const { items, next } = await listExecutions(stores(), filter, from);
      expect(items.length).toBeLessThanOrEqual(filter.limit);
      found.push(...items.map(({ id, name, state }) => `${id} ${name} ${state}`));
      from = next;
    } while (from !== undefined);
    return found;
  }

  /** Stores a task or a run of three tasks, and a subtask and a run below it. */
  async function plant({ id, capability, team, state }: Root, isRun: boolean): Promise<void> {
    const { store } = stage();
    const labels = { team };
    const own = { capability, lineage: { labels } };
    const tasks = isRun ? aRunOf(id, ['a', 'b', 'c'], own) : [aTask(id, own)];
    const context = aContext({ root: id.split('.')[0]! });
    if (isRun) await store.submitRun({ run: id, tasks, labels, digest: 'd', append: false }, context);
    else await store.submit(tasks[0]!, context, 'd');
    const nested = { capability, lineage: { labels, parent: tasks[0]!.id, root: context.root, hops: 1 } };
    const run = `${context.root}-run`;
    await store.submit(aTask(`${context.root}-step`, nested), context, 'd');
    await store.submitRun({ run, tasks: aRunOf(run, ['a'], nested), labels, digest: 'd', append: false }, context);
    for (const task of state === 'running' ? [] : tasks) {
      if (state === 'cancelled') await store.cancel(task.id, CANCEL);
      else await stage().run(task.id, state === 'failed' && task === tasks.at(-1) ? DIE : COMPLETE);
    }
  }

  describe('the list of executions', () => {
    it('has each matching root once, newest first, for any filter and page size', async () => {
      const chance = new Chance(37);
      const roots: Root[] = [];
      for (let i = 10; i < 34; i++) {
        stage().world.pass(chance.one([0, 1000]));
        const shape = chance.one(['task', 'task', 'run', 'run', 'foreign']);
        const root = {
          id: shape === 'foreign' ? `r${i}.x` : `r${i}`,
          at: stage().world.now(),
          capability: chance.one(['build', 'deploy']),
          team: chance.one(['web', 'core']),
          state: chance.one(EXECUTION_STATES),
        };
        await plant(root, shape === 'run');
        roots.unshift(root);
      }
      const maybe = <T>(values: readonly T[]) => chance.one([undefined, undefined, chance.one(values)]);
      for (let i = 0; i < 60; i++) {
        const [state, team, capability] = [maybe(EXECUTION_STATES), maybe(['web']), maybe(['deploy'])];
        const [since, until, text] = [maybe(roots)?.at, maybe(roots)?.at, maybe(['BROKE', 'r2', 'cor'])];
        const wanted = roots.filter(
          (root) =>
            (state ?? root.state) === root.state &&
            (team ?? root.team) === root.team &&
            (capability ?? root.capability) === root.capability &&
            root.at >= (since ?? 0) &&
            root.at <= (until ?? root.at) &&
            `${root.id} ${root.team} ${root.state === 'failed' && 'BROKE'}`.includes(text ?? ''),
        );
        const limit = chance.one([1, 2, 7, 50]);
        const filter = {
          states: state && [state],
          labels: team ? { team } : {},
          capability,
          since,
          until,
          text,
          limit,
        };
        const expected = wanted.map((root) => `${root.id} ${root.capability} ${root.state}`);
        expect([filter, await all(filter as ExecutionFilter)]).toEqual([filter, expected]);
      }
    });

    it('finds a root behind more subtasks than one read covers', async () => {
      await stage().submit('root');
      stage().world.pass(1);
      const nested = { lineage: { parent: 'root', root: 'root', hops: 1 } };
      const ids = Array.from({ length: 1100 }, (_, i) => `step-${i}`);
      await inTurns(ids, (id) => stage().store.submit(aTask(id, nested), aContext({ root: 'root' }), 'd'));
      for (const text of [undefined, 'build'])
        expect(await listExecutions(stores(), { limit: 5, text })).toEqual({
          items: [expect.objectContaining({ id: 'root' })],
        });
    });

    it('finds a pattern by its name, and no other task by its input', async () => {
      const body = JSON.stringify({ parameters: { pattern: { pattern: 'majority_vote' } } });
      for (const capability of ['run-pattern', 'other'])
        await stage().store.submit(aTask(capability, { capability, body }), aContext({ root: capability }), 'd');
      expect(await all({ limit: 5, text: 'MAJORITY' })).toEqual(['run-pattern majority_vote running']);
    });
  });
}
