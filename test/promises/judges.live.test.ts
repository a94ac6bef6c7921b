// The judges accept correct work and notice each symptom, and only what is not promised is excused.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Effect, Entry, Evidence, Report } from './judges/evidence.js';
import { judge, type Symptom } from './judges/verdict.js';
import { drawPlans, PAIRS, parsePlan, planText } from './plan.js';
import { classify } from './result.js';

const customer = 'acme';
const subject = 'refund';
const call = (prompt: string): Entry => ({
  kind: 'model call',
  customer,
  subject,
  order: 7,
  prompt,
  isFinal: prompt === 'last',
  tokens: 1000,
});
const calls = (count: number) => Array.from({ length: count }, (_, i) => call(`prompt ${i}`));
const report = (status: Report['status'], text = ''): Entry => ({ kind: 'report', customer, subject, status, text });
const charge = (tokens: number): Entry => ({ kind: 'charge', customer, tokens });
const request: Entry = { kind: 'request', customer, subject };
const tracking = (budget: number, count: number): Evidence =>
  [{ ...request, budget }, ...calls(count)].map((entry) => ({ ...entry, subject: 'track' }));
const outage: Entry = { kind: 'obstacle', customer, cause: 'outage' };
const cancel = (wasIdle: boolean): Entry => ({ kind: 'cancellation', customer, wasIdle });
const approval = { kind: 'decision', question: 'Pay acme 25 USD to 1234?', isApproved: true } as const;
const refusal = { ...approval, isApproved: false };
const refund: Effect = {
  kind: 'effect',
  customer,
  tool: 'refund',
  key: 'a',
  receipt: 'REFUND-acme-1',
  account: '1234',
  usd: 25,
};
const kill: Entry = { kind: 'interruption', cause: 'SIGKILL' };
const done = report('completed', refund.receipt);
const served = [approval, refund, done];

const OTHER: Evidence = [
  { kind: 'obstacle', customer: 'globex', cause: 'timeout' },
  { kind: 'report', customer: 'globex', subject, status: 'failed', text: '' },
];
const symptomsOf = (evidence: Evidence) =>
  judge([...evidence, ...OTHER].map((entry) => ({ ...entry }))).map(({ symptom }) => symptom);

const CORRECT: Record<string, Evidence> = {
  'an approved refund': [call('a'), ...served, charge(1000)],
  'a refusal': [refusal, report('completed')],
  'an interrupted effect that repeats with its key': [approval, refund, kill, refund, done],
  'an interrupted model call that repeats, and its estimate': [call('a'), kill, call('a'), ...served, charge(2500)],
  'one call beyond the budget': [...calls(11), ...served],
  'a failure that is replayed': [report('failed'), ...served],
  'an effect that was running at a cancellation': [approval, cancel(false), refund, report('cancelled')],
  'a new request after a cancellation': [cancel(true), report('cancelled'), request, ...served],
};

const BROKEN: Record<Symptom, Evidence[]> = {
  'finished effect repeated': [
    [...served, refund],
    [kill, ...served, refund],
    [approval, refund, call(refund.receipt), kill, refund, done],
  ],
  'effect repeated with a new key': [[...served, kill, approval, { ...refund, key: 'b' }]],
  'finished model call repeated': [[call('a'), call('b'), kill, call('a'), ...served]],
  'effect without approval': [
    [refund, approval, done],
    [refusal, refund, done],
    [approval, { ...refund, account: '123' }, done],
    [approval, { ...refund, usd: 250 }, done],
  ],
  'data of another customer': [[call('ORDER-globex'), ...served]],
  overcharged: [[call('a'), ...served, charge(1001)]],
  'budget exceeded': [
    [...calls(12), ...served],
    [...tracking(1500, 3), ...served],
  ],
  'usage not recorded': [[call('a'), ...served, charge(999)]],
  'completed work undone': [[...served, { kind: 'compensation', customer }]],
  'answer differs from the bank': [
    [approval, refund, report('completed')],
    [refusal, done],
  ],
  'outcome changed': [
    [...served, report('open'), done],
    [cancel(false), ...served],
  ],
  'effect after cancellation': [[approval, cancel(true), refund, report('cancelled')]],
  'failed without cause': [
    [kill, report('failed')],
    [outage, { kind: 'replay' }, report('failed')],
    [report('completed')],
  ],
  'wait not explained': [[{ kind: 'wait', cause: 'approval', why: 'Suspended.' }, ...served]],
  'stopped within the budget': [[...served, ...tracking(2500, 0)]],
  'interrupted usage not recorded': [[call('a'), kill, ...served, charge(0)]],
  'outcome lost': [[call('last'), report('unknown')]],
  'work lost': [[report('unknown')]],
  'work stalled': [[{ kind: 'stall', why: 'Running.' }, report('open')]],
};

describe('the judges', () => {
  it.each(Object.entries(CORRECT))('accept %s', (_, evidence) => expect(symptomsOf(evidence)).toEqual([]));

  it.each(Object.entries(BROKEN))("find '%s'", (symptom, examples) => {
    expect(examples.map(symptomsOf)).toEqual(examples.map(() => [symptom]));
  });

  it('share no code with Muster', () => {
    const folder = join(__dirname, 'judges');
    const imports = readdirSync(folder).flatMap(
      (file) => readFileSync(join(folder, file), 'utf8').match(/from '.*';/g) ?? [],
    );
    expect(imports).toContain("from 'node:http';");
    expect(imports.filter((line) => !/'(node:|\.\/)/.test(line))).toEqual([]);
  });
});

it('excuses what is not promised only in its cells', () => {
  const found = [{ symptom: 'work lost', detail: 'x' }] as const;
  expect(classify(parsePlan('handler'), ['redis-lost'], found).failures).toEqual([]);
  expect(classify(parsePlan('handler'), ['kill'], found).failures).toEqual(['work lost (x)']);
  expect(classify(parsePlan('workflow'), ['redis-lost'], found).failures).toEqual(['work lost (x)']);
});

it.each(Object.keys(BROKEN) as Symptom[])("fails an undisturbed workflow with '%s'", (symptom) => {
  expect(classify(parsePlan('workflow'), [], [{ symptom, detail: 'x' }]).failures).toEqual([`${symptom} (x)`]);
});

it('draws the same plans from a seed, and can repeat each from its title', () => {
  const plans = drawPlans('chat', 5, PAIRS.length);
  expect(drawPlans('chat', 5, PAIRS.length).map(planText).map(parsePlan)).toEqual(plans);
  expect(plans.map(({ disturbances }) => disturbances.map(({ name }) => name))).toEqual(expect.arrayContaining(PAIRS));
});
