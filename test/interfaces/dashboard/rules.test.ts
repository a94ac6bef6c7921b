// Dashboard logic: forms from schemas, and time formatting.
import { ago, duration, markOf, pretty } from '../../../src/interfaces/dashboard/format.js';
import { rootFieldsOf } from '../../../src/interfaces/dashboard/root-fields.js';
import { fieldsOf, inputOf, programs, runPrograms } from '../../../src/interfaces/dashboard/schema-form.js';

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
