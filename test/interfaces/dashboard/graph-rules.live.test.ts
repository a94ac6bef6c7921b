// The logic of the dependency graph: folds, edges and layout.
import * as fc from 'fast-check';
import type { TreeTask } from '../../../src/core/queue/task/lookup.js';
import { BOX, layoutOf } from '../../../src/interfaces/dashboard/execution/graph-layout.js';
import { graphOf } from '../../../src/interfaces/dashboard/execution/graph-model.js';
import { treeOf } from '../../../src/interfaces/dashboard/execution/tree.js';
import { assemble } from '../../../src/modules/views/executions/assemble.js';
import type { ExecutionNode } from '../../../src/modules/views/executions/contract.js';
import { StepLog } from '../../../src/modules/views/executions/steps.js';

const node = (id: string, from: number, to: number, more: Partial<ExecutionNode> = {}): ExecutionNode => ({
  id,
  name: id,
  kind: 'task',
  state: 'completed',
  capability: id.replace(/ \d+$/, ''),
  segments: [{ kind: 'running', from, to }],
  ...more,
});
const graph = (nodes: readonly ExecutionNode[], selected?: string) => {
  const { roots, byId } = treeOf(nodes);
  return graphOf(roots, { selected: byId.get(selected ?? ''), unfolded: new Map() });
};
const arrows = (nodes: readonly ExecutionNode[]): string[] => graph(nodes).edges.map((edge) => edge.join(' > '));

/** Tasks of two capabilities, each after some of the earlier ones. */
const anyRun = fc
  .array(fc.tuple(fc.constantFrom('a', 'b'), fc.array(fc.nat(6), { maxLength: 2 }), fc.nat(9)), {
    minLength: 1,
    maxLength: 40,
    size: 'max',
  })
  .map((drawn) =>
    drawn.map(([capability, after, luck], i) =>
      node(`t ${i}`, i, i + luck, {
        capability,
        after: after.filter((n) => n < i).map((n) => `t ${n}`),
        state: luck === 0 ? 'dead' : 'completed',
      }),
    ),
  );

it('puts each task into one box, and draws every dependency forwards between separate boxes', async () => {
  const property = fc.property(anyRun, (nodes) => {
    const found = graph(nodes, 't 0');
    const boxOf = new Map(found.boxes.flatMap(({ id, members }) => members.map(({ node }) => [node.id, id])));
    expect(found.boxes.flatMap(({ members }) => members)).toHaveLength(nodes.length);
    expect(boxOf.size).toBe(nodes.length);
    expect(boxOf.get('t 0')).toBe('t 0');
    const declared = nodes.flatMap(({ id, after = [] }) => after.map((each) => [boxOf.get(each), boxOf.get(id)]));
    if (declared.length > 0) expect(new Set(found.edges.map(String))).toEqual(new Set(declared.map(String)));
    const { places } = layoutOf(found, { width: 1e6, height: 1e6 });
    for (const [from, to] of found.edges) expect(places.get(to)!.x).toBeGreaterThan(places.get(from)!.x + BOX.width);
  });
  await fc.assert(property, { numRuns: 30 });
});

it('folds parallel chains level by level, and keeps a failure apart', () => {
  const chains = Array.from({ length: 5000 }, (_, i) => [
    node(`resize ${i}`, 0, 1, i === 9 ? { state: 'dead' } : {}),
    node(`upload ${i}`, 1, 2, { after: [`resize ${i}`] }),
  ]);
  expect(arrows(chains.flat())).toEqual(['*resize 0 > *upload 0', 'resize 9 > *upload 0']);
});

it('connects the steps of a workflow in the order in which they ran', () => {
  const steps = [node('plan', 0, 5), node('left', 5, 8), node('right', 6, 9), node('join', 9, 9), node('end', 9, 9)];
  expect(arrows(steps)).toEqual(['plan > left', 'plan > right', 'left > join', 'right > join', 'join > end']);
});

it('shows the part of a long chain around the selection', () => {
  const chain = Array.from({ length: 10_000 }, (_, i) => node(`t ${i}`, i, i + 1, { after: [`t ${i - 1}`] }));
  for (const selected of ['t 0', 't 5029', 't 5031', 't 9999']) {
    const { boxes, hidden } = graph(chain, selected);
    expect([boxes.length, hidden]).toEqual([120, 9880]);
    expect(boxes.map(({ id }) => id)).toContain(selected);
  }
});

it("orders steps and tasks by the history, although the agent's clock is ahead of the store's", () => {
  const log = new StepLog();
  log.add({ kind: 'step', name: 'plan', at: 1050, ms: 5 }, 1010);
  for (const step of ['a', 'b']) log.add({ kind: 'wait', step, for: 'task', at: 1051, target: step }, 1011);
  for (const name of ['b', 'a']) log.add({ kind: 'task', name, task: name, at: 1060, ms: 9 }, 1020);
  log.add({ kind: 'step', name: 'join', at: 1062, ms: 1 }, 1022);
  const details = { after: [], past: [], failures: 0 };
  const task = (id: string, submittedAt: number, finishedAt: number, more = {}) =>
    ({
      id,
      capability: id,
      status: 'completed',
      path: [],
      submittedAt,
      finishedAt,
      details,
      ...more,
    }) as never as TreeTask;
  const { nodes } = assemble({
    tasks: [
      task('flow', 1000, 1100),
      ...['a', 'b'].map((id) => task(id, 1012, 1019, { parent: 'flow', path: ['flow'] })),
    ],
    histories: new Map([['flow', { workflow: { doing: {}, startedAt: 1001 }, steps: log.steps }]]),
    patterns: new Map(),
    taskCosts: [],
    stepCosts: [],
    nowMs: 1100,
  });
  expect(nodes.map(({ name }) => name)).toEqual(['flow', 'plan', 'a', 'b', 'join']);
  expect(arrows(nodes.slice(1))).toEqual(['flow#plan > a', 'flow#plan > b', 'a > flow#join', 'b > flow#join']);
});
