// The pure logic of the task panel and of the approval form.
import { callOf, wordingOf } from '../../../src/interfaces/dashboard/approvals/answer.js';
import { causesOf } from '../../../src/interfaces/dashboard/panel/causes.js';
import { contextOf, timeIn } from '../../../src/interfaces/dashboard/panel/context.js';
import type { ExecutionNode } from '../../../src/modules/views/executions/contract.js';

const node = (id: string, fields: Partial<ExecutionNode> = {}): ExecutionNode => ({
  id,
  name: id,
  kind: 'task',
  state: 'completed',
  segments: [],
  ...fields,
});
const failed = (message: string, origin: boolean) =>
  ({ state: 'dead', error: { code: 'E', message, origin } }) as const;
const context = (nodes: ExecutionNode[], id: string) => contextOf({ nodes }, nodes.find((each) => each.id === id)!);

it('finds the cause through descendants and dependencies, and ignores a failure that was caught', () => {
  const nodes = [
    node('top', failed('disk full', false)),
    node('middle', { parent: 'top', ...failed('disk full', false) }),
    node('write', { parent: 'middle', ...failed('disk full', true) }),
    node('caught', { parent: 'middle', ...failed('not found', true) }),
    node('dependent', { after: ['top'], ...failed('disk full', false) }),
  ];
  expect(nodes.map(({ id }) => context(nodes, id).cause?.id)).toEqual([
    'write',
    'write',
    undefined,
    undefined,
    'write',
  ]);
  expect(context(nodes, 'write').ancestors.map(({ id }) => id)).toEqual(['top', 'middle']);
});

it('takes only a current, finished step of a workflow for a point of a restore or fork', () => {
  const step = (id: string, number: number, fields = {}) =>
    node(id, { parent: 'flow', task: 'flow', step: number, ...fields });
  const steps = [
    node('review', { parent: 'flow', parent_step: 2 }),
    node('inner', { parent: 'review', task: 'review', step: 9 }),
    step('book', 3),
    step('dropped', 4, { undone: true }),
    step('release', 5, { state: 'suspended' }),
  ];
  const nodes = [node('flow', { kind: 'workflow' }), ...steps];
  expect(steps.flatMap(({ id }) => context(nodes, id).point ?? [])).toEqual([
    { workflow: 'flow', step: 2 },
    { workflow: 'flow', step: 3 },
  ]);
});

it('does not count waits as running time', () => {
  const segments = [
    { kind: 'running', from: 0, to: 5 },
    { kind: 'waiting', from: 5, to: 9000 },
    { kind: 'running', from: 9000, to: 9002 },
  ] as const;
  expect(timeIn(node('a', { segments: [...segments] }), 'running')).toBe(7);
});

it('puts the innermost cause of an error first, and ignores a cause that is no error', () => {
  const error = { code: 'A', message: 'a', cause: { code: 'B', message: 'b', cause: { message: 7 } } };
  expect(causesOf(error).map(({ code }) => code)).toEqual(['B', 'A']);
});

it('formats the input of a tool call only if that hides nothing', () => {
  const wording = (question: string) => wordingOf({ task: 't', kind: 'tool', key: 'approve pay 1/1', question });
  expect(wording('Call pay with {"usd":5}?')).toEqual({ text: 'Call pay?', input: { usd: 5 } });
  for (const text of ['Call pay with {"usd":500,"usd":5}?', 'Call pay with {"usd":5,"to…'])
    expect(wording(text)).toEqual({ text });
});

it('decides only the request that was shown', () => {
  const request = { task: 't', kind: 'question', key: 'ship', question: 'Ship?', risk: 0.2 } as const;
  expect(callOf(request, { isApproved: true, comment: '' }).body).toEqual({
    key: 'ship',
    question: 'Ship?',
    risk: 0.2,
  });
  expect(callOf(request, { isApproved: false, comment: 'no' }).body).toEqual({
    key: 'ship',
    question: 'Ship?',
    reason: 'no',
  });
});
