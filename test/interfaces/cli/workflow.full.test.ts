// `muster workflow`: available workflows and input errors.
import { stepCountIs, streamText } from 'ai';
import { z } from 'zod';
import { capability } from '../../../src/core/worker/capability.js';
import { workflow } from '../../../src/core/workflows/flow/workflow.js';
import { durable } from '../../../src/integrations/ai/index.js';
import { scripted, toolOf } from '../../integrations/ai/scripted.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';
import { environmentOf, json, muster } from './terminal.js';

jest.setTimeout(90_000);

let w: World;
beforeAll(async () => {
  w = await world();
});
afterAll(() => w.close());

it('lists workflows, rejects invalid input, and shows the result', async () => {
  const env = environmentOf(w);
  expect((await muster(['workflow', 'list'], env)).out).toMatch(/no agent offers a workflow\.\n.*muster up --agents/);
  const ship = capability('ship', { input: z.strictObject({ pr: z.int() }), description: 'Ships it' });
  await w.join('ops', [workflow(ship, ({ pr }) => `shipped ${pr}`)]);
  expect((await muster(['workflow', 'list'], env)).out).toContain('\n  muster workflow start ship  Ships it\n');

  const wrong = await muster(['workflow', 'start', 'ship', '--input', '{"pr":1,"branch":"x"}'], env);
  expect(wrong).toMatchObject({
    code: 2,
    err: expect.stringMatching(/The input of workflow 'ship' is not valid: .*branch/),
  });
  expect((await muster(['workflow', 'start'], env)).err).toContain("missing required argument 'type'");
  const { document } = await json(['workflow', 'start', 'ship', '--input', '{"pr":1}'], env);
  const { workflow_id: id } = document as { workflow_id: string };
  expect(await w.client.result(id)).toBe('shipped 1');
  expect((await json(['workflow', 'show', id], env)).document).toMatchObject({
    status: 'completed',
    output: 'shipped 1',
  });
  expect((await muster(['workflow', 'list', '--type', 'ship'], env)).out).toContain(id);
  expect((await muster(['workflow', 'list', '--type', 'other'], env)).out).toContain("No workflows of type 'other'.");
});

it('hides secrets in step results and errors, even when truncated', async () => {
  const url = `postgres://app:hunter2${'x'.repeat(60)}@db/shop`;
  const migrate = workflow('migrate', async (_, flow) => {
    await flow.step('find', () => url);
    await flow.step('connect', () => Promise.reject(new Error(`${url} refused`))).catch(() => undefined);
    return flow.update('remember', () => ({ SecretAccessKey: 'hunter2' }));
  });
  await w.join('dba', migrate);
  const task = await w.client.submit('migrate', {});
  expect(await w.client.result(task)).toEqual({ SecretAccessKey: 'hunter2' });
  const failed = (await w.client.workflows.steps(task)).find(({ name }) => name === 'connect');
  expect(failed?.error?.message).toBe('postgres://[redacted]@db/shop refused');
  for (const words of [['show'], ['steps'], ['show', '--json'], ['steps', '--json']]) {
    const { out } = await muster(['workflow', ...words, task.id], environmentOf(w));
    expect(out).toContain('[redacted]');
    expect(out).not.toContain('hunter2');
  }
});

it('shows steps by the names of the dashboard, hides only bookkeeping, and accepts those names', async () => {
  const desk = workflow('desk', async (_, flow) => {
    for (const name of ['ask', 'report 2026/12', 'check page 1/1', 'model 7']) await flow.step(name, () => 'own');
    const ai = durable(flow);
    const payer = scripted(({ results }) => (results.length < 3 ? [['pay', {}]] : 'Done.'));
    const model = ai.model(payer, { emit: true });
    const tools = ai.tools({ pay: toolOf(async () => 'paid') }, { approve: ['pay'] });
    return streamText({ model, tools, prompt: 'Pay.', stopWhen: stepCountIs(5) }).text;
  });
  await w.join('desk', desk);
  const { id } = await w.client.submit('desk', {});
  const awaitApproval = (step: string) =>
    eventually(
      () => w.client.workflows.getState(id),
      (state) => state?.status === 'paused' && state.doing.some(({ name }) => name === step),
    );
  const cli = (...words: string[]) => muster(['workflow', ...words], environmentOf(w));
  for (const step of ['approve pay 1/1', 'approve pay 1.2/1']) {
    await awaitApproval(step);
    await w.client.approve(id, { key: step });
  }
  await awaitApproval('approve pay 1.3/1');

  const { out } = await cli('steps', id);
  const rows = out.split('\n\n')[0]!.split('\n').slice(1);
  const round = (number: number) => [`model call ${number}`, 'approve: pay', 'tool: pay'];
  expect(rows.map((row) => row.split(/ {2,}/)[1])).toEqual([
    ...['ask', 'report 2026/12', 'check page 1/1', 'model 7'],
    ...[1, 2, 3].flatMap(round).slice(0, -1),
  ]);
  expect(rows.at(-1)).toMatch(/awaiting approval$/);
  expect(out).toContain(`'muster workflow steps ${id} --all'`);
  expect((await cli('steps', id, '--all')).out).toContain('ask pay 1.3/1');
  expect((await cli('steps', id, '--json')).out).toContain('"model 1.2"');
  expect((await cli('show', id)).out).toMatch(/now +approve: pay\n/);

  expect((await cli('restore', id, 'tool: pay')).err).toMatch(/several steps have this name. Use a number: \d+, \d+/);
  expect((await cli('restore', id, 'model call 2')).code).toBe(0);
  await awaitApproval('approve pay 1.2/1');
});

it('shows states by the names of the dashboard, and filters by both forms', async () => {
  const broken = workflow('broken', () => Promise.reject(Object.assign(new Error('no'), { retryable: false })));
  await w.join('breaker', broken);
  const [failed, queued] = [await w.client.submit('broken', {}), await w.client.submit('unoffered', {})];
  await w.client.outcome(failed);
  const list = async (state: string) => (await muster(['task', 'list', '--state', state], environmentOf(w))).out;
  for (const state of ['failed', 'dead']) expect(await list(state)).toMatch(new RegExp(`${failed.id} .* failed `));
  expect(await list('queued')).toMatch(new RegExp(`${queued.id} .* queued `));
  expect(await list('queued')).not.toContain(failed.id);
  expect((await json(['task', 'show', failed.id], environmentOf(w))).document).toMatchObject({ status: 'dead' });
});
