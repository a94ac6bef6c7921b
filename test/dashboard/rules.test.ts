// Dashboard logic: a run's time axis and critical path, forms from schemas, and time formatting.
import fc from 'fast-check';
import { criticalPath, inOrder, lastDependencies } from '../../src/dashboard/critical-path.js';
import { ago, duration, isUndo, markOf, pretty } from '../../src/dashboard/format.js';
import { rootFieldsOf } from '../../src/dashboard/root-fields.js';
import { scaleOf } from '../../src/dashboard/scale.js';
import { fieldsOf, inputOf, programs, runPrograms } from '../../src/dashboard/schema-form.js';
import { runAgain, stepsInProgress, timelineOf } from '../../src/dashboard/timeline.js';
import type { WorkflowStep } from '../../src/features/workflows/contract.js';

describe('the time axis', () => {
  it('is linear while tasks run', () => {
    const { at, idle } = scaleOf([{ from: 0, to: 100 }], 100);
    expect([0, 25, 100].map(at)).toEqual([0, 0.25, 1]);
    expect(idle).toEqual([]);
  });

  it('compresses an idle night to an eighth of the width', () => {
    const { at, idle } = scaleOf(
      [
        { from: 0, to: 1000 },
        { from: 60_000_000, to: 60_001_000 },
      ],
      60_001_000,
    );
    expect(idle).toEqual([{ from: 1000, to: 60_000_000 }]);
    expect(at(60_000_000) - at(1000)).toBeCloseTo(1 / 8);
    expect(at(1000)).toBeCloseTo(7 / 16);
  });

  it('is monotonic, and ends at the right edge', () => {
    const stretch = fc.tuple(fc.nat(100_000), fc.nat(10_000)).map(([from, ms]) => ({ from, to: from + ms }));
    fc.assert(
      fc.property(
        fc.array(stretch, { maxLength: 30 }),
        fc.array(fc.nat(120_000), { maxLength: 20 }),
        (busy, moments) => {
          const { at } = scaleOf(busy, 110_000);
          const places = moments.sort((a, b) => a - b).map(at);
          expect(places.every((x, i) => x >= (places[i - 1] ?? 0) - 1e-9 && x <= 1)).toBe(true);
          expect(at(110_000)).toBeCloseTo(1);
        },
      ),
      { seed: 7, numRuns: 200 },
    );
  });
});

describe('the critical path', () => {
  const row = (label: string, fromMs: number, toMs: number, after: string[] = []) => ({
    label,
    after,
    segments: toMs === 0 ? [] : [{ kind: 'running' as const, fromMs, toMs }],
  });
  const rows = [
    row('d', 0, 0, ['c']),
    row('c', 0, 0, ['b']),
    row('a', 0, 10),
    row('slow', 0, 30),
    row('b', 30, 50, ['a', 'slow']),
  ];

  it('follows the dependency that ended last', () => {
    expect(Object.fromEntries(lastDependencies(rows))).toEqual({ b: 'slow', c: 'b' });
    expect(criticalPath(rows)).toEqual(['slow', 'b']);
  });

  it('lists tasks that have not run after their dependencies', () => {
    expect(inOrder(rows).map(({ label }) => label)).toEqual(['a', 'slow', 'b', 'c', 'd']);
  });
});

describe('a form from a schema', () => {
  const fields = fieldsOf({
    type: 'object',
    required: ['repo', 'depth'],
    properties: {
      repo: { type: 'string', description: 'A URL' },
      depth: { type: 'integer', default: 3 },
      mode: { enum: ['fast', 'whole', 7] },
      dry: { type: 'boolean' },
      more: { type: 'object' },
      question: { description: 'What to ask' },
    },
  })!;

  it('has a field for each property', () => {
    expect(fields.map(({ name, kind, isRequired, value }) => [name, kind, isRequired, value])).toEqual([
      ['repo', 'long', true, ''],
      ['depth', 'number', false, '3'],
      ['mode', 'choice', false, ''],
      ['dry', 'flag', false, ''],
      ['more', 'json', false, ''],
      ['question', 'any', false, ''],
    ]);
    expect(fieldsOf({ type: 'array' })).toBeUndefined();
    expect(fieldsOf(undefined)).toBeUndefined();
  });

  it('parses entered values, and omits empty fields', () => {
    const typed = { repo: '007', depth: '2', mode: '7', dry: 'false', more: '{"a":[1]}', question: 'Why?' };
    expect(inputOf(fields, typed)).toEqual({
      repo: '007',
      depth: 2,
      mode: 7,
      dry: false,
      more: { a: [1] },
      question: 'Why?',
    });
    expect(inputOf(fields, {})).toEqual({ repo: '' });
    const node = fieldsOf({ type: 'object', properties: { node: { enum: ['20', '22'] } } })!;
    expect(inputOf(node, { node: '22' })).toEqual({ node: '22' });
    expect(() => inputOf(fields, { more: '{' })).toThrow(/^more is not valid JSON/);
  });

  it('turns the typed budget and labels into request fields, flags and options', () => {
    const root = rootFieldsOf({ budget: 'usd=0.5, tokens = 100', asks: true, labels: "customer=O'Hara," });
    expect(root).toEqual({ budget: { usd: 0.5, tokens: 100 }, on_budget_spent: 'ask', labels: { customer: "O'Hara" } });
    expect(programs({ origin: 'http://x', needsKey: false }, 'mill', {}, root)).toMatchObject({
      'In a terminal': `muster submit mill --input '{}' --budget 'usd=0.5' --budget 'tokens=100' --on-budget-spent ask --label 'customer=O'\\''Hara' --wait`,
      'In TypeScript': expect.stringContaining('"onBudgetSpent":"ask"'),
    });
    expect(rootFieldsOf({ budget: '', asks: true, labels: '' })).toEqual({});
    expect(() => rootFieldsOf({ budget: 'usd=five', asks: false, labels: '' })).toThrow(/^Budget: 'five'/);
  });

  it('quotes text in generated commands', () => {
    const { 'In a terminal': command } = programs({ origin: 'http://x', needsKey: false }, 'mill', {
      text: "it's $(date)",
    });
    expect(command).toBe(`muster submit mill --input '{"text":"it'\\''s $(date)"}' --wait`);
  });
});

it('formats a run as a command', () => {
  const { 'In a terminal': command, 'With curl': curl } = runPrograms(
    { origin: 'http://x', needsKey: false },
    '{"labels":{"a":"it\'s"}}',
  );
  expect(command).toBe('muster run - --wait <<\'END\'\n{"labels":{"a":"it\'s"}}\nEND');
  expect(curl).toContain("it'\\''s");
});

describe('the timeline of a workflow', () => {
  const AT = '2026-01-02T03:04:05.678Z';
  const entries = (...given: Partial<WorkflowStep>[]) =>
    timelineOf(given.map((each, i) => ({ number: i + 1, kind: 'step', at: AT, ...each }) as WorkflowStep));
  const fates = (given: ReturnType<typeof entries>) => given.map(({ step, fate }) => `${step.name} ${fate}`);
  const error = { code: 'X', message: 'x' };

  it('shows what failed and ran again, and what was undone', () => {
    const failed = entries({ name: 'a' }, { name: 'b', error }, { kind: 'repeat', names: ['b'] });
    expect(fates(failed)).toEqual(['a undefined', 'b failed']);
    const doing = [
      { name: 'a', since: AT },
      { name: 'b', since: AT },
    ];
    expect(stepsInProgress(doing, failed)).toEqual([doing[1]]);
    const all = entries(
      ...failed.map(({ step }) => step),
      { kind: 'repeat', names: ['b'], number: 3 },
      { name: 'b', number: 4 },
      { kind: 'undo', names: ['a'], number: 5 },
    );
    expect(fates(all)).toEqual(['a undone', 'b repeated', 'b undefined']);
    expect(runAgain(all, 4)).toEqual(['a']);
  });

  it('drops the steps after a restored step', () => {
    const all = entries({ name: 'a' }, { name: 'b' }, { kind: 'restore', name: 'a', to: 1 }, { name: 'b' });
    expect(fates(all)).toEqual(['a undefined', 'b restored', 'a undefined', 'b undefined']);
    expect(runAgain(all, 1)).toEqual(['b']);
  });

  it("recognizes a workflow's compensation task", () => {
    const rows = [
      { label: 'undo-1', after: [''] },
      { label: 'ship-undo-2', after: ['ship'] },
      { label: 'undo-1', after: ['ship'] },
      { label: 'undo-1', after: [] },
    ];
    expect(rows.map(isUndo)).toEqual([true, true, false, false]);
  });
});

describe('formatting', () => {
  it.each([
    [0, '0 ms'],
    [480.4, '480 ms'],
    [9990, '9.9 s'],
    [59_999, '59 s'],
    [60_000, '1 min'],
    [3_661_000, '1 h 1 min'],
    [90_000_000, '1 d 1 h'],
  ])('%d ms: %s', (ms, text) => {
    expect(duration(ms)).toBe(text);
  });

  it('formats relative times', () => {
    expect([-5, 15_000, 120_000, 7_200_000, 260_000_000].map(ago)).toEqual([
      'just now',
      '15 s ago',
      '2 min ago',
      '2 h ago',
      '3 days ago',
    ]);
  });

  it('shows non-JSON text unchanged', () => {
    expect([pretty('{"a":1}'), pretty('<b>')]).toEqual(['{\n  "a": 1\n}', '<b>']);
  });

  it('recognizes an approval', () => {
    expect(markOf('blocked', ['#approval'])).toEqual(['ask', 'awaiting approval']);
    expect(markOf('suspended', ['#approval:go'])).toEqual(['ask', 'awaiting approval']);
  });
});
