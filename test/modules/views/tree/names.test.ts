// The names of tasks in paths and errors.
import * as fc from 'fast-check';
import { shorten } from '../../../../src/base/wording.js';
import { normalizeMessage } from '../../../../src/core/queue/dead-letters/rules/fingerprint.js';
import { failureOfOutcome } from '../../../../src/core/tasks/read-result.js';
import { joinPath, OMITTED, ownName } from '../../../../src/modules/views/tree/names.js';
import { anyText } from '../../../support/any-text.js';

const id = `key-${'3f'.repeat(20)}`;

it('names a task by its step, its key or its capability, on one short line', () => {
  const names = [
    { id: 'r.k', step: ' two\nlines' },
    { id: 'r.k', step: ' ' },
    { id },
    { id, step: `${'x'.repeat(99)} 17` },
  ];
  expect(names.map((task) => ownName({ ...task, capability: 'work' }))).toEqual([
    'two lines',
    'k',
    'work',
    expect.stringMatching(/^x{39}…x{17} 17$/),
  ]);
});

it('keeps the top and the end of a long path', () => {
  const paths = [[...'abcd'], [...'abcde'], [OMITTED, ...'bcde']];
  expect(paths.map(joinPath)).toEqual(['a / b / c / d', 'a / … / d / e', '… / d / e']);
});

it('gives a failure the same fingerprint with any step name as without one, and keeps the id in the message', async () => {
  const pieces = fc.constantFrom("'", '"', '`', '\n', ' ', 'page', 'https://a.example/b', 'a@b.example', '/tmp/x');
  const steps = fc.oneof(
    anyText(30),
    fc.array(pieces).map((parts) => parts.join('')),
  );
  await fc.assert(
    fc.property(steps, fc.constantFrom('dead', 'cancelled'), (step, status) => {
      const outcome = { id, status, attempt: 1, reason: 'timeout', error: { code: 'E', message: "no 'x' in it" } };
      const { message } = failureOfOutcome(outcome, step);
      expect(normalizeMessage(message)).toBe(normalizeMessage(failureOfOutcome(outcome).message));
      expect(message).toContain(id);
    }),
  );
});

it('leaves room for the cause of a nested failure', () => {
  const level = `Step 'draft' failed: task '${id}' is dead (not_retryable): `;
  expect(shorten(`${level}${level}the source is empty`)).toMatch(/'key-3f3f3f…'.*the source is empty$/);
});
