// An attempt that makes progress and then waits is a success. Bus-only agents have no steps, and cannot wait.
import { capability, type Flow, workflow } from 'muster';
import { agentCard } from '../../../../src/core/registry/contract.js';
import { httpAgentsOf } from '../../../../src/interfaces/http-agents/agents.js';
import type { Command, TurnRequest } from '../../../../src/interfaces/http-agents/steps/contract.js';
import { takeTurn } from '../../../../src/interfaces/http-agents/steps/turn.js';
import { delay, HOUR, offer, start, useManualWorld, world } from '../../worker/manual-workflows.js';

useManualWorld();

const options = { retry: { max_attempts: 1 }, breaker: { volume: 3, percent: 70 } };

function draft(input: unknown): void {
  if ((input as { fails: boolean }).fails) throw new Error('connection reset');
}

async function isOpen(): Promise<boolean> {
  await world.advance(1000);
  return (await world.client.instance.ports.breakers.list()).some(({ state }) => state?.state !== 'closed');
}

/** Submits a task, and runs one attempt of it. */
type Run = (fails: boolean) => Promise<unknown>;
const runWithSdk: Run = (fails) => start('report', { fails });

async function sdkWorkflow(): Promise<Run> {
  await offer(
    workflow(capability('report', options), async (input, flow) => {
      await flow.step('draft', () => draft(input));
      await flow.approval('review');
    }),
  );
  return runWithSdk;
}

async function sdkHandler(): Promise<Run> {
  await offer(
    capability('report', options).handle(async (input, context) => {
      draft(input);
      await context.approval('review');
    }),
  );
  return runWithSdk;
}

async function httpWorkflow(): Promise<Run> {
  const { client } = world;
  const agents = httpAgentsOf(client.instance);
  const card = agentCard.parse({ agent_id: 'ann', agent_name: 'Ann', capabilities: [{ name: 'report', ...options }] });
  const { instance } = await agents.register(card);
  const run: Run = async (fails) => {
    await client.submit('report');
    const { tasks } = await agents.claim(
      'ann',
      { instance, max: 1, waitMs: 10_000, holding: [] },
      new AbortController().signal,
    );
    const attempt = { agent: 'ann', instance, task: tasks[0]!.id, token: tasks[0]!.token };
    if (fails) return agents.fail(attempt, { code: 'ECONNRESET', message: 'connection reset' }, { retryable: true });
    const review: Command = { kind: 'approval', name: 'review', key: 'review', locks: [] };
    const turn = (number: number, mode: TurnRequest['mode'], steps: Command[]) =>
      takeTurn({ client, attempt }, { turn: number, versions: ['1'], mode, steps, caught: [] });
    await turn(1, 'poll', []);
    // The turn that suspends the task is not the one that made the progress.
    await turn(2, 'wait', [review]);
    expect(await turn(3, 'suspend', [review])).toEqual({ ended: 'suspended' });
  };
  return (fails) => world.until(run(fails));
}

describe.each([
  ['an SDK workflow', sdkWorkflow],
  ['an SDK handler', sdkHandler],
  ['an HTTP workflow', httpWorkflow],
])('%s that waits for an approval', (_, join) => {
  it('outweighs occasional failures', async () => {
    const run = await join();
    for (const fails of [false, false, true, true, true]) await run(fails);
    expect(await isOpen()).toBe(false);
  });

  it('closes the breaker as its probe', async () => {
    const run = await join();
    for (let n = 0; n < 3; n++) await run(true);
    expect(await isOpen()).toBe(true);
    await run(false);
    expect(await isOpen()).toBe(false);
  });
});

it('keeps the breaker open if the probe waits to retry a step', async () => {
  const busy = Object.assign(new Error('busy'), { retryAfterMs: HOUR });
  await offer(
    workflow(capability('report', options), async (input, flow) => {
      await flow.step('draft', () => draft(input));
      await flow.step('send', () => Promise.reject(busy), {
        retry: { max_attempts: 2, cap_ms: HOUR },
      });
    }),
  );
  for (let n = 0; n < 3; n++) await runWithSdk(true);
  const probe = await start('report', { fails: false });
  expect(await world.client.task(probe)).toMatchObject({ status: 'suspended' });
  expect(await isOpen()).toBe(true);
});

it('keeps the breaker open if the probe only returns to an earlier wait', async () => {
  const run = await sdkWorkflow();
  const probe = await start('report', { fails: false });
  for (let n = 0; n < 3; n++) await run(true);
  await world.client.instance.ports.tasks.wake(probe);
  await world.advance(30_000);
  expect(await world.client.task(probe)).toMatchObject({ status: 'suspended', attempt: 2 });
  expect(await isOpen()).toBe(true);
});

describe('a burst with default breakers', () => {
  const BURST = 150;
  let opened: unknown[];
  beforeEach(async () => {
    opened = [];
    await world.client.subscribe('breaker.opened', (event) => void opened.push(event));
  });

  async function submitBurst(): Promise<void> {
    const submit = (_: unknown, n: number) => world.client.submit('release', { fails: n % 4 === 0 });
    await Promise.all(Array.from({ length: BURST }, submit));
  }

  it.each<[string, (flow: Flow) => Promise<unknown>]>([
    ['an approval', (flow) => flow.approval('review')],
    ['a task', (flow) => flow.task('review', 'review')],
  ])('opens none if a quarter of the workflows fail once, and all then wait for %s', async (_, wait) => {
    await offer(
      workflow('release', async (input, flow) => {
        await flow.step('build', async () => {
          await delay(20);
          if (flow.context.attempt === 1) draft(input);
        });
        await wait(flow);
      }),
    );
    await submitBurst();
    await world.advance(10_000);
    expect(opened).toEqual([]);
    expect(await world.client.tasks({ states: ['suspended'], limit: BURST })).toHaveLength(BURST);
  });

  it('opens none if the workflows run in an HTTP agent', async () => {
    const { client } = world;
    const agents = httpAgentsOf(client.instance);
    const card = agentCard.parse({ agent_id: 'ann', agent_name: 'Ann', capabilities: [{ name: 'release' }] });
    const { instance } = await agents.register(card);
    await submitBurst();
    const holding: string[] = [];
    const attempts: Promise<unknown>[] = [];
    const review: Command = { kind: 'approval', name: 'review', key: 'review', locks: [] };
    for (let n = 0; n < 100; n++) {
      const claim = agents.claim('ann', { instance, max: 1, waitMs: 100, holding }, new AbortController().signal);
      const { id, token } = (await world.until(claim)).tasks[0]!;
      holding.push(id);
      const attempt = { agent: 'ann', instance, task: id, token };
      const turn = (number: number, mode: TurnRequest['mode'], steps: Command[]) =>
        takeTurn({ client, attempt }, { turn: number, versions: ['1'], mode, steps, caught: [] });
      attempts.push(
        n % 4 === 0
          ? agents.fail(attempt, { code: 'ECONNRESET', message: 'connection reset' }, { retryable: true })
          : turn(1, 'poll', [])
              .then(() => turn(2, 'wait', [review]))
              .then(() => turn(3, 'suspend', [review])),
      );
      await world.advance(1);
    }
    await world.until(Promise.all(attempts));
    await world.advance(5000);
    expect(opened).toEqual([]);
  });

  it('opens one without delay if the step after a short wait always fails', async () => {
    await offer(
      workflow('release', async (_, flow) => {
        await flow.sleep('settle', 100);
        await flow.step('deploy', () => draft({ fails: true }));
      }),
    );
    await submitBurst();
    await world.advance(900);
    expect(opened).not.toEqual([]);
  });

  it('opens one although an attempt that has waited never ends', async () => {
    await offer(
      workflow('release', async (input, flow) => {
        await flow.step('build', () => draft(input));
        await flow.sleep('settle', 100);
        await flow.step('deploy', () => delay(HOUR));
      }),
    );
    const { id } = await world.client.submit('release', { fails: false });
    await world.advance(10);
    await Promise.all(Array.from({ length: 20 }, () => world.client.submit('release', { fails: true })));
    await world.advance(3000);
    expect(opened).not.toEqual([]);
    await world.until(world.client.cancel(id));
  });
});
