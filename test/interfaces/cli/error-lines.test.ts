// How the CLI prints errors. Needs no servers.
import { oneLine } from '../../../src/interfaces/cli/output/error-lines.js';

it('does not let untrusted text move the cursor or break the line', () => {
  expect(oneLine('a\nb\u001b[2Jc\u009b1Ad\u0007')).toBe('a b [2Jc 1Ad');
});
