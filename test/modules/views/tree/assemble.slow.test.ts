// Assembling, folding and drawing a tree, compared with a naive model on generated forests.
import * as fc from 'fast-check';
import type { Amounts } from '../../../../src/core/policies/budgets/contract.js';
import type { TreeTask } from '../../../../src/core/queue/task/lookup.js';
import { TASK_STATES, type TaskState } from '../../../../src/core/tasks/contract.js';
import { treeText } from '../../../../src/interfaces/cli/commands/task/tree-text.js';
import { assemble, type TreeSnapshot } from '../../../../src/modules/views/tree/assemble.js';
import type { TreeTotals } from '../../../../src/modules/views/tree/contract.js';
import { folding, MAX_LISTED } from '../../../../src/modules/views/tree/fold.js';

const NOW = 60_000;

interface Member {
  readonly id: string;
  readonly parent: string | undefined;
  /** undefined: it has expired. */
  readonly task?: Omit<TreeTask, 'path'>;
  readonly cost?: Amounts;
}

function member(id: string, parent: string | undefined, status: TaskState = 'completed', more = {}): Member {
  const times = { submittedAt: 0, startedAt: 500, finishedAt: 2000 };
  return { id, parent, task: { id, parent, capability: 'work', step: id, attempt: 1, status, ...times, ...more } };
}

/** What the stores return for these members. */
function snapshot(members: readonly Member[]): TreeSnapshot {
  const parents = new Map(members.map(({ id, parent }) => [id, parent]));
  const pathOf = (id: string): string[] => {
    const path: string[] = [];
    for (let at = parents.get(id); at !== undefined && path.length < 65; at = parents.get(at)) path.unshift(at);
    return path;
  };
  return {
    root: members[0]!.id,
    tasks: members.flatMap(({ id, task }) => (task === undefined ? [] : [{ ...task, id, path: pathOf(id) }])).reverse(),
    costs: new Map(members.flatMap(({ id, cost }) => (cost === undefined ? [] : [[id, cost]]))),
    nowMs: NOW,
  };
}

/** Most tasks have one of the first few as their parent, which makes fan-outs. */
const forests = fc
  .array(
    fc.record({
      parent: fc.oneof({ weight: 3, arbitrary: fc.nat(3) }, { weight: 1, arbitrary: fc.nat(400) }),
      status: fc.constantFrom(...TASK_STATES, 'expired' as const),
      cents: fc.nat(500),
      at: fc.nat(5),
    }),
    { minLength: 1, maxLength: 400, size: 'max' },
  )
  .map((specs) =>
    specs.map(({ parent, status, cents, at }, i): Member => {
      const [id, above] = [`t${i}`, parent >= i ? undefined : `t${parent}`];
      if (status === 'expired') return { id, parent: above };
      return { ...member(id, above, status, { submittedAt: at }), cost: { usd: cents / 100 } };
    }),
  );

function storedBelow(members: readonly Member[], top: string | undefined): Member[] {
  const self = members.filter(({ id, task }) => id === top && task !== undefined);
  return [...self, ...members.filter(({ parent }) => parent === top).flatMap(({ id }) => storedBelow(members, id))];
}

function modelOf(members: readonly Member[]) {
  const states: Record<string, number> = {};
  for (const { task } of members) states[task!.status] = (states[task!.status] ?? 0) + 1;
  const cents = members.reduce((sum, { cost }) => sum + Math.round(cost!.usd! * 100), 0);
  return { tasks: members.length, states, cost: members.length === 0 ? {} : { usd: cents / 100 } };
}

const counted = ({ tasks, states, cost }: TreeTotals) => ({ tasks, states, cost });

it('lists each stored task once, below its parent, with the totals of its descendants', async () => {
  await fc.assert(
    fc.property(forests, (members) => {
      const { nodes, total } = assemble(snapshot(members));
      const stored = storedBelow(members, undefined);
      expect(counted(total)).toEqual(modelOf(stored));
      const listed = nodes.filter(({ status }) => status !== 'expired').map(({ id }) => id);
      expect(listed.sort()).toEqual(stored.map(({ id }) => id).sort());
      const path: string[] = [];
      const parents = nodes.map(({ id, depth }) => {
        path.splice(depth, path.length, id);
        return path[depth - 1];
      });
      expect(parents).toEqual(nodes.map(({ id }) => members[Number(id.slice(1))]!.parent));
      expect(nodes.map(({ subtree }) => counted(subtree))).toEqual(
        nodes.map(({ id }) => modelOf(storedBelow(members, id))),
      );
    }),
    { numRuns: 25 },
  );
});

it('accounts for every task when it folds, and lists the requested task and a failure if there is one', async () => {
  await fc.assert(
    fc.property(forests, fc.nat(), (members, pick) => {
      const stored = storedBelow(members, undefined);
      fc.pre(stored.length > 0);
      const requested = stored[pick % stored.length]!.id;
      const tree = assemble(snapshot(members), folding(requested));
      const ids = tree.nodes.map(({ id }) => id);
      expect(ids).toContain(requested);
      expect(ids.length).toBeLessThanOrEqual(MAX_LISTED);
      expect(tree.nodes.filter(({ parent }) => parent !== undefined && !ids.includes(parent))).toEqual([]);
      expect(tree.total).toEqual(assemble(snapshot(members)).total);
      const folds = [tree, ...tree.nodes].flatMap(({ folded }) => folded ?? []);
      for (const state of TASK_STATES) {
        const hidden = folds.reduce((sum, { states }) => sum + (states[state] ?? 0), 0);
        expect(hidden + tree.nodes.filter(({ status }) => status === state).length).toBe(tree.total.states[state] ?? 0);
      }
      expect(tree.nodes.some(({ status }) => status === 'dead')).toBe('dead' in tree.total.states);
      const rows = treeText(tree, requested).filter((line) => / t\d+$|… [\d,]+ more/.test(line));
      expect(rows).toHaveLength(ids.length + folds.length);
    }),
    { numRuns: 50 },
  );
});

it('lists the one failure among 10,000 tasks', () => {
  const members = [member('top', undefined)];
  for (let i = 0; i < 100; i++) {
    members.push(member(`a${i}`, 'top'));
    for (let j = 0; j < 100; j++)
      members.push(member(`b${i}-${j}`, `a${i}`, i === 77 && j === 88 ? 'dead' : 'completed'));
  }
  const { nodes } = assemble(snapshot(members), folding('top'));
  expect(nodes.filter(({ status }) => status === 'dead').map(({ id }) => id)).toEqual(['b77-88']);
  expect(nodes).toHaveLength(13);
});

it('handles a chain deeper than the call stack, and parents that form a cycle', () => {
  const chain = Array.from({ length: 20_000 }, (_, i) => member(`t${i}`, i === 0 ? undefined : `t${i - 1}`));
  expect(assemble(snapshot(chain)).nodes.at(-1)).toMatchObject({ id: 't19999', depth: 19_999 });
  const { nodes, total } = assemble(snapshot([member('a', 'b'), member('b', 'a')]));
  expect([total.tasks, nodes.map(({ parent }) => parent)]).toEqual([2, [undefined, 'a']]);
});

it('draws states, times, costs, folds and expired tasks', () => {
  const pages = Array.from({ length: 12 }, (_, i) => ({
    ...member(`page ${i + 1}`, 'crawl', i === 10 ? 'dead' : 'completed', { capability: 'fetch' }),
    id: `p${i + 1}`,
    cost: { usd: 0.1 },
  }));
  const members = [
    member('research', undefined, 'suspended', { suspensions: 1 }),
    { ...member('crawl', 'research'), cost: { tokens: 1200 } },
    ...pages,
    { id: 'gone', parent: 'research' },
    member('notify', 'gone', 'running', { detached: true }),
  ];
  const tree = assemble(snapshot(members), folding('notify'));
  const error = { code: 'HANDLER_FAILED', message: 'no such\npage' };
  const nodes = tree.nodes.map((node) => (node.status === 'dead' ? { ...node, error } : node));
  expect(treeText({ ...tree, nodes }, 'notify').join('\n')).toMatchInlineSnapshot(`
"tree research: 15 tasks in 1 min; 1 running, 1 suspended, 12 completed, 1 failed; 1,200 tokens, 1.2 usd

task                       state      elapsed  ran    cost          subtree cost           id
research                   suspended  1 min                         1,200 tokens, 1.2 usd  research
├─ …                       expired                                                         gone
│  └─ notify * (detached)  running    1 min    59 s                                        notify
└─ crawl                   completed  2.0 s    1.5 s  1,200 tokens  1,200 tokens, 1.2 usd  crawl
   ├─ page 1               completed  2.0 s    1.5 s  0.1 usd                              p1
   ├─ page 2               completed  2.0 s    1.5 s  0.1 usd                              p2
   ├─ page 11              failed     2.0 s    1.5 s  0.1 usd                              p11
   └─ … 9 more                        2.0 s                         0.9 usd                9 completed

research / crawl / page 11: HANDLER_FAILED: no such page
For details: muster task why p11

To list every task: muster task tree notify --all"
`);
});

it('counts the cost of expired tasks, so that the total agrees with the budget', () => {
  const members = [member('top', undefined), { id: 'gone', parent: 'top', cost: { usd: 2 } }];
  const { total, nodes } = assemble(snapshot(members));
  expect([total.tasks, total.cost, nodes.length]).toEqual([1, { usd: 2 }, 1]);
});
