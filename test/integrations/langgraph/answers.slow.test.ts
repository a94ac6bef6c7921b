// The keys of questions, which people read in lists and type in a shell.
import { answerOf, keyOf } from '../../../src/integrations/langgraph/answers.js';

const id = 'ec01367a0123456789abcdef01234567';

it.each([
  ['Publish it?', 'Publish it? (ec01367a)'],
  ['Two\n  lines, \u001b[31mred', 'Two lines, [31mred (ec01367a)'],
  [{ question: 'Why?' }, '{"question":"Why?"} (ec01367a)'],
  [{ pay: new Map([['ann', new Set([5])]]) }, '{"pay":[["ann",[5]]]} (ec01367a)'],
  [undefined, '(ec01367a)'],
  [`${'x'.repeat(78)}🐎🐎`, `${'x'.repeat(78)}… (ec01367a)`],
])('the key of %j', (value, key) => {
  expect(keyOf({ id, value })).toBe(key);
  expect(key.length).toBeLessThanOrEqual(100);
});

it.each([
  [{ approved: true, comment: 'fine' }, [{ type: 'approve' }]],
  [{ approved: false, comment: 'no' }, [{ type: 'reject', message: 'no' }]],
  [{ approved: true, data: { decisions: [{ type: 'edit' }] } }, [{ type: 'edit' }]],
])('the answer to a review of tool calls after %j', (decision, decisions) => {
  const value = { actionRequests: [{ name: 'pay' }], reviewConfigs: [{ actionName: 'pay' }] };
  expect(answerOf({ id, value }, decision as never)).toEqual({ value: { decisions } });
});
