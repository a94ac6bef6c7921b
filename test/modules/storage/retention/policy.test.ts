// Which retention policy applies while managers start, stop and disagree, on virtual time.

import { agent } from '../../../../src/app/agent/define.js';
import { Client } from '../../../../src/app/client/client.js';
import { Instance } from '../../../../src/app/instance.js';
import { startManager } from '../../../../src/app/manager/manager.js';
import { MemoryWorld, portsOf } from '../../../../src/app/memory-stores.js';
import { loadConfig } from '../../../../src/base/process/config.js';
import { capability } from '../../../../src/core/worker/capability.js';
import { retentionFindings } from '../../../../src/interfaces/cli/commands/doctor/retention.js';
import { ManualClock } from '../../../../src/interfaces/testing/index.js';

const MINUTE = 60_000;
let world: MemoryWorld;
let clock: ManualClock;
let client: Client;
let stops: (() => Promise<unknown>)[];

const configOf = (settings: Record<string, number>) =>
  loadConfig(
    {
      MUSTER_LOG_LEVEL: 'silent',
      ...Object.fromEntries(Object.entries(settings).map(([name, ms]) => [name, String(ms)])),
    },
    '/',
  );

beforeEach(async () => {
  clock = new ManualClock();
  world = new MemoryWorld({ clock });
  const instance = await Instance.open(portsOf(world), configOf({ MUSTER_RETENTION_MS: 1000 }), 'client');
  client = new Client(instance, () => instance.close());
  const offers = [
    capability('work').handle(() => 'done'),
    capability('fail', { retry: { max_attempts: 1 } }).handle(() => Promise.reject(new Error('no'))),
  ];
  const ann = await agent('ann', offers).start(client);
  stops = [() => ann.stop(), () => client.close()];
});

afterEach(async () => {
  const stopped = Promise.all(stops.map((stop) => stop()));
  await pass(10_000);
  await stopped;
  world.broker.close();
});

async function manager(retentionMs: number | undefined, more: Record<string, number> = {}) {
  const ports = portsOf(world);
  const config = configOf({ ...(retentionMs !== undefined && { MUSTER_RETENTION_MS: retentionMs }), ...more });
  const started = await startManager(ports, config, 0, () => ports.close());
  stops.push(() => started.stop());
  return started;
}

async function pass(ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= 250) {
    await new Promise(setImmediate);
    clock.advance(250);
  }
  await new Promise(setImmediate);
}

async function finished(name = 'work'): Promise<() => Promise<boolean>> {
  const { id } = await client.submit(name);
  await pass(5000);
  return async () => (await client.instance.ports.tasks.find(id)) !== undefined;
}

const findings = () => retentionFindings(client.instance.ports);

it('applies the longest period while managers disagree, and the shorter one once only its manager is left', async () => {
  const long = await manager(60 * MINUTE);
  await manager(1000);
  const isStored = await finished();
  await pass(2 * MINUTE);
  expect(await isStored()).toBe(true);
  expect(await findings()).toMatchObject([{ level: 'warning', cause: expect.stringContaining('disagree') }]);
  await long.stop();
  await pass(10_000);
  expect(await isStored()).toBe(true);
  await pass(25_000);
  expect(await isStored()).toBe(false);
  expect(await findings()).toMatchObject([{ level: 'ok' }]);
});

it('deletes nothing early if the manager with the shorter period is the first to return from an outage', async () => {
  const long = await manager(60 * MINUTE);
  const isStored = await finished();
  await long.stop();
  await pass(MINUTE);
  await manager(1000);
  await pass(10_000);
  await manager(60 * MINUTE);
  await pass(MINUTE);
  expect(await isStored()).toBe(true);
});

it('keeps stored work for a raised period, counted from its end', async () => {
  const short = await manager(MINUTE);
  const isStored = await finished();
  await manager(3 * MINUTE);
  await short.stop();
  await pass(3 * MINUTE - 15_000);
  expect(await isStored()).toBe(true);
  await pass(20_000);
  expect(await isStored()).toBe(false);
});

it('reports dead letters that outlive the period, and discards them only if every manager is told to', async () => {
  const keeping = await manager(10_000);
  await manager(10_000, { MUSTER_DEAD_LETTER_RETENTION_MS: 20_000 });
  const { letters } = client.instance.ports;
  await finished('fail');
  await pass(2 * MINUTE);
  expect(await letters.count()).toBe(1);
  expect(await findings()).toContainEqual(
    expect.objectContaining({ cause: expect.stringContaining('1 dead letter is') }),
  );
  await keeping.stop();
  await pass(2 * MINUTE);
  expect(await letters.count()).toBe(0);
});

describe('a manager that omits the settings', () => {
  const DAY = 86_400_000;
  const LONG = { tasksMs: 30 * DAY, streamsMs: 7 * DAY, journalMs: 3650 * DAY };
  const long = () =>
    manager(LONG.tasksMs, { MUSTER_STREAM_RETENTION_MS: LONG.streamsMs, MUSTER_JOURNAL_RETENTION_MS: LONG.journalMs });
  const policy = () => pass(40_000).then(() => client.instance.ports.retention.policy());

  it('keeps the stored periods, until all managers state shorter ones', async () => {
    await (await long()).stop();
    const omitting = await manager(undefined);
    expect(await policy()).toMatchObject(LONG);
    await manager(DAY);
    expect(await policy()).toMatchObject(LONG);
    await omitting.stop();
    expect(await policy()).toMatchObject({ ...LONG, tasksMs: DAY });
  });

  it("applies a deployment's default only if the stored period is shorter", async () => {
    await (await manager(undefined, { MUSTER_DEFAULT_RETENTION_MS: 30 * DAY })).stop();
    expect(await policy()).toMatchObject({ tasksMs: 30 * DAY });
    await manager(undefined, { MUSTER_DEFAULT_RETENTION_MS: 7 * DAY });
    expect(await policy()).toMatchObject({ tasksMs: 30 * DAY });
  });

  it('keeps the periods that a manager of release 0.6.0 has proposed', async () => {
    await client.instance.ports.retention.swap({}, { earlier: { ...LONG, lettersMs: 0, renewals: 7 } });
    await manager(undefined);
    expect(await policy()).toMatchObject(LONG);
  });

  it('returns to the defaults if they are longer', async () => {
    await (await manager(MINUTE, { MUSTER_DEAD_LETTER_RETENTION_MS: MINUTE })).stop();
    await manager(undefined);
    expect(await policy()).toMatchObject({ tasksMs: DAY, lettersMs: 0 });
  });
});
