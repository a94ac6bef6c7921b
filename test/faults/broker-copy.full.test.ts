// "Back up RabbitMQ" in docs/operations/deployment.md: a copy of a frozen node's files keeps what only RabbitMQ has.
import { cpSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { agent, capability, connect, serve } from '../../src/index.js';
import { startServices } from '../../src/interfaces/local/services.js';
import { publish, waitlisted } from '../core/policies/backlog/waitlists.suite.js';
import { eventually } from '../support/eventually.js';

const LONG = { withinMs: 60_000, everyMs: 200 };

it('restores the tasks of a waitlist and the waiting events of a subscription', async () => {
  await using cleanup = new AsyncDisposableStack();
  const folder = mkdtempSync(join(tmpdir(), 'muster-broker-copy-'));
  cleanup.defer(() => rmSync(folder, { recursive: true, force: true }));
  const directory = join(folder, 'servers');
  const services = await startServices({ directory });
  cleanup.defer(() => services.stop());
  const servers = Object.entries({ rabbitmq: services.broker!, redis: services.redis! });
  const settings = { AMQP_URL: services.amqpUrl!, REDIS_URL: services.redisUrl!, MUSTER_LOG_LEVEL: 'silent' };
  const seen = new Set<unknown>();
  const job = capability('job').handle((_, { id }) => void seen.add(id));

  async function startFleet() {
    const fleet = new AsyncDisposableStack();
    cleanup.use(fleet);
    const manager = await serve({ settings });
    fleet.defer(() => manager.stop());
    const client = fleet.use(await connect({ settings }));
    fleet.use(await agent('ann', job).start(client));
    const subscription = await client.subscribe('paid', ({ data }) => void seen.add(data), { durable: 'books' });
    return { fleet, client, subscription };
  }

  const before = await startFleet();
  await before.subscription.cancel();
  await before.client.publish('paid', 'the event');
  await before.client.instance.ports.tasks.setCap('capability:job', 1);
  await before.client.submit('job', {}, { delayMs: 3_600_000 });
  await publish(before.client, ['a', 'b']);
  await eventually(
    () => waitlisted(before.client),
    (count) => count === 2,
    LONG,
  );
  for (const [name, server] of servers) {
    server.pause();
    cpSync(join(directory, name), join(folder, name), { recursive: true });
    server.resume();
  }
  await before.fleet.disposeAsync();

  for (const [name, server] of servers) {
    await server.kill();
    rmSync(join(directory, name), { recursive: true });
    renameSync(join(folder, name), join(directory, name));
    await server.restart();
  }
  expect(seen.size).toBe(0);
  const { client } = await startFleet();
  await client.instance.ports.tasks.setCap('capability:job', undefined);
  await eventually(
    () => seen.size,
    (size) => size === 3,
    LONG,
  );
  expect(seen).toEqual(new Set(['the event', 'a', 'b']));
}, 240_000);
