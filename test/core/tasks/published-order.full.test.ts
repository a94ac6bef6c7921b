// Published tasks keep the order of their key, even if the manager holds their copies back or must create their queue.

import type { Client } from '../../../src/app/client/client.js';
import { INGEST_PREFETCH } from '../../../src/base/bus/topology.js';
import { capability } from '../../../src/index.js';
import { muster } from '../../interfaces/cli/terminal.js';
import { DeployedWorld } from '../../support/deployed-world.js';
import { eventually } from '../../support/eventually.js';

const numbers = (length: number) => Array.from({ length }, (_, n) => n);

let world: DeployedWorld;
let app: Client;
let ran: number[];
const work = capability('work').handle((n) => void ran.push(n as number));
const startManager = () => world.admin.manager(world.logins.as('manager'));

beforeEach(async () => {
  world = await DeployedWorld.open();
  app = await world.connect();
  ran = [];
  await (await world.join('ann', [work, capability('idle').handle(() => null)])).stop();
});
afterEach(() => world.close());

const publish = (task: { id: string; capability: string; [field: string]: unknown }) =>
  app.instance.ports.bus.publish({
    exchange: `${world.admin.prefix}.task`,
    routingKey: `task.${task.capability}.p2`,
    body: Buffer.from(JSON.stringify(task)),
  });

/** Publishes a burst that no agent takes, and then `count` tasks with one order key. Resolves to their ids. */
async function publishBehindBurst(count: number): Promise<string[]> {
  const ids = numbers(count).map((n) => `ordered-${n}`);
  await Promise.all([
    ...numbers(INGEST_PREFETCH + 50).map((n) => publish({ id: `plain-${n}`, capability: 'idle' })),
    ...ids.map((id, n) => publish({ id, capability: 'work', parameters: n, order_key: 'k' })),
  ]);
  return ids;
}

const untilRun = (count: number) =>
  eventually(
    () => ran,
    ({ length }) => length >= count,
  );

it('a manager that stops passes its copies to the next one in their order', async () => {
  await world.admin.stopManagers();
  const first = await startManager();
  await startManager();
  const { tasks } = app.instance.ports;
  const ids = await publishBehindBurst(INGEST_PREFETCH + 50);
  await eventually(
    () => tasks.missing([`plain-${INGEST_PREFETCH - 1}`]),
    ({ length }) => length === 0,
  );
  await first.stop();
  await eventually(
    () => tasks.missing(ids),
    ({ length }) => length === 0,
  );
  await world.join('ann', [work]);
  expect(await untilRun(ids.length)).toEqual(numbers(ids.length));
}, 90_000);

it('agents with their own logins may ask the manager to end its head start', async () => {
  const agents = [await world.join('ann', [work]), await world.join('bob', [work])];
  const failures: unknown[] = [];
  for (const { client } of agents)
    client.instance.emitter.on((record) => void (record.event === 'loop.failed' && failures.push(record)));
  await publishBehindBurst(40);
  expect(await untilRun(40)).toEqual(numbers(40));
  expect(failures).toEqual([]);
});

it('tasks that are published before their queue exists stay ahead of later ones', async () => {
  const count = 100;
  for (const n of numbers(count)) await publish({ id: `new-${n}`, capability: 'new', parameters: n, order_key: 'k' });
  await publish({ id: 'last', capability: 'work', parameters: count, order_key: 'k' });
  await world.join('ann', [work, capability('new').handle((n) => void ran.push(n as number))]);
  expect(await untilRun(count + 1)).toEqual(numbers(count + 1));
});

it('status names the ordered tasks that wait for a manager', async () => {
  await world.admin.stopManagers();
  await world.join('ann', [work]);
  for (const n of numbers(3)) await publish({ id: `t${n}`, capability: 'work', parameters: n, order_key: 'k' });
  await eventually(
    async () => JSON.stringify(await muster(['status'], world.logins.as('operator'))),
    (text) => text.includes('At least 3 published tasks with an order key or a unique key are waiting for a manager'),
  );
  await startManager();
  expect(await untilRun(3)).toEqual(numbers(3));
});

it('a login that may not inspect the queues finds a task behind a burst, and no unknown one', async () => {
  await publishBehindBurst(0);
  await publish({ id: 'late', capability: 'idle' });
  expect([(await app.task('late'))?.id, await app.task('unknown')]).toEqual(['late', undefined]);
});
