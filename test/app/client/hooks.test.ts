// The application's middleware, logger, metrics registry and addresses.
import { AsyncLocalStorage } from 'node:async_hooks';
import { Registry } from 'prom-client';
import { configOf } from '../../../src/app/client/connect.js';
import { loadConfig } from '../../../src/base/process/config.js';
import {
  agent,
  type Client,
  type ConnectOptions,
  capability,
  connect,
  type HandlerCall,
  type HandlerOutcome,
  type Hooks,
  type Middleware,
  NonRetryableError,
  type Offer,
  workflow,
} from '../../../src/index.js';
import { eventually } from '../../support/eventually.js';

const cleanups: (() => Promise<void>)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup();
});

async function start(
  { settings: given, ...hooks }: Hooks & Pick<ConnectOptions, 'settings'>,
  ...offers: Offer[]
): Promise<Client> {
  const settings = { MUSTER_LOG_LEVEL: 'silent', MUSTER_PREFIX: 'hooks', ...given };
  const client = await connect({ hooks, memory: true, settings });
  const running = await agent('ann', offers).start(client);
  cleanups.push(
    () => running.stop(),
    () => client.close(),
  );
  return client;
}

async function bob(client: Client): Promise<Client> {
  const running = await agent('bob', capability('idle').handle(fail)).start(client);
  cleanups.unshift(() => running.stop());
  return running.client;
}

function recorder() {
  const seen: (HandlerCall & HandlerOutcome)[] = [];
  const middleware: Middleware = async (call, next) => seen.push({ ...call, ...(await next()) });
  return {
    middleware,
    calls: (count: number) =>
      eventually(
        () => seen,
        ({ length }) => length >= count,
      ),
  };
}

const refusal = new NonRetryableError('out of stock');
const fail = (): never => {
  throw refusal;
};

describe('a middleware', () => {
  it.each<[HandlerCall['kind'], string, (client: Client) => Promise<unknown>]>([
    ['task', 'plain', (client) => client.submit('plain')],
    ['workflow', 'flow', (client) => client.submit('flow')],
    ['request', 'plain', (client) => client.ask('ann', 'plain')],
    ['request', 'plain', (client) => client.broadcast('plain')],
    ['event', 'a.b', (client) => client.subscribe('a.b', fail).then(() => client.publish('a.b', 1))],
    ['event', 'a.b', (client) => client.subscribe('a.b', fail, { durable: 'd' }).then(() => client.publish('a.b', 1))],
    [
      'vote',
      'Ship?',
      (client) => client.votes.answer(fail).then(() => client.votes.open('Ship?', { voters: [client.identity] })),
    ],
    [
      'message',
      expect.any(String),
      async (client) => {
        await client.threads.listen(fail);
        const thread = await (await bob(client)).threads.open('Release', { with: [client.identity] });
        await thread.send('hello');
      },
    ],
  ])('sees the error of a handler of kind %s', async (kind, name, cause) => {
    const { middleware, calls } = recorder();
    await cause(await start({ middleware }, capability('plain').handle(fail), workflow('flow', fail)));
    const [first] = await calls(1);
    expect(first).toMatchObject({ kind, name, id: expect.any(String), attempt: 1, status: 'failed', error: refusal });
  });

  it('sees one call of a plain handler that waits', async () => {
    const { middleware, calls } = recorder();
    const client = await start(
      { middleware },
      capability('wait').handle((_, context) => context.approval('go').then(String)),
    );
    const task = await client.submit('wait');
    await eventually(
      () => client.task(task.id),
      (found) => found?.status === 'suspended',
    );
    await client.approve(task);
    expect(await calls(1)).toMatchObject([{ status: 'completed', output: 'true', attempt: 1 }]);
  });

  it.each([
    workflow('wait', (_, flow) => flow.approval('go').then(String, () => 'swallowed')),
    workflow('wait', async (_, flow) => String(await flow.approval('go'))),
  ])('tells a suspension from a failure: %#', async (offer) => {
    const { middleware, calls } = recorder();
    const client = await start({ middleware }, offer);
    const task = await client.submit('wait', {}, { tenant: 'acme' });
    await eventually(
      () => client.approvals(),
      ({ length }) => length > 0,
    );
    await calls(1);
    await client.approve(task);
    expect(await client.result(task)).toBe('true');
    expect(await calls(2)).toMatchObject([
      { status: 'suspended', id: task.id, tenant: 'acme' },
      { status: 'completed', output: 'true', attempt: 2 },
    ]);
  });

  it('cannot turn a suspension into a failure', async () => {
    const offer = workflow('wait', async (_, flow) => String(await flow.approval('go')));
    const { middleware, calls } = recorder();
    const strict: Middleware = async (_, next) => (await next()).status === 'completed' || fail();
    const client = await start({ middleware: [middleware, strict] }, offer);
    const task = await client.submit('wait');
    expect(await calls(1)).toMatchObject([{ status: 'suspended' }]);
    await client.approve(task);
    expect(await client.result(task)).toBe('true');
  });

  it('sees the timeout and the cancellation of a handler that ignores its signal', async () => {
    const { middleware, calls } = recorder();
    const releases: ((value: null) => void)[] = [];
    const client = await start(
      { middleware },
      capability('hang').handle(() => new Promise((resolve) => releases.push(resolve))),
    );
    await client.submit('hang', {}, { timeoutMs: 20, retry: { max_attempts: 1 } });
    await calls(1);
    const task = await client.submit('hang');
    await eventually(
      () => releases.length,
      (started) => started === 2,
    );
    await client.cancel(task);
    expect(await calls(2)).toMatchObject([
      { status: 'failed', error: { code: 'TIMED_OUT' } },
      { status: 'aborted', reason: { code: 'TASK_CANCELLED' } },
    ]);
    for (const release of releases) release(null);
  });

  it('runs the handler once and keeps its end, in every pair of middleware that does not throw', async () => {
    const styles: Middleware[] = [
      (_, next) => next(),
      (_, next) => void next(),
      (_, next) =>
        next()
          .then(next)
          .then(() => 'another result'),
    ];
    let chain: Middleware[] = [];
    let runs = 0;
    const offer = capability('work').handle(async (fails) => (++runs && fails ? fail() : 'done'));
    const client = await start(
      { middleware: [(...args) => chain[0]!(...args), (...args) => chain[1]!(...args)] },
      offer,
    );
    for (chain of styles.flatMap((outer) => styles.map((inner) => [outer, inner]))) {
      runs = 0;
      expect(await client.result(await client.submit('work', false))).toBe('done');
      expect(await client.outcome(await client.submit('work', true))).toMatchObject({
        error: { message: 'out of stock' },
      });
      expect(runs).toBe(2);
    }
  });

  it.each<[string, Middleware]>([
    ['out of stock', fail],
    ['without calling next()', () => undefined],
  ])('refuses a call with "%s"', async (message, inner) => {
    const { middleware, calls } = recorder();
    const handler = jest.fn(() => null);
    const client = await start({ middleware: [middleware, inner] }, capability('work').handle(handler));
    await expect(client.result(await client.submit('work'))).rejects.toThrow(message);
    expect(await calls(1)).toMatchObject([{ status: 'failed' }]);
    expect(handler).not.toHaveBeenCalled();
  });

  it('cannot change the input or result of a task, and sees a result that is refused', async () => {
    const statuses: string[] = [];
    const middleware: Middleware = async ({ input }, next) => {
      Object(input).card = '***';
      const outcome = await next();
      statuses.push(outcome.status);
      if (outcome.status === 'completed') delete Object(outcome.output).card;
    };
    const client = await start(
      { middleware },
      capability('echo').handle((input) => input),
      capability('big').handle(() => 1n),
    );
    expect(await client.result(await client.submit('echo', { card: '4111' }))).toEqual({ card: '4111' });
    expect((await client.outcome(await client.submit('big'))).status).toBe('dead');
    expect(statuses).toEqual(['completed', 'failed']);
  });

  it('passes its asynchronous context to the steps of a workflow', async () => {
    const storage = new AsyncLocalStorage<string>();
    const flow = workflow('flow', (_, { step }) => step('read', () => storage.getStore()));
    const client = await start({ middleware: ({ id }, next) => storage.run(id, next) }, flow);
    const task = await client.submit(flow, {});
    expect(await client.result(task)).toBe(task.id);
    storage.disable();
  });
});

describe('a logger', () => {
  const talk = capability('talk').handle((_, { log }) => {
    log.info('charging', { password: 'hunter2hunter2', cents: 5 });
    return 'done';
  });
  const loggerOf = (write: (...line: unknown[]) => unknown) => ({
    debug: write,
    info: write,
    warn: write,
    error: write,
  });
  const settings = { MUSTER_LOG_LEVEL: 'info' };

  it('gets the lines of Muster and of handlers, without secrets', async () => {
    const write = jest.fn();
    const client = await start({ logger: loggerOf(write), settings }, talk);
    const task = await client.submit('talk');
    await client.result(task);
    expect(write).toHaveBeenCalledWith(expect.objectContaining({ task_id: task.id, cents: 5 }), 'charging');
    expect(write).toHaveBeenCalledWith(expect.objectContaining({ event: 'agent.joined' }), expect.any(String));
    expect(JSON.stringify(write.mock.calls)).not.toContain('hunter2');
  });

  it('fails no task when it throws', async () => {
    const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const client = await start({ logger: loggerOf(fail), settings }, talk);
    expect(await client.result(await client.submit('talk'))).toBe('done');
    expect(warn).toHaveBeenCalledWith(expect.stringContaining('The logger has failed'));
    warn.mockRestore();
  });
});

it('counts the work of several connections in one registry', async () => {
  const metrics = new Registry();
  const client = await start(
    { metrics },
    capability('work').handle(() => null),
  );
  const second = await connect({
    hooks: { metrics },
    memory: true,
    settings: { MUSTER_PREFIX: 'hooks', MUSTER_LOG_LEVEL: 'silent' },
  });
  cleanups.push(() => second.close());
  for (const each of [client, second]) await each.result(await each.submit('work'));
  const text = await metrics.metrics();
  expect(text).toMatch(/^muster_tasks_submitted_total\{capability="work".*\} 2$/m);
  expect(text).toMatch(/^muster_agent_utilisation\{.*"ann"\}/m);
  expect(text).not.toContain('process_cpu');
});

it.each<object>([
  { middleware: [fail] },
  { hooks: { middleware: [false, fail] } },
  ...[null, true, [fail], { beforeSave: fail, middleware: fail }].map((hooks) => ({ hooks })),
  ...['middleware', 'logger', 'metrics'].map((name) => ({ hooks: { [name]: true } })),
])('refuses a hook that would have no effect: %j', async (options) => {
  await expect(connect({ ...options, memory: true })).rejects.toMatchObject({
    code: 'INVALID_INPUT',
    message: expect.stringContaining(Object.keys(options)[0]!),
  });
});

it.each([
  [{ hook: { middleware: fail } }, 'hooks'],
  [{ hooks: { midleware: fail } }, 'middleware'],
])('refuses the mistyped option %j', async (options, meant) => {
  await expect(connect({ ...options, memory: true } as object)).rejects.toThrow(`did you mean '${meant}'`);
});

describe('MUSTER_REDIS_URL and MUSTER_AMQP_URL', () => {
  const own = { MUSTER_REDIS_URL: 'redis://localhost/1', MUSTER_AMQP_URL: 'amqp://localhost/own' };

  it("override the application's addresses, which need not be valid", () => {
    expect(loadConfig({ REDIS_URL: 'cache:6379', AMQP_URL: 'amqp://localhost/app', ...own })).toMatchObject({
      REDIS_URL: own.MUSTER_REDIS_URL,
      AMQP_URL: own.MUSTER_AMQP_URL,
    });
  });

  it('are named in errors', () => {
    expect(() => loadConfig({ ...own, MUSTER_REDIS_URL: 'cache' })).toThrow('MUSTER_REDIS_URL');
    expect(() => loadConfig({ REDIS_URL: 'redis://localhost' })).toThrow('set MUSTER_AMQP_URL and MUSTER_REDIS_URL');
  });

  it('yield to the option `settings`', () => {
    Object.assign(process.env, own);
    try {
      expect(configOf({ settings: { REDIS_URL: 'redis://localhost/2' } }).REDIS_URL).toBe('redis://localhost/2');
    } finally {
      for (const name of Object.keys(own)) delete process.env[name];
    }
  });
});
