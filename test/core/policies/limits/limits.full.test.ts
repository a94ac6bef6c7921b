import type { TaskSpec } from '../../../../src/core/tasks/contract.js';
import { capability } from '../../../../src/core/worker/capability.js';
import { environmentOf, json, muster } from '../../../interfaces/cli/terminal.js';
import { residue } from '../../../support/at-rest.js';
import { eventually } from '../../../support/eventually.js';
import { step, type World, world } from '../../../support/world.js';

let w: World;
beforeEach(async () => {
  w = await world();
});
afterEach(() => w.close());

const many = (n: number, task: TaskSpec): TaskSpec[] =>
  Array.from({ length: n }, (_, i) => ({ ...task, key: `t${i}` }));

it('frees the slot of a killed holder: the task runs elsewhere and the next is admitted', async () => {
  await w.client.limits.set('gpu', { concurrency: 1 });
  const [ann] = await Promise.all([w.spawnAgent('ann', { options: { concurrency: 4 } }), w.manager()]);
  // It runs until its agent is killed.
  const first = await w.client.submit('work', step({ firstMs: 600_000 }), { limits: ['gpu'] });
  await w.until('task.started', { task: first.id });
  const second = await w.client.submit('work', step({ say: 'second' }), { limits: ['gpu'] });
  expect((await w.client.task(second.id))!.status).toBe('limited');
  await Promise.all([ann.kill(), w.spawnAgent('ben')]);
  expect(await w.client.result(first)).toMatchObject({ agent: 'ben' });
  expect(await w.client.result(second)).toMatchObject({ agent: 'ben', say: 'second' });
  const tasks = await Promise.all([first, second].map(async ({ id }) => (await w.client.task(id))!));
  expect(tasks[1]!.ready_at! >= tasks[0]!.finished_at!).toBe(true);
  expect((await w.client.limits.get('gpu'))!.in_use).toBe(0);
}, 120_000);

it('the CLI shows waiting tasks with reasons, and sets and clears limits', async () => {
  const env = environmentOf(w);
  await w.manager();
  expect((await muster(['limit', 'list'], env)).out).toContain("No limits; 'muster limit set' defines one.");
  const set = await muster(['limit', 'set', 'gpu', '--concurrency', '1', '--rate', '100/min', '--burst', '5'], env);
  expect([set.code, set.out.trim()]).toEqual([0, 'gpu: concurrency 1, 100/min, burst 5; 0 in use, 0 waiting']);
  const submit = ['submit', 'work', '--limit', 'gpu', '--tenant', 'acme'];
  const ids: string[] = [];
  for (let n = 0; n < 3; n++) ids.push((await json(submit, env)).document.id);
  const { document: why } = await json(['task', 'why', ids[2]!], env);
  expect(why.reason).toBe('limited');
  expect(why.sentence).toMatch(
    new RegExp(
      `^Limited for .*: limit 'gpu' has admitted 1 earlier task, ${ids[0]}, .*; 1 task of its tenant is ahead of it\\.$`,
    ),
  );
  expect((await json(['limit', 'show', 'gpu'], env)).document).toMatchObject({
    key: 'gpu',
    concurrency: 1,
    rate: '100/min',
    burst: 5,
    in_use: 0,
    waiting: 2,
    tenants: [{ tenant: 'acme', priority: 'P2', tasks: 2 }],
  });
  expect((await muster(['task', 'list', '--state', 'limited'], env)).out).toContain(ids[1]);
  expect((await muster(['limit', 'clear', 'gpu'], env)).code).toBe(0);
  const gone = await muster(['limit', 'clear', 'gpu'], env);
  expect([gone.code, gone.err]).toEqual([3, expect.stringContaining("No limit 'gpu' is defined")]);
  const wrong = await muster(['limit', 'set', 'gpu', '--concurrency', 'few'], env);
  expect([wrong.code, wrong.err]).toEqual([2, expect.stringContaining('concurrency')]);
  await w.join(
    'ann',
    capability('work').handle(async () => null),
  );
  for (const id of ids) expect((await w.client.outcome(id)).status).toBe('completed');
  await eventually(
    () => residue(w, ['work']),
    (left) => Object.keys(left).length === 0,
  );
}, 120_000);

it('applies a pattern, a weight, a lock and a pause from the command line, and explains each wait', async () => {
  const env = environmentOf(w);
  await w.manager();
  expect((await muster(['limit', 'set', 'customer:*', '-c', '1'], env)).code).toBe(0);
  expect((await json(['limit', 'pause', 'openai', '10m'], env)).document).toEqual({
    key: 'openai',
    paused_ms: 600_000,
  });
  const submit = ['submit', 'work', '--limit', 'customer:Acme', '--limit', 'openai=1200', '--lock', 'db:a'];
  const ids: string[] = [];
  for (let n = 0; n < 2; n++) ids.push((await json([...submit, '--tenant', 'Acme'], env)).document.id);
  const why = async () => (await json(['task', 'why', ids[1]!], env)).document.sentence;
  expect(await why()).toMatch(/limit 'openai' is paused for another .*; it also needs 'customer:Acme' and 'db:a'\.$/);
  expect((await muster(['limit', 'list'], env)).out).toMatch(/openai .* 2 .*paused for/);
  expect((await muster(['limit', 'resume', 'openai'], env)).code).toBe(0);
  await eventually(why, (sentence) =>
    sentence.includes("'customer:Acme' (by 'customer:*') has admitted 1 earlier task"),
  );
  expect(await w.client.task(ids[1]!)).toMatchObject({
    limits: ['customer:Acme', 'openai'],
    weights: { openai: 1200 },
  });
  expect((await muster(['audit'], env)).code).toBe(0);
  await w.join(
    'ann',
    capability('work').handle(async () => null),
  );
  for (const id of ids) expect((await w.client.outcome(id)).status).toBe('completed');
  expect((await w.client.limits.list()).map(({ key }) => key)).toEqual(['customer:*']);
}, 120_000);

it('the audit finds a lost lane and a lost slot, and its repair lets every task run', async () => {
  const env = environmentOf(w);
  await w.client.limits.set('gpu', { concurrency: 1 });
  let finish = (): void => undefined;
  const finished = new Promise<void>((resolve) => {
    finish = resolve;
  });
  await w.join(
    'ann',
    capability('work').handle(() => finished),
  );
  const { id } = await w.client.run({ tasks: many(4, { capability: 'work', limits: ['api', 'gpu'] }) });
  await eventually(
    () => w.client.limits.get('api'),
    (limit) => limit?.in_use === 1,
  );
  await w.redis.del(...(await w.redis.keys(`${w.prefix}:turns:lane:*`)), `${w.prefix}:using:api`);
  const found = await muster(['audit'], env);
  expect(found.out).toContain("holds no slot of its limit 'api'");
  expect(found.out).toContain('is not in the wait queue');
  await muster(['audit', '--repair'], env);
  expect((await muster(['audit'], env)).code).toBe(0);
  finish();
  await w.manager();
  expect((await w.client.runOutcome(id)).status).toBe('completed');
}, 120_000);
