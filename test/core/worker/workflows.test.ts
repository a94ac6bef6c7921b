// Workflow steps are durable, whatever happens to the processes that run them.

import { capability } from '../../../src/core/worker/capability.js';
import { workflow } from '../../../src/core/workflows/flow/workflow.js';
import { VirtualWorld } from '../virtual-world.js';

let w: VirtualWorld;
beforeEach(async () => {
  w = await VirtualWorld.open({ random: () => 0 });
  await w.manager();
});
afterEach(() => w.close());

const status = async (id: string) => (await w.client.workflows.getState(id))?.status;
const until = (id: string, wanted: string) =>
  w.eventually(
    () => status(id),
    (is) => is === wanted,
  );
/** Resolves once `log` has the given number of entries. */
const filled = (log: readonly unknown[], length: number) =>
  w.eventually(
    () => log.length,
    (is) => is >= length,
  );
const steps = async (id: string) =>
  (await w.client.workflows.steps(id)).map(({ kind, name, names }) => `${kind} ${name ?? names?.join(' ')}`);

const double = capability('double').handle((input) => (input as { n: number }).n * 2);

it('runs steps of every kind once, and holds no slot while it waits', async () => {
  const done: string[] = [];
  const ship = workflow('ship', async (input, flow) => {
    const pr = await flow.step('read', (key) => {
      done.push(key);
      return (input as { pr: number }).pr;
    });
    const risk = await flow.task('risk', 'double', { n: pr });
    const both = await flow.all({ a: ['double', { n: 1 }], b: [double as never, { n: 2 }] });
    await flow.update('note the risk', (state) => ({ ...state, risk }));
    if (!(await flow.approval('release', { expiresMs: 600_000 }))) return 'refused';
    const paid = await flow.event<{ euro: number }>('paid');
    const { decision } = await flow.vote('merge', 'Merge it?', { voters: ['ben'], timeoutMs: 600_000 });
    await flow.sleep('a moment', 1100);
    return { ...both, paid, decision, attempt: flow.context.attempt };
  });
  await w.join('ops', [ship], { concurrency: 1 });
  await w.join('calc', [double]);
  const task = await w.client.submit(ship, { pr: 21 });
  await until(task.id, 'paused');
  expect(await w.client.workflows.getState(task)).toMatchObject({
    workflow_id: task.id,
    type: 'ship',
    current_step: 'release',
    state: { risk: 42 },
    agents: ['ops', 'calc'],
  });
  // Its only slot is free.
  const other = await w.client.submit(ship, { pr: 1 });
  await until(other.id, 'paused');
  expect(await w.client.workflows.send(task, 'paid', { euro: 5 })).toBe(true);
  expect(await w.client.workflows.send(task, 'paid', { euro: 6 })).toBe(false);
  await w.client.approve(task);
  const ben = w.client.onBehalfOf({ traceparent: '', author: 'ben' } as never);
  const [vote] = await w.eventually(
    () => ben.votes.waiting(),
    (waiting) => waiting.length === 1,
  );
  await ben.votes.cast(vote!.id, { choice: 'yes' });
  expect(await w.client.result(task)).toMatchObject({ a: 2, b: 4, paid: { euro: 5 }, decision: 'approved' });
  expect(done).toEqual([`${task.id}/read`, `${other.id}/read`]);
  expect(await steps(task.id)).toEqual([
    'step read',
    'task risk',
    'task a',
    'task b',
    'update note the risk',
    'approval release',
    'event paid',
    'vote merge',
    'sleep a moment',
  ]);
  const all = await w.client.workflows.steps(task);
  expect(all[1]).toMatchObject({ agent: 'calc', attempts: 1, output: 42, task: expect.any(String) });
  expect(all[8]!.duration_ms).toBeGreaterThanOrEqual(1000);
  expect(await w.client.workflows.getState(task)).toMatchObject({ status: 'completed', steps: expect.any(Number) });
  await w.until('workflow.ended', { workflow: task.id, status: 'completed' });
  expect(w.seen('workflow.step.completed', { workflow: task.id })).toHaveLength(9);
});

it('retries a failed step, and records a failure that the code caught', async () => {
  let [tries, caught] = [0, 0];
  const flaky = workflow('flaky', async (_, flow) => {
    const plan = await flow
      .step('ask', () => {
        caught += 1;
        throw new Error('no answer');
      })
      .catch((error) => `without: ${error.message}`);
    await flow.step('work', () => {
      tries += 1;
      if (tries < 3) throw new Error(`busy ${tries}`);
    });
    return plan;
  });
  await w.join('ops', [flaky]);
  const task = await w.client.submit(flaky, {});
  expect(await w.client.result(task)).toBe('without: no answer');
  expect([tries, caught]).toEqual([3, 1]);
  expect(await steps(task.id)).toEqual([
    'step ask',
    'step work',
    'repeat work',
    'step work',
    'repeat work',
    'step work',
  ]);
});

it('dies when one of its tasks dies, and resumes there when both are replayed', async () => {
  let isBroken = true;
  let reads = 0;
  const fragile = capability('fragile', { retry: { max_attempts: 1 } }).handle(() => {
    if (isBroken) throw new Error('the disk is full');
    return 'stored';
  });
  const store = workflow('store', async (_, flow) => {
    await flow.step('read', () => {
      reads += 1;
    });
    return flow.task('write', 'fragile');
  });
  await w.join('ops', [store, fragile]);
  const task = await w.client.submit(store, {});
  await expect(w.client.result(task)).rejects.toMatchObject({
    code: 'TASK_DEAD',
    message: expect.stringMatching(/Step 'write' failed: task '.*' is dead .*the disk is full/),
  });
  expect(await w.client.workflows.getState(task)).toMatchObject({ status: 'failed', error: { code: 'STEP_FAILED' } });
  await w.until('workflow.ended', { workflow: task.id, status: 'failed' });
  isBroken = false;
  await w.client.workflows.restoreCheckpoint(task, 'read');
  expect(await w.client.result(task)).toBe('stored');
  expect(reads).toBe(1);
});

it('undoes its steps in reverse order on failure, and repeats them on replay', async () => {
  const log: string[] = [];
  let isBroken = true;
  const trip = workflow('trip', async (_, flow) => {
    const flight = await flow.step('flight', () => log.push('book flight'), {
      undo: (result) => log.push(`cancel flight ${result}`),
    });
    await flow.all({ hotel: ['double', { n: 4 }, { undo: ((n: number) => log.push(`cancel hotel ${n}`)) as never }] });
    await flow.step('pay', () => {
      if (isBroken) throw Object.assign(new Error('no money'), { retryable: false });
    });
    return flight;
  });
  await w.join('ops', [trip, double]);
  const task = await w.client.submit(trip, {});
  await expect(w.client.result(task)).rejects.toMatchObject({ code: 'TASK_DEAD' });
  await filled(log, 3);
  expect(log).toEqual(['book flight', 'cancel hotel 8', 'cancel flight 1']);
  isBroken = false;
  await w.client.workflows.restoreCheckpoint(task, 0);
  await w.client.result(task);
  expect(log.slice(3)).toEqual(['book flight']);
  expect(await steps(task.id)).toContain('undo hotel flight');
});

it('names the changed step if the code cannot resume', async () => {
  const first = workflow('moving', async (_, flow) => {
    await flow.sleep('pause', 1);
    return flow.approval('go');
  });
  const old = await w.join('ops', [first]);
  const task = await w.client.submit(first, {});
  await until(task.id, 'paused');
  await old.stop();
  await w.join('ops', [workflow('moving', (_, flow) => flow.task('pause', 'double'))]);
  await w.client.approve(task);
  await expect(w.client.result(task)).rejects.toThrow(
    /The code of workflow 'moving' has changed: its step 'pause' was a sleep, but is now a task/,
  );
});

it('stops before its next step while it is paused, and can be restored to an earlier step', async () => {
  const done: number[] = [];
  const count = workflow('count', async (_, flow) => {
    for (let i = 1; i <= 3; i++) {
      await flow.step(`count ${i}`, () => done.push(i));
      await flow.event(`go ${i}`);
    }
    return done.length;
  });
  await w.join('ops', [count]);
  const task = await w.client.submit(count, {});
  await filled(done, 1);
  expect(done).toEqual([1]);
  expect(await w.client.workflows.pause(task)).toMatchObject({ status: 'paused' });
  await w.client.workflows.send(task, 'go 1');
  await w.until('task.suspended', { task: task.id, waiting_for: '#event:#resumed 1' });
  expect(done).toEqual([1]);
  await w.client.workflows.resume(task);
  await filled(done, 2);
  expect(done).toEqual([1, 2]);
  await w.client.workflows.restoreCheckpoint(task, 'count 1');
  await w.client.workflows.send(task, 'go 1');
  await filled(done, 3);
  expect(done).toEqual([1, 2, 2]);
  await w.client.workflows.send(task, 'go 2');
  await filled(done, 4);
  expect(done).toEqual([1, 2, 2, 3]);
  await w.client.workflows.send(task, 'go 3');
  expect(await w.client.result(task)).toBe(4);
});

it('gives each step its own attempts, however often earlier steps failed', async () => {
  const tries = [0, 0, 0, 0];
  const stubborn = workflow('stubborn', async (_, flow) => {
    for (const i of tries.keys())
      await flow.step(`part ${i}`, () => {
        tries[i]! += 1;
        if (tries[i]! < 3) throw new Error(`part ${i} is busy`);
      });
    await flow.step('never', () => {
      throw new Error('it never works');
    });
  });
  await w.join('ops', [stubborn]);
  const task = await w.client.submit(stubborn, {}, { retry: { base_ms: 10 } });
  await expect(w.client.result(task)).rejects.toThrow('it never works');
  expect(tries).toEqual([3, 3, 3, 3]);
  expect(await w.client.task(task.id)).toMatchObject({ status: 'dead', failed_attempts: 3, attempt: 11 });
});

it('returns the results of flow.all in the order of the list, whichever task ends first', async () => {
  const ended: number[] = [];
  const nap = capability('nap').handle(async (ms) => {
    await w.sleep(ms as number);
    ended.push(ms as number);
    return ms;
  });
  const tasks = [300, 100, 200].map((ms) => ['nap', ms] as const);
  await w.join('ops', [nap, workflow('naps', (_, flow) => flow.all('nap', tasks))], { concurrency: 4 });
  expect(await w.client.result(await w.client.submit('naps'))).toEqual([300, 100, 200]);
  expect(ended).toEqual([100, 200, 300]);
});
