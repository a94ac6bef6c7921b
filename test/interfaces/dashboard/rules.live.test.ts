// Dashboard logic: equivalent commands, and time formatting.
import { Unauthenticated } from '../../../src/core/access/errors.js';
import { ago, costText, duration, markOf } from '../../../src/interfaces/dashboard/format.js';
import { arranged } from '../../../src/interfaces/dashboard/message/rules.js';
import { programs, runPrograms } from '../../../src/interfaces/dashboard/programs.js';
import { rootFieldsOf } from '../../../src/interfaces/dashboard/root-fields.js';
import { refusalText } from '../../../src/interfaces/dashboard/sign-in/refusal.js';

describe('the equivalent request', () => {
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

  it('refuses a label that is given twice', () => {
    expect(() => rootFieldsOf({ budget: '', asks: false, labels: 'team=a, team=b' })).toThrow("'team' is given twice");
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

  it('keeps the digits of a custom unit', () => {
    expect(costText({ gpu_hours: 12.5, gb: 0.0004 })).toBe('12.5 gpu_hours, 0.0004 gb');
  });

  it('recognizes an approval', () => {
    expect(markOf('blocked', ['#approval'])).toEqual(['ask', 'awaiting approval']);
    expect(markOf('suspended', ['#approval:go'])).toEqual(['ask', 'awaiting approval']);
  });
});

it('words a refusal of credentials for a person', () => {
  const revoked = `UNAUTHENTICATED: ${Unauthenticated('the API key is revoked').message}`.slice(0, 123);
  const mistyped = Unauthenticated('the credentials are not an API key, and no token issuer is set').message;
  expect([revoked, mistyped].map(refusalText)).toEqual([
    'Your key or token was not accepted: the API key is revoked. Sign in with another.',
    'This is not a valid key or token. Copy it again, in full.',
  ]);
});

it("omits a provider's own parts from a message", () => {
  const text = { type: 'text', text: 'Hello' };
  expect(arranged([{ type: 'custom', kind: 'anthropic.message_start' }, text])).toEqual([{ part: text, below: [] }]);
});
