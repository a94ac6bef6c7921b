import { replayText } from '../../../src/interfaces/cli/commands/dlq/change.js';

it.each([
  [0, 'the rest would probably fail too'],
  [2, 'the rest may complete too'],
])('predicts the rest from a failed canary and %i completed ones', (completed, advice) => {
  const canary = { completed, failed: 1, undecided: 0 };
  const report = { selected: 6, redriven: completed + 1, refused: [], left: 3, duration_ms: 1, canary };
  expect(replayText({ ...report, stopped: 'canary' } as never).join('\n')).toContain(advice);
});
