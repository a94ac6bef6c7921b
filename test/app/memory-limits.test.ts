// In memory, the store neither starves the event loop nor fills the heap.
import { Client } from '../../src/app/client/client.js';
import { configOf } from '../../src/app/client/connect.js';
import { Instance } from '../../src/app/instance.js';
import { MemoryWorld, portsOf } from '../../src/app/memory-stores.js';

let world: MemoryWorld;
let client: Client;
beforeEach(async () => {
  world = new MemoryWorld({ maxBytes: 4_000_000 });
  const instance = await Instance.open(portsOf(world), configOf({}), 'client');
  client = new Client(instance, () => instance.close().then(instance.ports.close));
});
afterEach(() => client.close());

it('runs a timer while a program polls the store without a pause', async () => {
  const task = await client.submit('work');
  const timeout = AbortSignal.timeout(1);
  let polls = 0;
  while (!timeout.aborted && ++polls < 50_000) await client.task(task.id);
  expect(timeout.aborted).toBe(true);
});

it('runs a timer while a program publishes without a pause', async () => {
  await client.publish('order.placed', {});
  const timeout = AbortSignal.timeout(1);
  let events = 0;
  while (!timeout.aborted && ++events < 50_000) await client.publish('order.placed', {});
  expect(timeout.aborted).toBe(true);
});

it.each([
  ['inputs', 500_000],
  ['blobs', 1_200_000],
])('refuses new work once %s have filled the store, without mentioning Redis', async (_, size) => {
  const submit = () => client.submit('work', 'x'.repeat(size));
  const fill = async (): Promise<void> => {
    for (let n = 0; n < 10; n++) await submit();
  };
  const error = await fill().catch((thrown) => thrown);
  expect(error).toMatchObject({ code: 'STORE_UNAVAILABLE', message: expect.stringContaining('in-memory store') });
  expect(error.message).not.toContain('Redis');
  for (let n = 0; n < 3; n++) await expect(submit()).rejects.toThrow('no room');
  expect(world.blobStore.bytes).toBeLessThan(4_000_000);
});

it('gives back the memory of whatever is deleted', () => {
  const { server } = new MemoryWorld();
  const run = (commands: string[]): number => {
    for (const command of commands) server.execute(command.split(' '));
    return server.keyspace.bytes;
  };
  const first = ['SET s a', 'HSET h a 1', 'SADD m a', 'ZADD z 1 a', 'RPUSH l a', 'XADD x * a 1'];
  const bytes = run(first);
  expect(
    run(['SET s long', 'HSET h a long b 2', 'SADD m b', 'ZADD z 2 b', 'RPUSH l b c', 'XADD x * b 2']),
  ).toBeGreaterThan(bytes);
  expect(run(['SET s a', 'HSET h a 1', 'HDEL h b', 'SREM m b', 'ZREM z b', 'LTRIM l 1 1', 'XTRIM x MAXLEN 1'])).toBe(
    bytes,
  );
  expect(run(['RENAME h g', 'HDEL g a', 'LPOP l', 'HDEL none a', 'DEL s m z x'])).toBe(0);
});
