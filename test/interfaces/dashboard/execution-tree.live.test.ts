// The logic of the execution screen: rows, folds, the critical path, causes and selection.
import * as fc from 'fast-check';
import { barsOf, legendOf } from '../../../src/interfaces/dashboard/execution/bars.js';
import { criticalPath } from '../../../src/interfaces/dashboard/execution/critical-path.js';
import { folded, isFold } from '../../../src/interfaces/dashboard/execution/folds.js';
import {
  mainUnit,
  mostExpensive,
  rootCause,
  usdFormat,
} from '../../../src/interfaces/dashboard/execution/highlights.js';
import { revealing, rowsOf } from '../../../src/interfaces/dashboard/execution/rows.js';
import { scaleOf } from '../../../src/interfaces/dashboard/execution/scale.js';
import { selectedItem, selectionOf } from '../../../src/interfaces/dashboard/execution/selection.js';
import { countsText } from '../../../src/interfaces/dashboard/execution/status.js';
import { type Item, pathTo, treeOf } from '../../../src/interfaces/dashboard/execution/tree.js';
import { viewportOf } from '../../../src/interfaces/dashboard/execution/viewport.js';
import type { ExecutionNode } from '../../../src/modules/views/executions/contract.js';

const node = (id: string, from: number, to: number, more: Partial<ExecutionNode> = {}): ExecutionNode => ({
  id,
  name: id,
  kind: 'task',
  state: 'completed',
  capability: 'work',
  segments: [{ kind: 'running', from, to }],
  ...more,
});
const dead = (message: string, origin = true) => ({ state: 'dead', error: { code: 'E', message, origin } }) as const;
const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const ids = (items: Iterable<Item>): string[] => [...items].map((item) => item.node.id).sort();
const closed = { toggled: new Map<string, boolean>() };

/** Each node goes below the last node of some depth, which gives depth-first order. */
const anyTree = fc
  .array(
    fc.record({ depth: fc.constantFrom(0, 1, 1, 1, 1, 1, 1, 2, 3), from: fc.nat(50), usd: fc.nat(9), fate: fc.nat(9) }),
    {
      minLength: 1,
      maxLength: 80,
      size: 'max',
    },
  )
  .map((given) => {
    const path: string[] = [];
    return treeOf(
      given.map(({ depth, from, usd, fate }, i) => {
        path.splice(depth);
        const more = { parent: path.at(-1), cost: { usd }, ...(fate === 0 && dead('no')) };
        path.push(`n${i}`);
        return node(`n${i}`, from, from + 30, more);
      }),
    );
  });

describe('the rows of an execution', () => {
  it('list every node once, with the cost of its subtree, when everything is open', async () => {
    await fc.assert(
      fc.property(anyTree, (tree) => {
        const toggled = new Map(tree.items.flatMap(({ node: { id } }) => [id, `*${id}`]).map((id) => [id, true]));
        const items = rowsOf(tree, { toggled }).flatMap(({ entry }) => (isFold(entry) ? [] : entry));
        expect(ids(items)).toEqual(ids(tree.items));
        for (const item of items) {
          const below = tree.items.filter((each) => pathTo(each).includes(item));
          expect(item.cost.usd).toBe(below.reduce((sum, each) => sum + each.node.cost!.usd!, 0));
        }
      }),
      { numRuns: 50 },
    );
  });

  it('include the selection, whatever was closed before', async () => {
    await fc.assert(
      fc.property(anyTree, fc.nat(), (tree, n) => {
        const selected = tree.items[n % tree.items.length]!;
        const toggled = revealing(new Map(tree.items.map((item) => [item.node.id, false])), selected);
        expect(rowsOf(tree, { toggled, selected }).some(({ entry }) => entry === selected)).toBe(true);
      }),
    );
  });

  it('are the matches of a filter and their ancestors', async () => {
    await fc.assert(
      fc.property(anyTree, (tree) => {
        const matches = tree.items.filter((item) => item.node.state === 'dead');
        const shown = rowsOf(tree, { ...closed, matches }).map(({ id }) => id);
        expect(shown.sort()).toEqual(ids(new Set(matches.flatMap(pathTo))));
      }),
    );
  });

  it('fold a fan-out, and keep its failures visible at any depth', () => {
    const tree = treeOf(
      times(300, (i) => [
        node(`page ${i}`, 0, 10, i === 7 ? dead('torn') : {}),
        node(`read ${i}`, 0, 10, { parent: `page ${i}`, ...(i === 250 && dead('blurred')) }),
      ]).flat(),
    );
    const rows = rowsOf(tree, closed);
    expect(rows.map(({ id }) => id)).toEqual(['*page 0', 'page 7', 'read 7', 'page 250', 'read 250']);
    expect(rows[0]?.entry).toMatchObject({ name: 'page' });
  });

  it('fold interleaved tasks that overlap, but not steps that alternate', () => {
    const capability = (i: number) => ({ capability: i % 2 === 0 ? 'draft' : 'review' });
    const count = (nodes: ExecutionNode[]): number => folded(treeOf(nodes).roots).length;
    expect(count(times(40, (i) => node(`t${i}`, 0, 10, capability(i))))).toBe(2);
    expect(count(times(40, (i) => node(`t${i}`, i * 10, i * 10 + 10, capability(i))))).toBe(40);
  });

  it('draw a fold of 10,000 tasks with few bars, and its one failure on top', () => {
    const { roots } = treeOf(times(10_000, (i) => node(`t${i}`, i * 2, i * 2 + 1, i === 5 ? dead('no') : {})));
    const bars = barsOf(folded(roots)[0]!, viewportOf(scaleOf([], 20_000), undefined), 1 / 500);
    expect(bars.map(({ style }) => style)).toEqual(['running done', 'running dead']);
  });
});

describe('the critical path', () => {
  it('follows the dependency that ended last, and leaves out tasks that never began', () => {
    const blocked = [{ kind: 'waiting', reason: 'dependencies', from: 0, to: 60 } as const];
    const tree = treeOf([
      node('quick', 0, 10),
      node('slow', 0, 30),
      node('unrelated', 0, 31),
      node('join', 32, 50, { after: ['quick', 'slow'] }),
      node('later', 0, 0, { state: 'blocked', segments: blocked }),
    ]);
    expect(ids(criticalPath(tree))).toEqual(['join', 'slow']);
  });

  it('follows consecutive steps, into nested workflows and up to a compensation', () => {
    const tree = treeOf([
      node('root', 0, 100),
      node('first', 0, 10, { parent: 'root' }),
      node('short', 10, 20, { parent: 'root' }),
      node('long', 10, 100, { parent: 'root' }),
      node('inner', 10, 90, { parent: 'long' }),
      node('undo', 100, 110, { parent: 'root', after: ['root'] }),
    ]);
    expect(ids(criticalPath(tree))).toEqual(['first', 'inner', 'long', 'root', 'undo']);
  });
});

describe('the summary', () => {
  const tree = treeOf([
    node('root', 0, 9, { ...dead('declined', false), cost: { usd: 1 } }),
    node('tolerated', 0, 1, { parent: 'root', ...dead('timeout') }),
    node('pay', 1, 9, { parent: 'root', ...dead('declined', false), cost: { usd: 2 } }),
    node('charge', 1, 9, { parent: 'pay', ...dead('declined'), cost: { usd: 3, tokens: 1 } }),
    node('also tolerated', 2, 3, { parent: 'root', ...dead('timeout') }),
  ]);

  it('blames the failure that was passed up', () => {
    expect(rootCause(tree)?.node.id).toBe('charge');
  });

  it('does not blame a tolerated failure with the same message', () => {
    const causeOf = (...children: ExecutionNode[]) =>
      rootCause(treeOf([node('root', 0, 9, dead('declined', false)), ...children]))?.node.id;
    const failure = (id: string, from: number, to: number) =>
      node(id, from, to, { parent: 'root', ...dead('declined') });
    expect(causeOf(failure('first card', 0, 2), failure('second card', 3, 8))).toBe('second card');
    expect(causeOf(failure('tolerated', 0, 2), failure('awaited', 3, 5), failure('beside it', 3, 8))).toBe('awaited');
    // The first of several concurrent failures rejects Promise.all().
    expect(causeOf(failure('slow', 0, 8), failure('fast', 1, 3))).toBe('fast');
  });

  it('gives all costs the decimals that the smallest needs', () => {
    const { format } = usdFormat(treeOf([node('a', 0, 1, { cost: { usd: 0.00123 } }), node('b', 0, 1)]));
    expect([0.00123, 0.25, 12].map(format)).toEqual(['$0.0012', '$0.2500', '$12.0000']);
    expect(usdFormat(tree).format(3)).toBe('$3.00');
  });

  it('explains exactly the bars that are drawn', () => {
    const asked = node('a', 0, 0, { segments: [{ kind: 'waiting', reason: 'approval', from: 0, to: 5 }] });
    expect(legendOf(treeOf([asked, node('b', 5, 6)]))).toEqual([
      ['running done', 'ran'],
      ['waiting for-approval', 'waited for approval'],
    ]);
  });

  it('finds the step with the highest cost of its own', () => {
    expect(mostExpensive(tree, mainUnit(tree.roots[0]!.cost)!)?.item.node.id).toBe('charge');
  });

  it('counts a fan-out as one step, without the next task of its capability', () => {
    const pages = times(20, (i) => node(`page ${i + 1}`, 0, 1, { cost: { usd: 1 } }));
    const most = mostExpensive(treeOf([...pages, node('describe', 1, 2, { cost: { usd: 5 } })]), 'usd');
    expect([most?.fold?.name, most?.amount]).toEqual(['page', 20]);
  });

  it('lists a chain that is deeper than the call stack', () => {
    const chain = treeOf(times(20_000, (i) => node(`n${i}`, i, i + 1, { parent: `n${i - 1}` })));
    expect(rowsOf(chain, closed)).toHaveLength(20_000);
  });

  it('counts tasks by what a reader would call their state', () => {
    expect(countsText({ dead: 3, completed: 1297, ready: 1, dispatched: 1 })).toBe(
      '1,297 completed, 3 failed, 2 queued',
    );
  });
});

describe('the selection', () => {
  const step = { parent: 'w', task: 'w', kind: 'approval' } as const;
  const waiting = node('w#release', 0, 5, { ...step, state: 'suspended', step: 2 });
  const tree = treeOf([
    node('w', 0, 9),
    node('w#release', 0, 5, { ...step, step: 3 }),
    node('child', 5, 9, { parent: 'w', parent_step: 4 }),
  ]);

  it('survives the end of a step', () => {
    expect(selectedItem(tree, selectionOf(waiting))?.node.id).toBe('w#release');
  });

  it('finds every node by its link, and a task by the step that started it', () => {
    expect(tree.items.map((item) => selectedItem(tree, selectionOf(item.node))?.index)).toEqual([0, 1, 2]);
    expect(selectedItem(tree, { task: 'w', step: '4' })?.node.id).toBe('child');
  });
});
