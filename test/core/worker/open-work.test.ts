// A task completes only after the work that its code has begun, except for the losers of a race.
import { type Context, capability, type Flow, type Offer, workflow } from 'muster';
import { delay, final, HOUR, offer, outcome, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

let done: string[];
beforeEach(() => {
  done = [];
});

const act =
  (name: string, ms = 200) =>
  () =>
    delay(ms).then(() => void done.push(name));
const declined = () => delay(200).then(() => Promise.reject(final('declined')));
const inFlow = (code: (flow: Flow) => unknown): Offer => workflow('job', async (_, flow) => void (await code(flow)));
const inHandler = (code: (context: Context) => unknown): Offer =>
  capability('job').handle(async (_, context) => void (await code(context)) as never);
/** Like forEach(), calls an async function without awaiting it. */
const forget = (code: () => Promise<unknown>): void => void code();

async function run(job: Offer) {
  await offer(job, capability('slow').handle(act('slow', 5000) as never));
  const beganAt = world.clock.now();
  const { status, error } = await outcome((await world.client.submit('job')).id);
  return { status, error, done: [...done], ms: world.clock.now() - beganAt };
}

it.each<[string, Offer, string[]]>([
  ['a step', inFlow((flow) => void flow.step('a', act('a'))), ['a']],
  ['a task', inFlow((flow) => void flow.task('a', 'slow')), ['slow']],
  [
    'a Promise.all()',
    inFlow((flow) => void Promise.all([flow.step('a', act('a')), flow.task('b', 'slow')])),
    ['a', 'slow'],
  ],
  [
    'steps in sequence, with a wait between them',
    inFlow((flow) =>
      forget(async () => {
        await flow.step('a', act('a'));
        await flow.sleep('nap', HOUR);
        await flow.step('b', act('b'));
      }),
    ),
    ['a', 'b'],
  ],
  [
    'a step after a wait',
    inFlow((flow) => forget(() => flow.sleep('nap', HOUR).then(() => flow.step('a', act('a'))))),
    ['a'],
  ],
  [
    'steps beside one that was awaited',
    inFlow(async (flow) => {
      forget(async () => {
        await flow.step('a', act('a'));
        await flow.step('b', act('b'));
      });
      await flow.step('first', act('first', 1));
    }),
    ['first', 'a', 'b'],
  ],
  ['once()', inHandler((context) => void context.once('a', act('a'))), ['a']],
  [
    'a subtask and the effect after it',
    inHandler((context) =>
      forget(async () => {
        await context.subtask('a', 'slow');
        await context.once('b', act('b'));
      }),
    ),
    ['slow', 'b'],
  ],
  ['a handoff', inHandler((context) => void context.handOff('slow', { reason: 'not mine' })), ['slow']],
  ['a request', inHandler((context) => void context.client.request('slow', 'slow')), ['slow']],
])('finishes %s that the code has not awaited', async (_, job, expected) => {
  expect(await run(job)).toMatchObject({ status: 'completed', done: expected });
});

it.each<[string, Offer, string]>([
  ['a step', inFlow((flow) => void flow.step('a', declined)), 'declined'],
  [
    'a step in an async function',
    inFlow((flow) => forget(async () => void (await flow.step('a', declined)))),
    'declined',
  ],
  [
    'a step before the code returns',
    inFlow(async (flow) => {
      void flow.step('a', declined);
      await flow.sleep('nap', HOUR);
    }),
    'declined',
  ],
  ['once()', inHandler((context) => void context.once('a', declined)), 'declined'],
  ['a submission', inHandler((context) => void context.client.submit('slow', {}, { timeoutMs: -1 })), 'not valid'],
])('fails with the unhandled failure of %s', async (_, job, message) => {
  expect(await run(job)).toMatchObject({ status: 'dead', error: { message: expect.stringContaining(message) } });
});

describe('an async function that fails beside awaited work', () => {
  // Jest's own listener fails a test for every unhandled rejection.
  let listeners: NodeJS.UnhandledRejectionListener[];
  beforeEach(() => {
    listeners = process.listeners('unhandledRejection');
    process.removeAllListeners('unhandledRejection');
  });
  afterEach(() => {
    process.removeAllListeners('unhandledRejection');
    for (const listener of listeners) process.on('unhandledRejection', listener);
  });

  const paying = (flow: Flow) => async () => void (await flow.step('pay', declined));
  const beside = (work: (flow: Flow) => unknown) =>
    inFlow((flow) => {
      forget(paying(flow));
      return work(flow);
    });

  it.each<[string, Offer]>([
    ['after the workflow has returned', beside((flow) => flow.step('b', act('b', 1)))],
    ['before the workflow returns', beside((flow) => flow.step('b', act('b', 500)))],
    ['before a suspension', beside((flow) => flow.sleep('nap', HOUR))],
    [
      'in a handler',
      inHandler((context) => {
        forget(async () => void (await context.once('pay', declined)));
        return context.once('b', act('b', 1));
      }),
    ],
  ])('fails the task if nothing awaits it: %s', async (_, job) => {
    expect(await run(job)).toMatchObject({ status: 'dead', error: { message: expect.stringContaining('declined') } });
  });

  it.each<[string, Offer]>([
    [
      'has lost a race',
      inFlow((flow) => Promise.race([paying(flow)(), (async () => await flow.step('b', act('b', 1)))()])),
    ],
    [
      'is caught later',
      inFlow(async (flow) => {
        const payment = paying(flow)();
        await flow.step('b', act('b', 500));
        await payment.catch(() => undefined);
      }),
    ],
  ])('does not fail the task if it %s', async (_, job) => {
    expect(await run(job)).toMatchObject({ status: 'completed', done: ['b'] });
  });

  it("leaves the application's other rejections to Node", async () => {
    await run(beside((flow) => flow.step('b', act('b', 1))));
    const error = new Error('elsewhere');
    const uncaught = new Promise((resolve) => process.setUncaughtExceptionCaptureCallback(resolve));
    void Promise.reject(error);
    await expect(uncaught.finally(() => process.setUncaughtExceptionCaptureCallback(null))).resolves.toBe(error);
  });
});

it('ignores a failure that the code catches', async () => {
  const job = inFlow((flow) => void flow.step('a', declined).catch(() => done.push('caught')));
  expect(await run(job)).toMatchObject({ status: 'completed', done: ['caught'] });
});

it.each<[string, Offer]>([
  ['a timer', inFlow((flow) => Promise.race([flow.step('a', act('a', 5000)), flow.sleep('limit', 100)]))],
  ['a step', inFlow((flow) => Promise.any([flow.task('a', 'slow'), flow.step('b', () => delay(100))]))],
  [
    'a timer, inside an async function',
    inFlow((flow) => Promise.race([(async () => void (await flow.task('a', 'slow')))(), flow.sleep('limit', 100)])),
  ],
  ["the handler's own timer", inHandler((context) => Promise.race([context.subtask('a', 'slow'), delay(100)]))],
])('does not wait for work that has lost a race against %s', async (_, job) => {
  const { status, ms } = await run(job);
  expect(status).toBe('completed');
  expect(ms).toBeLessThan(1000);
});
