// In memory, as on servers, a handler does not inherit the AsyncLocalStorage of the code that sent its work.
import { AsyncLocalStorage } from 'node:async_hooks';
import { agent, type Client, capability, connect } from '../../../src/index.js';
import { eventually } from '../../support/eventually.js';

const storage = new AsyncLocalStorage<string>();
const seen = (): string => storage.getStore() ?? 'nothing';
const asSender = <T>(send: () => Promise<T>): Promise<T> => storage.run('sender', send);

let client: Client;
let stop: () => Promise<void>;
beforeEach(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  const offers = [
    capability('look').handle(seen),
    capability('delegate').handle((_, context) => asSender(async () => (await context.client.submit('look', {})).id)),
    capability('book').handle((_, context) => context.lock('account:7', () => 'booked')),
  ];
  const running = await agent('worker', offers, { concurrency: 2 }).start(client);
  stop = () => running.stop();
});
afterEach(async () => {
  await stop();
  await client.close();
});

it('hides it from tasks that are assigned or queued', async () => {
  const run = () => asSender(async () => client.result(await client.submit('look', {})));
  const results = [await run(), await run(), ...(await Promise.all(Array.from({ length: 8 }, run))), await run()];
  expect(new Set(results)).toEqual(new Set(['nothing']));
});

it('hides it from a task that a handler submits to its own agent', async () => {
  for (let round = 0; round < 3; round++) {
    const id = await client.result(await client.submit('delegate', {}));
    expect(await client.result(String(id))).toBe('nothing');
  }
});

it('hides it from requests', async () => {
  expect(await asSender(() => client.request('worker', 'look'))).toBe('nothing');
});

it('lets a task wait for a lock under which it was submitted', async () => {
  await client.result(await client.submit('book', {}));
  const task = await client.locks.acquire('account:7', async () => {
    const submitted = await client.submit('book', {});
    await eventually(
      async () => [await client.locks.list({ task: submitted.id }), await client.task(submitted.id)] as const,
      ([locks, found]) => locks.length > 0 || found?.status === 'dead',
    );
    return submitted;
  });
  expect(await client.result(task)).toBe('booked');
});
