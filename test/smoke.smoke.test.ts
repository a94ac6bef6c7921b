// The main paths through real RabbitMQ and Redis, for `npm test`. The integration tier tests each of them in depth.
import { capability, workflow } from 'muster';
import { environmentOf, muster } from './interfaces/cli/terminal.js';
import { eventually } from './support/eventually.js';
import { serving } from './support/http.js';
import { type World, world } from './support/world.js';

const double = capability('double').handle((input) => 2 * (input as { n: number }).n);

let w: World;
beforeAll(async () => {
  w = await world();
  await w.manager();
});
afterEach(() => w.endMembers());
afterAll(() => w.close());

it('runs a task that was submitted over HTTP before its agent started, and shows it in the CLI', async () => {
  const { ask, stop } = await serving(w.client);
  const body = { capability: 'double', parameters: { n: 21 } };
  const { id } = (await ask('POST /api/v1/tasks', { body }).finally(stop)).body;
  await w.join('ann', double);
  expect(await w.client.result(id)).toBe(42);
  expect((await muster(['task', 'show', id], environmentOf(w))).out).toContain('completed');
});

it('retries a failing task, and replays its dead letter', async () => {
  let calls = 0;
  const flaky = capability('flaky').handle(() => {
    if (++calls <= 2) throw new Error('The service is unavailable.');
    return calls;
  });
  await w.join('ann', flaky);
  const task = await w.client.submit('flaky', {}, { retry: { max_attempts: 2, base_ms: 10 } });
  await expect(w.client.result(task)).rejects.toThrow('The service is unavailable.');
  await eventually(
    () => muster(['dlq', 'replay', task.id], environmentOf(w)),
    ({ code }) => code === 0,
  );
  expect(await w.client.result(task.id)).toBe(3);
});

it('resumes an approved workflow on another agent without repeating a step', async () => {
  let bookings = 0;
  const order = workflow('order', async (_, flow) => {
    const n = await flow.step('book', () => ++bookings);
    await flow.approval('pay');
    return flow.task('price', 'double', { n });
  });
  const ann = await w.join('ann', order);
  const task = await w.client.submit('order');
  await w.until('task.suspended', { task: task.id });
  await ann.stop();
  await w.join('ben', [order, double]);
  await w.client.approve(task);
  expect([await w.client.result(task), bookings]).toEqual([2, 1]);
});
