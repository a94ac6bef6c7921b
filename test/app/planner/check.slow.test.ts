// Validation of a model's plan against the registered schemas.
import * as fc from 'fast-check';
import { z } from 'zod';
import { checkResponse } from '../../../src/app/planner/check.js';
import { ignoringTemplates } from '../../../src/app/planner/schemas.js';
import { compileSchema } from '../../../src/base/json/schema.js';
import { capability } from '../../../src/core/worker/capability.js';

const catalog = [
  capability('test', {
    input: z.object({ pr: z.int() }),
    output: z.object({ status: z.enum(['passed', 'failed']), commit: z.string(), files: z.array(z.string()) }),
  }),
  capability('deploy', {
    input: z.object({
      commit: z.string().length(7),
      to: z.enum(['staging', 'live']).optional(),
      copies: z.int().optional(),
    }),
  }),
].map((one) => {
  const { name, description, parameters, result } = one.handle(() => null as never).record;
  return { name, description, input: parameters, ...(result && { result }) };
});

const test = { task: 'test', input: { pr: 42 } };
const deploy = { task: 'deploy', input: { commit: '${steps.test.commit}' } };
const check = (steps: unknown) => checkResponse(JSON.stringify({ explanation: 'Do it.', steps }), catalog);

it('accepts conditions, passed results and loops over lists, inside prose', () => {
  const steps = {
    test,
    deploy: { ...deploy, when: "${steps.test.status == 'passed'}" },
    all: {
      task: 'deploy',
      each: '${steps.test.files}',
      input: { commit: '${item}', copies: '${steps.test.files.length}' },
    },
  };
  const plan = { explanation: 'Do it.', steps };
  expect(checkResponse(`Here:\n\`\`\`json\n${JSON.stringify(plan)}\n\`\`\``, catalog)).toEqual({ plan });
});

it.each([
  ['a condition on a whole result', { ...deploy, when: '${steps.test}' }, /read a field such as 'steps.test.status'/],
  ['an unknown capability', { task: 'deplyo' }, /unknown 'deplyo' \(did you mean 'deploy'/],
  ['a computed capability', { task: '${steps.test.commit}' }, /steps.second.task/],
  ['another kind of step', { ...deploy, agent: 'ann' }, /agent/],
  ['two conditions', { ...deploy, when: '${steps.test.commit}${steps.test.files}' }, /single template/],
  ['a missing field', { task: 'deploy' }, /required property 'commit'/],
  ['a wrong literal next to a template', { ...deploy, input: { ...deploy.input, to: 'prod' } }, /to must be equal/],
  ['a field that the agent would ignore', { ...deploy, input: { ...deploy.input, too: 'live' } }, /unknown 'too'/],
  ['a template of the wrong type', { task: 'test', input: { pr: '${steps.test.commit}' } }, /must be of type number/],
  ['a field that no result has', { ...deploy, when: '${steps.test.passed}' }, /never has a value: unknown 'passed'/],
  ['a condition that is always true', { ...deploy, when: '${steps.test.status}' }, /true for each of its values/],
  ['a comparison that never matches', { ...deploy, when: "${steps.test.status != 'fail'}" }, /is never "fail"/],
  ['a condition without a template', { ...deploy, when: 'tests pass' }, /always true/],
  ['a result that is read too early', { ...deploy, after: [] }, /has not finished/],
  ['a cycle', { ...deploy, after: ['second'] }, /cycle|itself/],
  ['a loop over a string', { ...deploy, each: '${steps.test.commit}' }, /each must be of type array/],
  ['an input of the plan', { ...deploy, when: '${input.force}' }, /never has a value/],
])('rejects %s', (_, second, problem) => {
  expect(check({ test, second })).toEqual({ problems: expect.arrayContaining([expect.stringMatching(problem)]) });
});

it('rejects oversized plans and text that is no plan', () => {
  const many = Object.fromEntries(Array.from({ length: 31 }, (_, i) => [`s${i}`, test]));
  expect(check(many)).toEqual({ problems: [expect.stringMatching(/at most 30 steps/)] });
  expect(checkResponse('Sure!', catalog)).toEqual({ problems: [expect.stringMatching(/not one complete JSON/)] });
});

it('returns a verdict for any JSON in a step', async () => {
  const odd = fc.oneof(fc.jsonValue(), fc.constantFrom('${', '${}', '${steps}', '${steps.constructor.x}', "${'$'}{"));
  const step = fc.record({ task: fc.constant('deploy'), input: odd, when: odd, each: odd }, { requiredKeys: ['task'] });
  await fc.assert(
    fc.property(step, (second) => void check({ test, second })),
    { numRuns: 100 },
  );
});

it('accepts a valid input whichever of its parts become templates', async () => {
  const tree = z.object({
    name: z.string(),
    get children() {
      return z.array(tree).optional();
    },
  });
  const schema = z.toJSONSchema(
    z.strictObject({
      kind: z.discriminatedUnion('is', [
        z.object({ is: z.literal('a'), n: z.int() }),
        z.object({ is: z.literal('b') }),
      ]),
      pair: z.tuple([z.string(), z.int()]),
      limits: z.record(z.string(), z.int().min(1)),
      tree,
    }),
  );
  const valid = {
    kind: { is: 'a', n: 1 },
    pair: ['x', 2],
    limits: { cpu: 2 },
    tree: { name: 'r', children: [{ name: 'c' }] },
  };
  const templated = (value: unknown, coins: Iterator<boolean>): unknown => {
    if (coins.next().value) return '${steps.a}';
    if (typeof value !== 'object') return value;
    if (Array.isArray(value)) return value.map((item) => templated(item, coins));
    return Object.fromEntries(Object.entries(value!).map(([key, inner]) => [key, templated(inner, coins)]));
  };
  const problems = (input: unknown) => compileSchema(JSON.stringify(ignoringTemplates(schema, input)))(input);
  const coins = fc.array(
    fc.nat(4).map((n) => n === 0),
    { minLength: 15 },
  );
  await fc.assert(
    fc.property(coins, (flips) => void expect(problems(templated(valid, flips.values()))).toEqual([])),
    { numRuns: 40 },
  );
  expect(problems({ ...valid, pair: '${steps.a}', limits: { cpu: 0 } })).toEqual(['limits.cpu must be >= 1']);
});
