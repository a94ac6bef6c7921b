// Workflow edge cases in memory: unusual step failures, parallel steps, and cleanup after an attempt.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { agent } from '../../../src/app/agent/define.js';
import type { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import type { Offer } from '../../../src/core/worker/capability.js';
import { capability } from '../../../src/core/worker/capability.js';
import { workflow } from '../../../src/core/workflows/flow/workflow.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { eventually } from '../../support/eventually.js';

jest.setTimeout(120_000);

let client: Client;
const agents: { stop(): Promise<unknown> }[] = [];
beforeEach(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_MAX_VALUE: 2_000_000 } });
});
afterEach(async () => {
  for (const each of agents.splice(0)) await each.stop();
  await client.close();
});

const offer = async (...offers: Offer[]): Promise<void> => {
  agents.push(await agent('ops', offers).start(client));
};
const until = (id: string, wanted: string) =>
  eventually(
    async () => (await client.task(id))?.status,
    (is) => is === wanted,
    { withinMs: 40_000 },
  );
const noRetry = { retry: { max_attempts: 1 } } as const;

it('starts no step after its code has returned', async () => {
  const begun: string[] = [];
  let open: () => void = () => undefined;
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  const flow = workflow(capability('race', noRetry), async (_, flow) => {
    const chain = async (): Promise<void> => {
      await flow.step('first', () => opened);
      await flow.step('second', () => begun.push('second'));
      await flow.task('third', 'third');
    };
    await Promise.race([chain(), flow.step('fast', () => 1)]);
    return 'done';
  });
  const third = capability('third').handle(() => begun.push('third'));
  await offer(
    flow,
    third,
    capability('tick').handle(() => 1),
  );
  const task = await client.submit(flow, {});
  expect(await client.result(task)).toBe('done');
  open();
  // The first step ends and is recorded.
  await eventually(
    () => client.workflows.steps(task),
    (steps) => steps.some(({ name }) => name === 'first'),
  );
  await client.result(await client.submit('tick'));
  expect(begun).toEqual([]);
});

it('undoes its steps after an earlier failure that had none to undo', async () => {
  const log: string[] = [];
  let isFull = true;
  const trip = workflow(capability('trip', noRetry), async (_, flow) => {
    await flow.step(
      'flight',
      () => {
        if (isFull) throw new Error('no seat');
        log.push('book');
      },
      { undo: () => log.push('cancel') },
    );
    await flow.step('pay', () => {
      throw new Error('no money');
    });
  });
  await offer(trip);
  const task = await client.submit(trip, {});
  await until(task.id, 'dead');
  await until(`${task.id}.undo-1`, 'completed');
  isFull = false;
  await client.workflows.restoreCheckpoint(task, 0);
  await eventually(
    () => log.length,
    (length) => length === 2,
  );
  expect(log).toEqual(['book', 'cancel']);
  await until(`${task.id}.undo-2`, 'completed');
  const { started_at: began, finished_at: ended } = (await client.task(`${task.id}.undo-2`))!;
  expect(Date.parse(ended!) - Date.parse(began!)).toBeLessThan(8000);
});

it('undoes the steps of each workflow of a run, whatever their names, and repeats nothing else', async () => {
  const log: string[] = [];
  const book = workflow(capability('book', noRetry), async (input, flow) => {
    await flow.step('seat', () => 1, { undo: () => log.push(`cancel ${input}`) });
    await flow.context.once('pay', () => log.push(`pay ${input}`));
    throw new Error('full');
  });
  await offer(book);
  const long = 'a-long-name-'.repeat(4);
  const keys = [`${long}-xyz-one`, `${long}-xyz-two`];
  await client.run({ tasks: keys.map((key, i) => ({ key, capability: 'book', parameters: i as never })) });
  await eventually(
    () => log.length,
    (length) => length === 4,
  );
  expect([...log].sort()).toEqual(['cancel 0', 'cancel 1', 'pay 0', 'pay 1']);
});

it('lets the process exit although a step never ends', async () => {
  const program = `
    const { agent, connect, workflow } = require('./src/index.ts');
    (async () => {
      const settings = { MUSTER_LOG_LEVEL: 'silent', MUSTER_DRAIN_MS: '100' };
      const client = await connect({ memory: true, settings });
      let begun;
      const begins = new Promise((resolve) => { begun = resolve; });
      const stuck = workflow('stuck', (_, flow) =>
        Promise.all([flow.step('hangs', () => { begun(); return new Promise(() => undefined); }), flow.approval('go')]));
      const ann = await agent('ann', stuck).start(client);
      await client.submit('stuck');
      await begins;
      await ann.stop();
      await client.close();
      console.log('closed');
    })();`;
  const options = { cwd: join(__dirname, '../../..'), timeout: 100_000 };
  const run = promisify(execFile)(process.execPath, ['-r', './test/support/register.cjs', '-e', program], options);
  expect((await run).stdout).toBe('closed\n');
});

it('continues when an interrupted resume is repeated', async () => {
  const flow = workflow('paused', async (_, flow) => {
    await flow.event('go');
    return flow.step('work', () => 'done');
  });
  await offer(flow);
  const task = await client.submit(flow, {});
  await until(task.id, 'suspended');
  await client.workflows.pause(task);
  await client.workflows.send(task, 'go');
  await eventually(
    async () => (await client.task(task.id))?.waiting_for,
    (targets) => targets?.includes('#event:#resumed 1') === true,
  );
  // The process that resumed it died between its two calls.
  await client.instance.ports.workflows.write(task.id, { set: { isPaused: false } });
  await client.workflows.resume(task);
  expect(await client.result(task, { timeoutMs: 30_000 })).toBe('done');
});

it('rejects an oversized event', async () => {
  const flow = workflow('waits', (_, flow) => flow.event('go'));
  await offer(flow);
  const task = await client.submit(flow, {});
  const { MUSTER_MAX_VALUE: most } = client.instance.config;
  await expect(client.workflows.send(task, 'go', 'x'.repeat(most))).rejects.toMatchObject({
    code: 'PAYLOAD_TOO_LARGE',
  });
  await client.workflows.send(task, 'go', 'small');
  expect(await client.result(task)).toBe('small');
});

it('rejects an oversized state and a nested step', async () => {
  const large = workflow('large', (_, flow) => flow.update('grow', () => ({ text: 'x'.repeat(70_000) })));
  const nested = workflow('nested', (_, flow) => flow.step('outer', () => flow.approval('inner')));
  await offer(large, nested);
  await expect(client.result(await client.submit(large, {}))).rejects.toThrow(/larger than 65536 bytes/);
  await expect(client.result(await client.submit(nested, {}), { timeoutMs: 30_000 })).rejects.toThrow(
    /Step 'inner' is not valid: it cannot be nested in the code of step 'outer'/,
  );
});

it('accepts any step name and any thrown value', async () => {
  let tries = 0;
  const odd = workflow('odd', async (_, flow) => {
    for (const name of ['constructor', 'toString', '__proto__', 'é 😀 "x"']) await flow.step(name, () => undefined);
    const all = await flow.all(JSON.parse('{"__proto__ ":["double",{"n":1}],"valueOf":["double",{"n":2}]}'));
    const caught = await flow
      .step('text', () => {
        tries += 1;
        throw 'a text';
      })
      .catch((error: unknown) => error);
    if (tries < 2) throw caught;
    await flow.step('after', () => 1);
    return all;
  });
  await offer(
    odd,
    capability('double').handle((input) => (input as { n: number }).n * 2),
  );
  const task = await client.submit(odd, {});
  expect(await client.result(task)).toEqual({ '__proto__ ': 2, valueOf: 4 });
  expect(tries).toBe(2);
  expect((await client.task(task.id))?.attempt).toBe(2);
  for (const step of await client.workflows.steps(task))
    if (step.kind === 'step') expect(step.duration_ms).toEqual(expect.any(Number));
});

it('retains no memory for a suspended attempt', async () => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const seen: WeakRef<object>[] = [];
  const waits = workflow('waits', async (_, flow) => {
    const large = { text: 'large' };
    seen.push(new WeakRef(large));
    await flow.approval('go');
    return large;
  });
  await offer(waits);
  const task = await client.submit(waits, {});
  await until(task.id, 'suspended');
  await eventually(
    () => {
      collect();
      return seen[0]!.deref();
    },
    (left) => left === undefined,
  );
});

it('does not confuse a repeated step with another step', async () => {
  let isBroken = true;
  const build = workflow('build', async (_, flow) => [
    await flow.task('part', 'part', 'first'),
    await flow.task('part 2', 'part', 'second'),
  ]);
  const part = capability('part', noRetry).handle((input) => {
    if (isBroken) throw new Error('broken');
    return input;
  });
  await offer(build, part);
  const task = await client.submit(build, {});
  await until(task.id, 'dead');
  isBroken = false;
  await client.workflows.restoreCheckpoint(task, 0);
  expect(await client.result(task)).toEqual(['first', 'second']);
});

it('replays a race with the same winner', async () => {
  const race = workflow('race', async (_, flow) => {
    const answered = flow.event('answer').then(() => 'answered');
    const late = flow.sleep('too late', 1100).then(async () => {
      await flow.step('remind', () => 1);
      return 'late';
    });
    const winner = await Promise.race([answered, late]);
    await flow.step(`note ${winner}`, () => 1);
    await flow.event('go');
    return winner;
  });
  await offer(race);
  const task = await client.submit(race, {});
  await eventually(
    async () => (await client.task(task.id))?.waiting_for,
    (targets) => targets?.includes('#event:go') === true,
  );
  await client.workflows.send(task, 'answer');
  await eventually(
    () => client.workflows.steps(task),
    (steps) => steps.some(({ name }) => name === 'answer'),
  );
  await client.workflows.send(task, 'go');
  expect(await client.result(task)).toBe('late');
  const names = (await client.workflows.steps(task)).map(({ name }) => name);
  expect(names).toEqual(['too late', 'remind', 'note late', 'answer', 'go']);
});

it('replays thousands of parallel steps while it also waits', async () => {
  let done = 0;
  const wide = workflow('wide', async (_, flow) => {
    const chain = async (c: number): Promise<void> => {
      for (let i = 0; i < 10; i++) await flow.step(`${c} ${i}`, () => ++done);
      await flow.event(`go ${c}`);
    };
    await Promise.all(Array.from({ length: 300 }, (_, c) => chain(c)));
    return done;
  });
  await offer(wide);
  const task = await client.submit(wide, {});
  await until(task.id, 'suspended');
  for (let c = 0; c < 300; c++) await client.workflows.send(task, `go ${c}`);
  expect(await client.result(task)).toBe(3000);
});

it('rejects more steps with undo than one task can undo', async () => {
  await offer(
    workflow(capability('much', noRetry), async (_, flow) => {
      for (let n = 1; n <= 1001; n++) await flow.step(`${n}`, () => n, { undo: () => undefined });
    }),
  );
  const task = await client.submit('much', {});
  await expect(client.result(task)).rejects.toThrow("Step '1001' is not valid: a workflow can have at most 1000 steps");
});

it('reports that a restored workflow stays dead', async () => {
  await offer(
    workflow(capability('broken', noRetry), async (_, flow) => {
      await flow.step('one', () => 1);
      throw new Error('no');
    }),
  );
  const task = await client.submit('broken', {});
  await until(task.id, 'dead');
  const letters = await DeadLetters.of(client.instance);
  expect((await letters.discard({ task: task.id }, 'a test')).discarded).toHaveLength(1);
  await expect(client.workflows.restoreCheckpoint(task, 'one')).rejects.toThrow(
    /was restored, but is still dead.*A new task would repeat all finished steps/,
  );
});

it('keeps the idempotency key when failed code runs again', async () => {
  const keys: string[] = [];
  const pay = workflow(capability('pay', { retry: { max_attempts: 3, base_ms: 10 } }), (_, flow) =>
    flow.step('charge', (key) => {
      keys.push(key);
      if (keys.length < 3) throw new Error('socket hang up');
    }),
  );
  await offer(pay);
  await client.result(await client.submit(pay, {}));
  expect(keys).toHaveLength(3);
  expect(new Set(keys).size).toBe(1);
});

it('undoes the tasks of flow.all that completed if another one failed', async () => {
  const undone: string[] = [];
  const flight = capability('flight').handle(() => 'LH 1');
  const hotel = capability('hotel', noRetry).handle(() => {
    throw new Error('full');
  });
  const trip = workflow(capability('trip', noRetry), (_, flow) =>
    flow.all({
      flight: ['flight', {}, { undo: ((ticket: string) => void undone.push(ticket)) as never }],
      hotel: ['hotel', {}],
    }),
  );
  await offer(trip, flight, hotel);
  expect(await client.outcome(await client.submit(trip, {}))).toMatchObject({ status: 'dead' });
  await eventually(
    () => undone,
    (tickets) => tickets.length > 0,
  );
  expect(undone).toEqual(['LH 1']);
});

it('accepts an approval while other code runs', async () => {
  let finish: () => void = () => undefined;
  const build = new Promise<void>((resolve) => {
    finish = resolve;
  });
  const release = workflow(capability('release', noRetry), async (_, flow) => {
    const [isApproved] = await Promise.all([flow.approval('go', { expiresMs: 5000 }), flow.step('build', () => build)]);
    return isApproved;
  });
  await offer(release);
  const task = await client.submit(release, {});
  await eventually(
    async () => (await client.workflows.getState(task.id))?.current_step,
    (step) => step !== undefined,
  );
  await eventually(
    () => client.approvals(),
    ({ length }) => length === 1,
  );
  expect(await client.approve(task, { key: 'go' })).toBe(true);
  finish();
  expect(await client.result(task)).toBe(true);
});

it('reruns a task that was running when an earlier step was restored', async () => {
  const versions = ['v1', 'v2'];
  const deployed: string[] = [];
  const release = workflow(capability('release', noRetry), async (_, flow) => {
    const version = await flow.step('choose', () => versions.shift()!);
    return flow.task('deploy', 'deploy', { version });
  });
  const deploy = capability('deploy', noRetry).handle(async (input, { signal }) => {
    const { version } = input as { version: string };
    deployed.push(version);
    if (version === 'v1')
      await new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
    return version;
  });
  await offer(release, deploy);
  const task = await client.submit(release, {});
  await eventually(
    async () => (await client.workflows.getState(task.id))?.doing,
    (doing) => doing?.some(({ name }) => name === 'deploy') === true && deployed.length === 1,
  );
  await client.workflows.restoreCheckpoint(task, 0);
  expect(await client.result(task, { timeoutMs: 20_000 })).toBe('v2');
  const tasks = await client.tasks({ capability: 'deploy' });
  expect(tasks.map(({ status }) => status).sort()).toEqual(['cancelled', 'completed']);
});

it('requests an approval while the workflow also waits for something else', async () => {
  const release = workflow(capability('release', noRetry), (_, flow) =>
    Promise.race([flow.approval('go', { expiresMs: 60_000 }), flow.event('stop')]),
  );
  await offer(release);
  const task = await client.submit(release, {});
  await until(task.id, 'suspended');
  expect(await client.approve(task, { key: 'go' })).toBe(true);
  expect(await client.result(task)).toBe(true);
});

it('requests approvals and votes again when an earlier step is restored', async () => {
  let drafts = 0;
  const release = workflow(capability('release', noRetry), async (_, flow) => {
    const version = await flow.step('choose', () => `v${++drafts}`);
    const options = { voters: ['ann'], timeoutMs: 60_000 };
    const [isApproved, { question }] = await Promise.all([
      flow.approval('go', drafts === 3 ? {} : { question: `Ship ${version}?`, risk: drafts / 10 }),
      flow.vote('which', `Is ${version} the right one?`, options),
    ]);
    return [isApproved, question];
  });
  await offer(release);
  const task = await client.submit(release, {});
  const asked = (question: string) =>
    eventually(
      async () => (await client.approvals())[0],
      (one) => one?.questions?.go === question,
    );
  expect((await asked('Ship v1?'))?.risks).toEqual({ go: 0.1 });
  await client.workflows.restoreCheckpoint(task, 0);
  expect((await asked('Ship v2?'))?.risks).toEqual({ go: 0.2 });
  await client.workflows.restoreCheckpoint(task, 0);
  await eventually(
    async () => (await client.approvals())[0],
    (one) => one !== undefined && one.questions === undefined && one.risks === undefined,
  );
  expect(await client.approve(task, { key: 'go' })).toBe(true);
  const ann = client.onBehalfOf({ traceparent: '', author: 'ann' } as never);
  const [vote] = (await client.votes.list({ open: true })).filter(({ question }) => question.includes('v3'));
  await ann.votes.cast(vote!.id, { choice: 'yes' });
  expect(await client.result(task, { timeoutMs: 20_000 })).toEqual([true, 'Is v3 the right one?']);
});

it('reruns all tasks that were running at a restore, even more than one log entry can list', async () => {
  let drafts = 0;
  let isHeld = true;
  const release = workflow(capability('release', noRetry), async (_, flow) => {
    const version = await flow.step('choose', () => `v${++drafts}`);
    const tasks = Array.from({ length: 120 }, (_, n) => [`deploy ${n}`, ['deploy', { version }]] as const);
    return [...new Set(Object.values(await flow.all(Object.fromEntries(tasks))))];
  });
  const deploy = capability('deploy', noRetry).handle(async (input, { signal }) => {
    while (isHeld && !signal.aborted) await new Promise((resolve) => setTimeout(resolve, 20));
    return (input as { version: string }).version;
  });
  await offer(release, deploy);
  const task = await client.submit(release, {});
  await eventually(
    () => client.tasks({ capability: 'deploy', limit: 200 }),
    ({ length }) => length === 120,
  );
  await until(task.id, 'suspended');
  await client.workflows.restoreCheckpoint(task, 0);
  isHeld = false;
  expect(await client.result(task, { timeoutMs: 60_000 })).toEqual(['v2']);
});

it('requests approval for the current question after its steps were undone', async () => {
  let drafts = 0;
  let isBroken = true;
  const release = workflow(capability('release', noRetry), async (_, flow) => {
    const version = await flow.step('choose', () => `v${++drafts}`, { undo: () => undefined });
    const check = flow.task('check', 'check', {});
    return [version, ...(await Promise.all([flow.approval('go', { question: `Ship ${version}?` }), check]))];
  });
  const check = capability('check', noRetry).handle(async () => {
    if (!isBroken) return;
    await eventually(
      () => client.approvals(),
      ({ length }) => length > 0,
    );
    throw new Error('no');
  });
  await offer(release, check);
  const task = await client.submit(release, {});
  await until(task.id, 'dead');
  isBroken = false;
  const letters = await DeadLetters.of(client.instance);
  await letters.replay({ filter: { task: task.id } });
  const asking = await eventually(
    async () => (await client.approvals())[0],
    (one) => one !== undefined && drafts === 2,
  );
  expect(asking?.questions).toEqual({ go: 'Ship v2?' });
  await client.approve(task, { key: 'go' });
  expect(await client.result(task, { timeoutMs: 20_000 })).toEqual(['v2', true, null]);
});

it('keeps the key of failed code if a restore drops nothing before it', async () => {
  const keys: string[] = [];
  const buy = workflow(capability('buy', noRetry), async (_, flow) => {
    await flow.step('cart', () => 'a book');
    await flow.step('pay', (key) => {
      keys.push(key);
      if (keys.length === 1) throw new Error('socket hang up');
    });
  });
  await offer(buy);
  const task = await client.submit(buy, {});
  await until(task.id, 'dead');
  await client.workflows.restoreCheckpoint(task, 'cart');
  await client.result(task, { timeoutMs: 20_000 });
  expect(keys).toEqual([keys[0], keys[0]]);
});

it('submits the first subtask of a handler with the input as it was at the call', async () => {
  const parent = capability('parent').handle((_, context) => {
    const input = { n: 1 };
    const results = [context.subtask('one', 'echo', input), context.subtasks('many', 'echo', [input])];
    input.n = 2;
    return Promise.all(results);
  });
  await offer(
    parent,
    capability('echo').handle((input) => input),
  );
  expect(await client.result(await client.submit('parent', {}))).toEqual([{ n: 1 }, [{ n: 1 }]]);
});
