// Missing or outdated results open no gate, and a new plan repeats no effect unannounced. On a manual clock.
import * as fc from 'fast-check';
import { capability, type PlannerOptions, type PlanResult, planner } from 'muster';
import { z } from 'zod';
import { final, offer, result, start, stopAgents, useManualWorld, world } from '../../core/worker/manual-workflows.js';
import { caseCount } from '../../support/seeds.js';

useManualWorld();

type Step = { task: string; input?: object; when?: string; each?: string; after?: string[]; again?: boolean };
type Steps = Record<string, Step>;

/** The tasks that ran, in order. `version` counts the changes before them. */
let ran: { task: string; id: string; version: number; plan: number; dependencies: object }[];
let requests: { maxOutputTokens: number; repair: string | undefined }[];

/** Runs a request whose model proposes these plans. Asked to repair one, it repeats as little as possible. */
async function ask(plans: Steps[], passes = (_version: number) => true, options: PlannerOptions = {}) {
  [ran, requests] = [[], []];
  let [version, plan] = [0, 0];
  const input = z.object({ id: z.string().default(''), of: z.unknown().optional() });
  const tasks = {
    check: () => ({ version, verdict: passes(version) ? 'good' : 'bad', isBad: !passes(version) }),
    change: () => ({ version: ++version, branch: 'fix' }),
    list: () => ['a', 'b'],
    ship: () => null,
    fail: () => Promise.reject(final('It failed')),
  };
  const offers = Object.entries(tasks).map(([task, act]) =>
    capability(task, { input }).handle(async ({ id }, context) => {
      ran.push({ task, id, version, plan, dependencies: { ...(await context.dependencies()) } });
      return act();
    }),
  );
  const doGenerate = async ({ prompt, maxOutputTokens }: { prompt: unknown[]; maxOutputTokens: number }) => {
    const repair = prompt.length > 2 ? JSON.stringify(prompt.at(-1)) : undefined;
    requests.push({ maxOutputTokens, repair });
    if (repair === undefined) plan += 1;
    const steps = plans[plan - 1] ?? {};
    for (const [, name] of repair?.matchAll(/steps\.(\w+): an earlier plan/g) ?? [])
      steps[name!] = { ...steps[name!]!, again: steps[name!]!.task === 'check' };
    const text = JSON.stringify({ explanation: 'A plan.', steps });
    const usage = { inputTokens: { total: 0 }, outputTokens: { total: 0 } };
    return { content: [{ type: 'text', text }], finishReason: { unified: 'stop' }, usage, warnings: [] };
  };
  const model = { specificationVersion: 'v3', provider: 'test', modelId: 'scripted', supportedUrls: {}, doGenerate };
  const planning = planner({ model: model as never, ...options });
  await offer(...offers, planning);
  const id = await start('plan-and-run', { request: 'Ship it.', max_replans: 5 });
  // Each approval suspends the request, so the planner replays its earlier decisions.
  for (let [asked] = await world.client.approvals(); asked !== undefined; [asked] = await world.client.approvals()) {
    expect(await world.client.approve(id, { key: Object.keys(asked.questions!)[0]! })).toBe(true);
    await world.advance(5000);
  }
  const ended = await result(id);
  await stopAgents();
  return ended as PlanResult;
}

const step = (task: string, id = '', more: Partial<Step> = {}): Step => ({ task, input: { id }, ...more });
const tasksRun = (): string => ran.map(({ task, id }) => `${task} ${id}`.trim()).join(', ');

it('ships only on a current, passed check, and repeats only what the approval announces', async () => {
  const generated = fc.record({
    task: fc.constantFrom('check', 'check', 'change', 'change', 'ship'),
    id: fc.constantFrom('x', 'y'),
    /** Which of the earlier checks the condition reads, if any. */
    reads: fc.option(fc.nat(3), { freq: 2 }),
    form: fc.constantFrom("${S.verdict == 'good'}", "${S.verdict != 'bad'}", '${!S.isBad}'),
  });
  const revision = fc.record({ at: fc.nat(6), removes: fc.nat(1), inserts: fc.array(generated, { maxLength: 2 }) });
  const property = fc.property(
    fc.array(generated, { minLength: 2, maxLength: 5 }),
    fc.array(revision, { minLength: 1, maxLength: 2 }),
    fc.array(fc.boolean(), { minLength: 4, maxLength: 4 }),
    async (first, revisions, passing) => {
      const lists = [first];
      for (const { at, removes, inserts } of revisions) lists.push(lists.at(-1)!.toSpliced(at, removes, ...inserts));
      const plans = lists.map((list, number) => {
        const steps: Steps = {};
        const last = { task: 'ship', id: `last ${number}`, reads: 0, form: first[0]!.form };
        for (const [i, { task, id, reads, form }] of [...list, last].entries()) {
          const checks = Object.keys(steps).filter((name) => steps[name]!.task === 'check');
          const check = reads === null ? undefined : checks.at(-1 - (reads % checks.length));
          steps[`s${i}`] = step(task, id, check === undefined ? {} : { when: form.replace('S', `steps.${check}`) });
        }
        return { ...steps, end: step('fail') };
      });
      const passes = (version: number): boolean => passing[version % 4]!;
      const outcome = await ask(plans, passes);
      expect(outcome.plans).toHaveLength(plans.length);

      for (const { number, steps, done, repeated = [] } of outcome.plans) {
        const reports = outcome.steps.filter(({ plan }) => plan === number);
        const resultOf = (report: (typeof reports)[number]) => report.result as { version: number };
        const submitted = reports.filter(({ status }) => status === 'completed' || status === 'failed');
        expect(ran.filter(({ plan }) => plan === number)).toHaveLength(submitted.length);
        for (const { step: name, status, capability } of reports) {
          const { when, input } = steps[name] as Step & { input: { id: string } };
          const isRepeat = ran.some(({ task, id, plan }) => plan < number && task === capability && id === input.id);
          if (status === 'completed') expect([done.includes(name), repeated.includes(name)]).toEqual([false, isRepeat]);
          if (when === undefined || status === 'skipped') continue;
          const at = reports.findIndex((other) => when.includes(`steps.${other.step}.`));
          expect(reports[at]!.status).not.toBe('skipped');
          const { version } = resultOf(reports[at]!);
          expect(passes(version)).toBe(true);
          for (const earlier of reports.slice(0, at))
            if (earlier.capability === 'change' && earlier.status !== 'skipped')
              expect(resultOf(earlier).version).toBeLessThanOrEqual(version);
        }
        // No change runs more often than one plan asks for it.
        for (const id of ['x', 'y']) {
          const isChange = (task: string, other: string): boolean => task === 'change' && other === id;
          const asked = plans.map((plan) =>
            Object.values<Step>(plan).filter(({ task, input }) => isChange(task, (input as { id: string }).id)),
          );
          const runs = ran.filter((each) => isChange(each.task, each.id));
          expect(runs.length).toBeLessThanOrEqual(Math.max(...asked.map(({ length }) => length)));
        }
      }
    },
  );
  await fc.assert(property, { numRuns: caseCount(40) });
}, 300_000);

it.each<[Partial<Step>, string]>([
  [{ when: '${!steps.skipped}' }, 'skipped'],
  [{ when: '${steps.skipped.error == null}' }, 'skipped'],
  [{ when: "${steps.first.absent != 'bad'}" }, 'skipped'],
  [{ after: ['skipped'] }, 'skipped'],
  [{ each: '${steps.skipped.items}' }, 'skipped'],
  [{ input: { of: '${steps.skipped.version}' } }, 'skipped'],
  [{ input: { of: '${steps.skipped}' } }, 'completed'],
  [{ when: '${steps.skipped == null}' }, 'completed'],
  [{ after: ['skipped'], when: '${steps.skipped.verdict ?? steps.first.verdict}' }, 'completed'],
  [{}, 'completed'],
])('after a skipped step, a step with %j is %s', async (more, status) => {
  const skipped = step('check', 'b', { when: '${steps.first.isBad}' });
  const { steps } = await ask([{ first: step('check'), skipped, last: step('ship', '', more) }]);
  expect(steps.map((each) => each.status)).toEqual(['completed', 'skipped', status]);
});

it('asks the model about a task that follows new work and that no condition reads', async () => {
  const work = { build: step('check'), mail: step('ship') };
  const { plans } = await ask([
    { ...work, end: step('fail') },
    { fix: step('change'), ...work },
  ]);
  expect(requests[2]!.repair).toMatch(/steps\.build: .*again.*steps\.mail: /);
  expect(plans[1]).toMatchObject({ done: ['mail'], repeated: ['build'] });
  expect(tasksRun()).toBe('check, ship, fail, change, check');
});

it('does not trust a check that was followed by a change which the new plan omits', async () => {
  const ship = step('ship', '', { when: '${!steps.test.isBad}' });
  const first = { test: step('check'), edit: step('change'), end: step('fail') };
  await ask([first, { test: step('check'), ship }], (version) => version === 0);
  expect(tasksRun()).toBe('check, change, fail, check');
});

it('repeats a check, but no effect, whose input is known only after new work', async () => {
  const input = { id: '${steps.edit.branch}' };
  const rest = { test: { task: 'check', input }, mail: { task: 'ship', input, when: '${!steps.test.isBad}' } };
  await ask([
    { edit: step('change', '1'), ...rest, end: step('fail') },
    { edit: step('change', '2'), ...rest },
  ]);
  expect(tasksRun()).toBe('change 1, check fix, ship fix, fail, change 2, check fix');
});

it('gives a task the results of the steps that it waits for, also from an earlier plan', async () => {
  const work = { old: step('check'), edit: step('change'), test: step('check'), list: step('list') };
  const all = { task: 'ship', each: '${steps.list}', input: { id: '${item}' } };
  await ask([
    { ...work, end: step('fail') },
    { ...work, all, last: step('ship', 'last'), named: step('ship', 'named', { after: ['old'] }) },
  ]);
  const dependenciesOf = (id: string) => ran.find((each) => each.id === id)!.dependencies;
  expect(Object.keys(dependenciesOf('last')).sort()).toEqual(['all 1', 'all 2', 'edit', 'list', 'test']);
  expect(dependenciesOf('named')).toEqual({ old: { version: 0, verdict: 'good', isBad: false } });
});

it('fails a task that reads a dependency which has not completed', async () => {
  await offer(capability('read').handle((_, context) => context.dependencies()));
  const id = await start('read', {}, { dependencies: { tests: await start('unoffered') } });
  await expect(result(id)).rejects.toThrow(/dependency 'tests'.*has not completed/);
});

it('passes maxOutputTokens to the model', async () => {
  await ask([], undefined, { maxOutputTokens: 20_000 });
  expect(requests).toMatchObject([{ maxOutputTokens: 20_000 }]);
});

it.each([
  ['a change', step('fail'), 'check, fail, check, ship'],
  ['a step that it had let pass', step('fail', '', { when: '${!steps.check.isBad}' }), 'check, fail, ship'],
])('asks whether a check is outdated if the new plan omits %s that has failed since', async (_, fail, expected) => {
  await ask([
    { check: step('check'), fail },
    { check: step('check'), ship: step('ship', '', { when: '${!steps.check.isBad}' }) },
  ]);
  expect(tasksRun()).toBe(expected);
});
