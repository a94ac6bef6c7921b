// The invariants of an execution, for generated tasks, histories and costs, whose times may contradict each other.
import * as fc from 'fast-check';
import { IN_STEPS } from '../../../../src/core/policies/costs/rules.js';
import type { TreeTask } from '../../../../src/core/queue/task/lookup.js';
import { taskState } from '../../../../src/core/tasks/contract.js';
import { STEP_KINDS } from '../../../../src/core/workflows/histories/contract.js';
import type { Entry } from '../../../../src/core/workflows/histories/history.js';
import { assemble, type Snapshot } from '../../../../src/modules/views/executions/assemble.js';
import { type ExecutionNode, execution } from '../../../../src/modules/views/executions/contract.js';
import { StepLog } from '../../../../src/modules/views/executions/steps.js';
import { caseCount } from '../../../support/seeds.js';

const maybe = <T>(values: fc.Arbitrary<T>) => fc.option(values, { nil: undefined, freq: 2 });
const time = fc.integer({ min: 1000, max: 1100 });
const taskId = fc.nat(12).map((n) => `r.t${n}`);
const name = fc.constantFrom('a', 'b', 'model 1', 'constructor', '#sleep:a', '#once 1:b', '#result:x 0');
const kind = fc.constantFrom(...STEP_KINDS);
const error = fc.record({ code: fc.constant('E'), message: fc.constantFrom('one', 'two\nlines') });
const is = <const T>(value: T) => fc.constant(value);

const entry: fc.Arbitrary<unknown> = fc.oneof(
  fc.record({
    kind,
    name,
    at: maybe(time),
    ms: fc.nat(200),
    task: maybe(taskId),
    within: maybe(name),
    error: maybe(error),
  }),
  fc.record({ kind: is('wait'), step: name, for: kind, at: time, target: taskId }),
  fc.record({ kind: is('retry'), step: name, attempts: is(1), at: time, until: time }),
  fc.record({ kind: fc.constantFrom('repeat', 'undo'), names: fc.array(name, { maxLength: 2 }) }),
  fc.record({ kind: is('checkpoint'), name }),
  fc.record({
    kind: is('node'),
    run: fc.constantFrom('a:1', 'a:2', 'a:1|b:3', 'b:4'),
    at: time,
    end: maybe(fc.constantFrom('completed', 'interrupted', 'failed')),
    error: maybe(error),
  }),
  fc.record({ kind: is('restore'), to: fc.nat(5) }),
);

const anyTask = fc.record({
  status: fc.constantFrom(...taskState.options),
  parent: maybe(taskId),
  step: maybe(name),
  attempt: fc.nat(3),
  suspensions: fc.nat(2),
  submittedAt: time,
  startedAt: maybe(time),
  finishedAt: maybe(time),
  details: fc.record({
    readyAt: maybe(time),
    suspendedAt: maybe(time),
    gate: maybe(is('limit')),
    awaitsBudget: fc.boolean(),
    after: fc.array(
      fc.nat(12).map((n) => `t${n}`),
      { maxLength: 2 },
    ),
    attempts: fc.nat(3),
    deaths: is(0),
    past: fc.array(fc.record({ attempt: fc.nat(3), began: maybe(time), at: time }), { maxLength: 3 }),
    error: maybe(error),
  }),
  entries: maybe(fc.array(fc.tuple(entry, time), { maxLength: 12 })),
  doing: fc.dictionary(name, time, { maxKeys: 2, noNullPrototype: true }),
});

const anySnapshot = fc
  .record({
    drawn: fc.array(anyTask, { minLength: 1, maxLength: 10 }),
    charges: fc.array(fc.record({ task: taskId, innerStep: maybe(name), usd: fc.nat(40) })),
    nowMs: time,
  })
  .map(({ drawn, charges, nowMs }): Snapshot => {
    const histories = drawn.flatMap(({ entries, doing, submittedAt }, i) => {
      const log = new StepLog();
      for (const [each, at] of entries ?? []) log.add(each as Entry, at);
      return entries
        ? [[`r.t${i}`, { workflow: { doing, startedAt: submittedAt + 3 }, steps: log.steps }] as const]
        : [];
    });
    const rows = charges.map(({ usd, ...charge }) => ({
      ...charge,
      day: '',
      capability: 'c',
      dimensions: [],
      used: { usd },
    }));
    return {
      tasks: drawn.map(
        (task, i) => ({ ...task, id: `r.t${i}`, capability: 'c', path: task.parent ? [task.parent] : [] }) as TreeTask,
      ),
      histories: new Map(histories),
      patterns: new Map(),
      taskCosts: rows.map((row) => (row.innerStep === undefined ? row : { ...row, dimensions: [IN_STEPS] })),
      stepCosts: rows.flatMap(({ innerStep, ...row }) => (innerStep === undefined ? [] : [{ ...row, innerStep }])),
      nowMs,
    };
  });

const check = (test: (snapshot: Snapshot) => void): Promise<void> =>
  fc.assert(fc.property(anySnapshot, test), { numRuns: caseCount(400) });
const usdOf = (nodes: readonly ExecutionNode[]): number => nodes.reduce((sum, { cost }) => sum + (cost?.usd ?? 0), 0);

it('lists every task once, and every node directly below its parent or a sibling', async () => {
  await check((snapshot) => {
    const assembled = assemble(snapshot);
    const { nodes } = execution.parse({ root: 'r', name: 'r', state: 'running', labels: {}, ...assembled });
    expect(new Set(nodes.map(({ id }) => id)).size).toBe(nodes.length);
    const stored = nodes.filter(({ task, state }) => task === undefined && state !== 'expired');
    expect(stored.map(({ id }) => id).sort()).toEqual(snapshot.tasks.map(({ id }) => id).sort());
    const path: (string | undefined)[] = [undefined];
    for (const { id, parent } of nodes) {
      expect(path).toContain(parent);
      path.splice(path.indexOf(parent) + 1, path.length, id);
    }
  });
});

it('gives each node ordered, disjoint segments within the execution', async () => {
  await check((snapshot) => {
    const { nodes, total } = assemble(snapshot);
    const running = new Set<number>();
    for (const { state, segments } of nodes) {
      expect(segments.length > 0).toBe(state !== 'expired');
      const times = [0, ...segments.flatMap(({ from, to }) => [from, to]), total.duration_ms];
      expect(times).toEqual(times.toSorted((a, b) => a - b));
      for (const { kind, from, to } of segments)
        for (let ms = from; kind === 'running' && ms < to; ms++) running.add(ms);
    }
    expect(total.running_ms).toBe(running.size);
  });
});

it('divides the cost of the tree among the listed and the omitted nodes', async () => {
  await check((snapshot) => {
    const charged = snapshot.taskCosts.reduce((sum, { used }) => sum + used.usd!, 0);
    for (const limit of [1000, 3]) {
      const { nodes, omitted, total } = assemble(snapshot, { limit });
      expect([total.cost.usd ?? 0, usdOf(nodes) + (omitted?.cost.usd ?? 0)]).toEqual([charged, charged]);
    }
  });
});

it('keeps the requested task, a failure and their ancestors when it omits nodes', async () => {
  await check((snapshot) => {
    const all = assemble(snapshot).nodes;
    const wanted = snapshot.tasks.at(-1)!.id;
    const depth = assemble(snapshot, { wanted, limit: 1 }).nodes.length;
    const { nodes, omitted } = assemble(snapshot, { wanted, limit: depth + 1 });
    const ids = nodes.map(({ id }) => id);
    expect(ids).toEqual(
      expect.arrayContaining([wanted, ...nodes.flatMap(({ parent, after = [] }) => [parent ?? wanted, ...after])]),
    );
    expect(nodes.length + (omitted?.nodes ?? 0)).toBe(all.length);
    const isCause = ({ state, error }: ExecutionNode) =>
      (state === 'dead' || state === 'retrying') && error?.origin === true;
    expect(nodes.some(isCause)).toBe(all.some(isCause));
  });
});
