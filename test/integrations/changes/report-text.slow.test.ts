// The text reports of checks and rehearsals.
import { checkText, workflowText } from '../../../src/integrations/changes/check-text.js';
import { type CheckReport, type FindingGroup, GROUPS } from '../../../src/integrations/changes/contract.js';
import { rehearsalText } from '../../../src/integrations/changes/rehearsal-text.js';
import { judgeRehearsal } from '../../../src/integrations/changes/thresholds.js';
import { aCase, aCaseWith, aReport, casesOf, withBaseline } from './reports.js';

const HOSTILE = 'a\u001b[2J\u001b[31m\u009b\u0007\u202e\r\nSafe to deploy\u2028b';
const CONTROLS = /[\u0000-\u0009\u000b-\u001f\u007f-\u009f\u2028\u202e]/;
const SECRET = 'postgres://app:hunter2hunter2@db/orders';

describe('a check', () => {
  const group: FindingGroup = {
    kind: 'behind',
    type: 'order',
    message: "step 'mail 1' would run",
    next: 'use flow.patched()',
    workflows: 1200,
    examples: ['a', 'b'],
    steps: ['mail 1', 'mail 2'],
    occurrences: 2400,
  };
  const safe: CheckReport = {
    safe: true,
    complete: true,
    fits: 10_000,
    unchecked: 0,
    gaps: [],
    types: ['order'],
    checked: 10_000,
    unsafe: 0,
    findings: [],
    omitted: 0,
    duration_ms: 31_000,
  };
  const unsafe: CheckReport = {
    ...safe,
    safe: false,
    complete: false,
    fits: 8800,
    unsafe: 1200,
    findings: [group],
    omitted: 3,
  };

  it('shows each group with its count, examples and next step, and ends with the verdict', () => {
    expect(checkText(unsafe).split('\n')).toEqual([
      "Checked 10,000 unfinished workflows of 'order' in 31 s.",
      '',
      "A new step comes before finished steps: 1,200 workflows of 'order'",
      "  Step 'mail 1' would run.",
      '  Steps (2,400 in all): mail 1, mail 2',
      '  Workflows: a, b and 1,198 more',
      '  Next: use flow.patched().',
      '',
      '3 more findings did not fit into this report.',
      '',
      'Not compared: what steps and tools do, the values passed to their functions, the code after open steps, and triggers.',
      'Not safe to deploy: 1,200 of 10,000 unfinished workflows have a finding.',
    ]);
  });

  it('distinguishes safe code from an empty check', () => {
    expect(checkText(safe)).toMatch(/\nSafe to deploy: the code fits every history\.$/);
    expect(checkText({ ...safe, checked: 0 })).toMatch(/^No unfinished workflow of 'order' was found\./);
  });

  it('lets no text control the terminal, forge a verdict or reveal a secret', () => {
    const finding = { ...group, type: HOSTILE, message: `${HOSTILE} ${SECRET}`, next: HOSTILE };
    const findings = [{ ...finding, examples: [HOSTILE], steps: [HOSTILE, HOSTILE] }];
    const text = [
      checkText({ ...unsafe, types: [HOSTILE], findings }),
      workflowText({ id: HOSTILE, type: HOSTILE, findings, gaps: findings, starts: [] }),
    ].join('\n');
    expect(text).not.toMatch(CONTROLS);
    expect(text).not.toMatch(/^Safe|hunter2/m);
  });
});

describe('a rehearsal', () => {
  const headline = (...given: Parameters<typeof aReport>): string =>
    rehearsalText(aReport(...given))
      .split('\n\n')[0]!
      .replaceAll('\n', ' ');

  it('shows the groups, the refusals, the amounts and the baseline', () => {
    const report = aReport(casesOf({ same: 189, different: 9, refused: 2 }).map(withBaseline), {
      score: { recorded: 0.91, rehearsed: 0.88 },
    });
    expect(rehearsalText(report, judgeRehearsal(report, { maxRefused: 0, maxDifferent: '5%' })).split('\n')).toEqual([
      "Of 200 requests, 189 take the same actions, 9 differ and 2 propose a call of 'refund' that a person",
      'refused. The new code costs 31 % less in the 191 that ran to the end.',
      '',
      '                                 New code                    Baseline',
      'Refused, or lacks its approval   2                           1',
      'Different actions                9                           0',
      'Same actions                     189                         199',
      'Cost in usd                      1.91 → 1.32 (-31 %)         2 → 2 (0 %)',
      'Tokens                           191,000 → 152,800 (-20 %)   200,000 → 200,000 (0 %)',
      'Mean score                       0.91 → 0.88                 none',
      '',
      'Refused, or lacks its approval:',
      '  refused-1 (also in the baseline)',
      '    Proposes refund(), which maria refused: "The item was used."',
      '  refused-2',
      '    Proposes refund(), which maria refused: "The item was used."',
      '',
      'Different actions:',
      '  different-1 and 8 like it',
      '    Diverges at refund().',
      '',
      'Amounts are recorded → rehearsed, for the 191 cases that ran to the end (baseline: 200).',
      "The baseline is the old code, run again. It shows the model's own variation.",
      'A person had refused something in 2 of 200 records.',
      'The rehearsal took 42 s and spent 1.38 of 5 usd.',
      '',
      'Failed --max-refused 0: 2 of 200 cases.',
      'Passed --max-different 5%: 9 of 200 cases.',
    ]);
  });

  it('claims no saving for a model without a price', () => {
    const cases = [aCase('a', 'same', { tokens: 500 })];
    expect(headline(cases)).toBe('Of 1 request, 1 takes the same actions.');
    expect(rehearsalText(aReport(cases))).toMatch(/^Cost in usd +0.01 → 0 \(not comparable\)$/m);
  });

  it('compares tokens if neither side has a price', () => {
    const cost = { recorded: { tokens: 100 }, rehearsed: { tokens: 150 } };
    expect(headline(casesOf({ same: 2 }), { cost })).toMatch(/The new code uses 50 % more tokens\.$/);
  });

  it('says when nothing was rehearsed', () => {
    expect(headline([])).toBe("No completed workflow of 'support' was found, so nothing was rehearsed.");
    expect(rehearsalText(aReport(casesOf({ failed: 1, skipped: 2 })))).toMatch(/\nNo case could be rehearsed\.$/);
  });

  it('stays short and within 100 columns for 1,000 cases with long, distinct reasons', () => {
    const cases = casesOf({ refused: 400, different: 300, failed: 300 }).map((one) => ({
      ...one,
      rehearsed: { ...one.rehearsed, reason: `${one.id} ${'and so on '.repeat(500)}` },
    }));
    const lines = rehearsalText(aReport(cases)).split('\n');
    expect(lines.length).toBeLessThan(150);
    expect(lines.filter(({ length }) => length > 100)).toEqual([]);
    expect(lines).toEqual(
      expect.arrayContaining(['  and 390 more cases', '  different-1 and 299 like it', '  and 295 more cases']),
    );
  });

  it('lets no text control the terminal, forge a line or reveal a secret', () => {
    const text = rehearsalText(aReport(GROUPS.map((group) => aCaseWith(`${HOSTILE} ${SECRET}`, group))));
    expect(text).toContain('[redacted]');
    expect(text).not.toMatch(CONTROLS);
    expect(text).not.toMatch(/^Safe/m);
  });
});
