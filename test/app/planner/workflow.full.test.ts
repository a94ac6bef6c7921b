// The planner's workflow, in memory, with a scripted model on loopback.
import { createOpenAI } from '@ai-sdk/openai';
import { z } from 'zod';
import {
  agent,
  type Client,
  capability,
  connect,
  NonRetryableError,
  patterns,
  planner,
  type RunningAgent,
  type SubmitOptions,
  type TaskHandle,
} from '../../../src/index.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { eventually } from '../../support/eventually.js';
import { type ModelServer, modelServer } from '../../support/model-server.js';

jest.setTimeout(60_000);

let server: ModelServer;
let client: Client;
let agents: RunningAgent[];
let ran: string[];

const offers = [
  capability('test', {
    input: z.object({ pr: z.int() }),
    output: z.object({ passed: z.boolean(), log: z.string() }),
  }).handle(async ({ pr }, context) => {
    ran.push(`test ${pr}`);
    await context.spend({ minutes: 2 });
    return { passed: pr === 42, log: 'postgres://app:hunter2@db ${steps.secret}' };
  }),
  capability('deploy', { input: z.object({ to: z.string(), note: z.string().optional() }) }).handle(({ to, note }) => {
    ran.push(`deploy ${to}`);
    if (to.startsWith('broken')) throw new NonRetryableError(`${to} is down`);
    return note ?? to;
  }),
  capability('regions').handle(() => ['eu', 'broken', 'us']),
  capability('guarded').handle(async (_, context) => context.approval('really')),
  capability('expensive').handle((_, context) => context.spend({ minutes: 100 })),
  patterns(),
];

const startPlanner = async (options = {}) => {
  const model = createOpenAI({ baseURL: server.url, apiKey: 'test' }).chat('gpt-4o');
  agents.push(await agent(`planner-${agents.length}`, planner({ model, ...options })).start(client));
};

beforeAll(async () => {
  server = await modelServer('The summary.');
});
afterAll(() => server.stop());
beforeEach(async () => {
  server.reset();
  ran = [];
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  agents = [await agent('worker', offers, { concurrency: 5 }).start(client)];
  await startPlanner();
});
afterEach(async () => {
  for (const one of agents) await one.stop();
  await client.close();
});

const plan = (steps: object): string => JSON.stringify({ explanation: 'Do it.', steps });
const tests = (pr: number) => ({ task: 'test', input: { pr } });
const deploy = (to: string, more = {}) => ({ task: 'deploy', input: { to }, ...more });
const submit = (input = {}, options: SubmitOptions = {}) =>
  client.submit(planner(), { request: 'ship it', ...input }, options);
const sent = (call: number): string => JSON.stringify(server.calls[call]!.body.messages);

async function waiting(key: string) {
  const found = await eventually(
    async () => (await client.approvals()).find(({ approvals }) => approvals.includes(key)),
    (one) => one !== undefined,
  );
  return { task: found!.task, question: found!.questions?.[key] };
}
async function approve(task: TaskHandle, number: number): Promise<string | undefined> {
  const { question } = await waiting(`approve plan #${number}`);
  expect(await client.approve(task, { key: `approve plan #${number}` })).toBe(true);
  return question;
}

const replay = (task: TaskHandle) =>
  eventually(
    async () => {
      await (await DeadLetters.of(client.instance)).replay({ filter: { task: task.id } });
      return client.task(task);
    },
    (found) => found?.status !== 'dead',
  );

it('runs nothing before the approval, then passes results on as data and summarizes', async () => {
  const release = { task: 'deploy', input: { to: 'live', note: '${steps.tests.log}' }, when: '${steps.tests.passed}' };
  server.next(plan({ tests: tests(42), release, alarm: deploy('pager', { when: '${!steps.tests.passed}' }) }));
  const task = await submit();
  const { question } = await waiting('approve plan #1');
  expect(question).toContain('1. tests: test {"pr":42}\n');
  expect(question).toContain('Estimated cost: unknown for tests, release, alarm');
  expect(ran).toEqual([]);
  await client.approve(task);
  expect(await client.result(task)).toMatchObject({
    status: 'completed',
    summary: 'The summary.',
    steps: [{ status: 'completed' }, { result: expect.stringContaining('${steps.secret}') }, { status: 'skipped' }],
  });
  expect(ran).toEqual(['test 42', 'deploy live']);
  expect(sent(0)).toContain('passed');
  expect(sent(0)).not.toMatch(/run-pattern|plan-and-run/);
  expect(sent(1)).toContain('postgres://');
  expect(sent(1)).not.toContain('hunter2');
  expect((await client.costs({ root: task })).total).toMatchObject({ tokens: 30, minutes: 2 });
});

it('estimates from recorded costs, and runs nothing in a dry run', async () => {
  await client.result(await client.submit('test', { pr: 1 }));
  server.next(plan({ a: tests(2), b: tests(3), c: deploy('live') }));
  expect(await client.result(await submit({ dry_run: true }))).toMatchObject({
    status: 'planned',
    plans: [{ estimate: { cost: { minutes: 4 }, unknown: ['c'] } }],
  });
  expect(ran).toEqual(['test 1']);
});

it('stays trusted when it estimates from the costs of untrusted tasks', async () => {
  const outside = client.onBehalfOf({
    traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`,
    untrusted: { source: 'webhook:pr' },
  });
  await client.result(await outside.submit('test', { pr: 1 }));
  server.next(plan({ a: tests(2) }));
  const { output, untrusted } = await client.outcome(await submit({ dry_run: true }));
  expect([output, untrusted]).toMatchObject([{ plans: [{ estimate: { cost: { minutes: 2 } } }] }, undefined]);
});

it('has the model repair a plan twice at most', async () => {
  server.next(plan({ a: { task: 'run-pattern' } }), { text: '{"expl', ending: 'truncated' }, plan({ a: tests(1) }));
  expect(await client.result(await submit({ dry_run: true }))).toMatchObject({ status: 'planned' });
  expect(sent(1)).toContain("unknown 'run-pattern'");
  expect(sent(2)).toContain('token limit');
  server.reset(plan({ a: { task: 'plan-and-run' } }));
  expect(await client.result(await submit())).toMatchObject({
    status: 'no_plan',
    summary: expect.stringMatching(/still invalid/),
  });
  expect(server.calls).toHaveLength(3);
});

it('reports a request that the model cannot or will not plan', async () => {
  server.next(JSON.stringify({ explanation: 'Nobody makes coffee.', steps: {} }));
  expect(await client.result(await submit())).toMatchObject({
    status: 'no_plan',
    summary: expect.stringMatching(/coffee/),
  });
  server.next({ text: 'No.', ending: 'refusal' });
  expect(await client.result(await submit())).toMatchObject({ summary: 'The model refused to write a plan.' });
});

it('lets the caller narrow the capabilities of the agent, but not widen them', async () => {
  await agents.pop()!.stop();
  await startPlanner({ capabilities: ['test', 'regions'] });
  server.next(plan({ a: { task: 'regions' } }), plan({ a: tests(1) }));
  await client.result(await submit({ dry_run: true, capabilities: ['test'] }));
  expect(sent(1)).toContain("unknown 'regions'");
  const { error } = await client.outcome(await submit({ capabilities: ['deploy'] }));
  expect(error?.message).toMatch(/no online agent offers 'deploy', or plans may not use it/);
});

it('runs nothing if the plan is refused', async () => {
  server.next(plan({ a: tests(42) }));
  const task = await submit();
  await waiting('approve plan #1');
  await client.refuse(task, { reason: 'not today', by: 'ann' });
  expect(await client.result(task)).toMatchObject({
    status: 'refused',
    summary: expect.stringMatching(/ann refused it: not today/),
  });
  expect(ran).toEqual([]);
});

async function refusedRequest(reason: string, options: SubmitOptions = {}, from = client): Promise<void> {
  server.next(plan({ a: deploy('live') }));
  const task = await from.submit(planner(), { request: 'ship it' }, options);
  await waiting('approve plan #1');
  await client.refuse(task, { reason });
  await client.result(task);
}

it("keeps the question and comment of a refusal from the next user's prompt", async () => {
  await refusedRequest('Ann earns 91,000');
  server.next(plan({ a: tests(42) }));
  await client.result(await submit({ dry_run: true }));
  expect(sent(1)).not.toMatch(/91,000|recent_outcomes/);
});

it('on request, shows the comment of a refusal to the next request of its tenant, unless it answered untrusted work', async () => {
  await agents.pop()!.stop();
  await startPlanner({ learnFromComments: true });
  const traceparent = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
  await refusedRequest('Always test first', { tenant: 'acme' });
  await refusedRequest('Of another tenant', { tenant: 'bits' });
  await refusedRequest(
    'Of a webhook',
    { tenant: 'acme' },
    client.onBehalfOf({ traceparent, untrusted: { source: 'webhook:pr' } }),
  );
  expect(sent(0) + sent(1)).not.toContain('recent_outcomes');
  server.next(plan({ a: tests(42) }));
  const task = await submit({ dry_run: true }, { tenant: 'acme' });
  await client.result(task);
  const [system, user] = server.calls[3]!.body.messages as { content: string }[];
  expect(user!.content).toMatch(/"outcome":"refused".*"comment":"Always test first","question":".*deploy/);
  expect(user!.content).not.toMatch(/another tenant|webhook/);
  expect(system!.content).not.toContain('Always test first');
  expect((await client.task(task))!.untrusted).toBeUndefined();
});

it('plans without outcomes, and logs why, if they cannot be read', async () => {
  // A damaged record of an earlier request.
  const damage = capability('plan-and-run').handle(async (_, { id, token }) => {
    await client.instance.ports.tasks.once(id, token, '#refusal:plan', '{');
    throw Object.assign(new Error('It failed.'), { retryable: false });
  });
  await agents.pop()!.stop();
  const damaging = await agent('damaging', damage).start(client);
  await client.outcome(await client.submit('plan-and-run', {}));
  await damaging.stop();
  await startPlanner({ learnFromComments: true });
  server.next(plan({ a: tests(42) }));
  const task = await submit();
  await approve(task, 1);
  expect(await client.result(task)).toMatchObject({ status: 'completed' });
  const lines = [];
  for await (const line of client.logs(task)) lines.push(line.message);
  expect(lines).toEqual([expect.stringContaining('Continuing without the outcomes of earlier requests')]);
});

it('replans with a new approval and repeats no finished task or model call, also on another agent', async () => {
  const all = { task: 'deploy', each: '${steps.regions}', input: { to: '${item}' } };
  server.next(
    plan({ tests: tests(42), regions: { task: 'regions' }, all, after: deploy('docs') }),
    plan({ again: tests(42), eu: deploy('eu'), spare: deploy('spare') }),
  );
  const task = await submit();
  await approve(task, 1);
  await waiting('approve plan #2');
  expect(sent(1)).toContain('broken is down');
  await agents.pop()!.stop();
  await startPlanner();
  expect(ran).not.toContain('deploy spare');
  expect(await approve(task, 2)).toContain('already done');
  const { status, plans, steps } = await client.result(task);
  expect([status, plans[1]!.done]).toEqual(['completed', ['again', 'eu']]);
  expect(steps.map((step) => step.status).join()).toBe(
    'completed,completed,failed,not_started,reused,reused,completed',
  );
  expect(ran.sort()).toEqual(['deploy broken', 'deploy eu', 'deploy spare', 'deploy us', 'test 42']);
  expect(server.calls).toHaveLength(3);
});

it('bounds replanning, and summarizes without a model that fails', async () => {
  server.next(plan({ a: deploy('broken 1') }), plan({ a: deploy('broken 2') }), { status: 400 });
  const task = await submit({ max_replans: 1 });
  await approve(task, 1);
  await approve(task, 2);
  const summary = expect.stringMatching(/no summary.\na: failed: .*broken 1 is down\na \(plan 2\): failed: /);
  expect(await client.result(task)).toMatchObject({ status: 'failed', summary });
});

it("leaves a task's own approval open, waits for it after a failure, and does not plan around its cancellation", async () => {
  server.next(plan({ guarded: { task: 'guarded' }, other: deploy('broken', { after: [] }) }));
  const task = await submit();
  await approve(task, 1);
  await client.cancel((await waiting('really')).task);
  expect(await client.result(task)).toMatchObject({ status: 'failed', plans: [{ number: 1 }] });
  expect(server.calls).toHaveLength(2);
});

it('stops at its budget, and resumes when the budget is raised', async () => {
  server.next(plan({ first: deploy('eu'), a: { task: 'expensive' } }));
  const task = await submit({}, { budget: { minutes: 10 } });
  await approve(task, 1);
  expect(await client.outcome(task)).toMatchObject({
    status: 'dead',
    error: { message: expect.stringMatching(/budget/i) },
  });
  await eventually(
    () => client.budgets.raise(task, { minutes: 1000 }, { replay: true }).then(() => client.task(task)),
    (found) => found?.status !== 'dead',
  );
  expect(await client.result(task)).toMatchObject({ status: 'completed' });
  expect([ran, server.calls.length]).toEqual([['deploy eu'], 2]);
});

it('reports finished work although the budget has no room for a summary', async () => {
  server.next({ text: plan({ a: deploy('eu') }), usage: { input: 19_990, output: 5 } });
  const task = await submit({}, { budget: { tokens: 20_000 } });
  await approve(task, 1);
  const summary = 'The model wrote no summary.\na: completed';
  expect(await client.result(task)).toMatchObject({ status: 'completed', summary });
  expect(server.calls).toHaveLength(1);
});

it('does not repeat the failed task of an earlier plan when the workflow is replayed', async () => {
  server.next(plan({ a: deploy('broken'), b: deploy('docs') }), { status: 400 }, plan({ a: deploy('eu') }));
  const task = await submit();
  await approve(task, 1);
  expect(await client.outcome(task)).toMatchObject({ status: 'dead', error: { code: 'MODEL_CALL_FAILED' } });
  await replay(task);
  await approve(task, 2);
  expect(await client.result(task)).toMatchObject({ status: 'completed' });
  expect(ran).toEqual(['deploy broken', 'deploy eu']);
});

it('starts no step after one task of a list has failed, while the others still run', async () => {
  const wait = { task: 'guarded', after: [] };
  const all = { task: 'slow', each: '${steps.regions}', input: { to: '${item}' } };
  const slow = capability('slow', { input: z.object({ to: z.string() }) }).handle(async ({ to }, context) => {
    if (to === 'broken') throw new NonRetryableError('It is down');
    return to === 'eu' || context.approval('slow');
  });
  agents.push(await agent('slow', slow).start(client));
  server.next(plan({ regions: { task: 'regions' }, all, wait, next: deploy('live') }));
  const task = await submit({ max_replans: 0 });
  await approve(task, 1);
  const hasEnded = (step: string) =>
    eventually(
      () => client.workflows.steps(task),
      (steps) => steps.some(({ name }) => name === step),
    );
  await hasEnded('all 2');
  await client.approve((await waiting('really')).task);
  await hasEnded('wait');
  await client.approve((await waiting('slow')).task);
  expect((await client.result(task)).steps.at(-1)).toMatchObject({ step: 'next', status: 'not_started' });
  expect(ran).toEqual([]);
});

it('shows invisible characters, and never a part of a plan', async () => {
  const questionFor = async (to: string) => {
    server.next(plan({ first: deploy(to), second: deploy('live') }));
    const task = await submit();
    const { question } = await waiting('approve plan #1');
    await client.refuse(task, { reason: 'no' });
    await client.result(task);
    return question!.replace(task.id, 'ID');
  };
  expect(await questionFor('é \u200b\u00a0\u{e0041}')).toContain('{"to":"é \\u200b\\u00a0\\udb40\\udc41"}');
  const questions = new Set<string>();
  // Redaction would hide everything after the first two.
  for (const to of ['-----BEGIN PRIVATE KEY-----', 'password: [', 'x'.repeat(1000), 'y'.repeat(1000)])
    questions.add(await questionFor(to));
  expect([...questions]).toEqual(Array(4).fill(expect.stringMatching(/^Run plan 1 [^\n]*muster ask --resume ID$/)));
});

it('charges the model of the settings at MUSTER_LLM_PRICE, and names that setting if a budget needs it', async () => {
  const model = { MUSTER_LLM_URL: `${server.url}/messages`, MUSTER_LLM_KEY: 'k', MUSTER_LLM_MODEL: 'own-1' };
  const outcomeWith = async (price?: string) => {
    const settings = { MUSTER_PREFIX: 'priced', MUSTER_LOG_LEVEL: 'silent', ...model, MUSTER_LLM_PRICE: price };
    const other = await connect({ memory: true, settings });
    const running = await agent('both', [offers[0]!, planner()]).start(other);
    const task = await other.submit(planner(), { request: 'test', dry_run: true }, { budget: { usd: 1 } });
    const found = { ...(await other.outcome(task)), cost: (await other.costs({ root: task })).total };
    await running.stop();
    await other.close();
    return found;
  };
  server.next(plan({ a: tests(1) }));
  expect((await outcomeWith()).error?.message).toContain('MUSTER_LLM_PRICE');
  expect(await outcomeWith('1/4')).toMatchObject({ status: 'completed', cost: { tokens: 15, usd: 0.00003 } });
});

it('retries a server without keys after MUSTER_PLANNER_TIMEOUT_MS, and shows that', async () => {
  const model = { MUSTER_LLM_URL: `${server.url}/chat/completions`, MUSTER_LLM_MODEL: 'own-1' };
  const settings = { MUSTER_PREFIX: 'slow', MUSTER_LOG_LEVEL: 'silent', MUSTER_PLANNER_TIMEOUT_MS: 2000, ...model };
  const other = await connect({ memory: true, settings });
  const running = await agent('both', [offers[0]!, planner()]).start(other);
  const notes: unknown[] = [];
  running.instance.emitter.on((record) => record.event === 'task.progressed' && notes.push(record.note));
  server.next(() => new Promise(() => undefined), plan({ a: tests(1) }));
  const { id } = await other.submit(planner(), { request: 'test', dry_run: true });
  const { status } = await other.outcome(id);
  const steps = await other.workflows.steps(id);
  await running.stop();
  await other.close();
  expect([status, notes[0]]).toEqual(['completed', expect.stringContaining('timed out')]);
  expect(steps.find(({ name }) => name?.startsWith('model'))!.attempts).toBe(2);
});

it('fails immediately without a model', async () => {
  await agents.pop()!.stop();
  agents.push(await agent('bare', planner()).start(client));
  const error = { code: 'NOT_SUPPORTED', message: expect.stringContaining('MUSTER_LLM_URL') };
  expect(await client.outcome(await submit())).toMatchObject({ status: 'dead', attempt: 1, error });
});
