// A write of `context.client` takes effect once per task, however often the handler resumes or is retried.

import { CLIENT_EFFECTS, FEATURE_EFFECTS } from '../../../src/app/client/effects.js';
import { sleep } from '../../../src/base/time/clock.js';
import { agent, type Context, capability, workflow } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';

const HOUR = 3_600_000;

let world: ManualWorld;
let running: { stop(): Promise<unknown> } | undefined;
let seen: unknown[];

beforeEach(async () => {
  world = await ManualWorld.open();
  running = undefined;
  seen = [];
});

afterEach(async () => {
  if (running !== undefined) await world.until(running.stop());
  await world.close();
});

async function run(handler: (context: Context) => unknown, name = 'work') {
  const offers = [
    capability('work').handle((_, context) => handler(context)),
    workflow('flow', async (_, flow) => handler(flow.context)),
    capability('mail').handle((input) => seen.push(input)),
    capability('broken').handle((input) => {
      seen.push(input);
      throw new Error('no');
    }),
    workflow('reader', async (_, flow) => {
      const inbox = flow.inbox('in');
      while ((await inbox.receive({ expiresMs: 5 * HOUR })) !== undefined);
    }),
  ];
  running = await agent('ann', offers, { concurrency: 4 }).start(world.client);
  await world.client.subscribe('news', ({ data }) => void seen.push(data));
  const outcome = await world.until(world.client.outcome(await world.client.submit(name)));
  await world.advance(1000);
  return outcome;
}

const WRITES: Record<string, (client: Context['client']) => Promise<unknown>> = {
  submit: (client) => client.submit('mail', { to: 'ann' }, { notBefore: new Date(world.clock.now()) }),
  run: (client) => client.run({ tasks: [{ key: 'a', capability: 'mail', parameters: { to: 'ann' } }] }),
  publish: (client) => client.publish('news', { to: 'ann' }),
  request: (client) => client.request('mail', 'mail', { to: 'ann' }),
  gather: (client) => client.gather('all', 'mail', { to: 'ann' }),
  broadcast: (client) => client.broadcast('mail', { to: 'ann' }),
};

const REQUESTS = ['request', 'gather'];

describe.each(['work', 'flow'])('in %s', (name) => {
  it.each(Object.keys(WRITES))('two equal calls of %s have two effects, and keep their results', async (write) => {
    const results = new Set<string>();
    const outcome = await run(async (context) => {
      results.add(JSON.stringify([await WRITES[write]!(context.client), await WRITES[write]!(context.client)]));
      await context.sleep('nap', HOUR);
      // After a failure, a plain handler would send its requests again.
      if (context.attempt === 2 && !(name === 'work' && REQUESTS.includes(write))) throw new Error('try again');
    }, name);
    expect(outcome).toMatchObject({ status: 'completed' });
    expect(seen).toEqual([{ to: 'ann' }, { to: 'ann' }]);
    expect(results.size).toBe(1);
  });
});

it('refuses a call of a workflow whose arguments differ, in a way that the code cannot catch', async () => {
  const outcome = await run(async (context) => {
    await context.client.submit('mail', { at: world.clock.now() }).catch(() => seen.push('caught'));
    await context.sleep('nap', HOUR);
  }, 'flow');
  expect(outcome).toMatchObject({ status: 'dead', error: { code: 'CALL_NOT_REPEATABLE' } });
  expect(outcome.error?.message).toContain('context.once(');
  expect(seen).toHaveLength(1);
});

it('makes the new writes of a retried handler, and skips the equal ones', async () => {
  const outcome = await run(async ({ client, attempt }) => {
    for (const n of attempt === 1 ? [1, 2] : [3, 2]) await client.submit('mail', { n });
    if (attempt === 1) throw new Error('try again');
  });
  expect([outcome.status, seen]).toEqual(['completed', [{ n: 1 }, { n: 2 }, { n: 3 }]]);
});

it.each([
  ['at its top level', (_: Context, ask: () => Promise<void>) => ask()],
  ['in once()', (context: Context, ask: () => Promise<void>) => context.once('poll', ask)],
])('sends the request of a handler %s again after a failed attempt', async (_, around) => {
  const outcome = await run((context) =>
    around(context, async () => {
      if ((await context.client.request('mail', 'mail', {})) !== 3) throw new Error('not yet');
    }),
  );
  expect([outcome.status, seen.length]).toEqual(['completed', 3]);
});

it('accepts varying arguments inside once()', async () => {
  const outcome = await run(async (context) => {
    await context.once('mail', () => context.client.submit('mail', { at: world.clock.now() }));
    await context.sleep('nap', HOUR);
  }, 'flow');
  expect([outcome.status, seen.length]).toEqual(['completed', 1]);
});

it('lets a new call wait for a slower branch to repeat an earlier one', async () => {
  const outcome = await run(async ({ client, sleep: nap }) => {
    const slow = sleep(world.clock, 5).then(() => client.submit('mail', { n: 1 }));
    await Promise.all([slow, nap('nap', HOUR).then(() => client.submit('mail', { n: 2 }))]);
  }, 'flow');
  expect([outcome.status, seen]).toEqual(['completed', [{ n: 1 }, { n: 2 }]]);
});

it('does not send a failed request again after a suspension', async () => {
  const outcome = await run(async (context) => {
    const code = await context.client.request('broken', 'broken', { n: 1 }).catch((error) => error.code);
    await context.sleep('nap', HOUR);
    return code;
  }, 'flow');
  expect([outcome.output, seen.length]).toEqual(['REQUEST_FAILED', 1]);
});

it('sends a failed request again in a retry', async () => {
  await run(
    async (context) =>
      context.attempt < 3 &&
      context.client.request('broken', 'broken', { n: 1 }).catch(() => Promise.reject(new Error('again'))),
  );
  expect(seen).toHaveLength(2);
});

it('does not submit again after the first task has expired', async () => {
  await run(async (context) => {
    await context.client.submit('mail', { n: 1 }, { idempotencyKey: 'welcome' });
    await context.sleep('nap', 26 * HOUR);
  }, 'flow');
  expect(seen).toHaveLength(1);
});

it('posts a message once', async () => {
  let id = '';
  await run(async ({ client, sleep: nap }) => {
    id = await client.workflows.postOrStart({ workflow: 'reader', key: 'k' }, 'in', 'a');
    await client.workflows.post(id, 'in', 'b');
    await nap('nap', HOUR);
  });
  const steps = await world.client.workflows.steps(id);
  expect(steps.filter(({ name }) => name?.startsWith('in #'))).toHaveLength(2);
});

it('classifies every method of the client', () => {
  const methodsOf = (object: object): string[] =>
    Object.entries(Object.getOwnPropertyDescriptors(Object.getPrototypeOf(object)))
      .filter(([name, { value }]) => name !== 'constructor' && typeof value === 'function')
      .map(([name]) => name)
      .sort();
  const { client } = world;
  const features = Object.entries(Object.getOwnPropertyDescriptors(Object.getPrototypeOf(client)))
    .filter(
      ([name, { get }]) => get !== undefined && !['callerContext', 'direct', 'identity', 'instance'].includes(name),
    )
    .map(([name]) => [name, methodsOf(Reflect.get(client, name))]);
  const classified = Object.entries(FEATURE_EFFECTS).map(([name, effects]) => [name, Object.keys(effects).sort()]);
  expect(methodsOf(client)).toEqual(Object.keys(CLIENT_EFFECTS).sort());
  expect(Object.fromEntries(features)).toEqual(Object.fromEntries(classified));
});
