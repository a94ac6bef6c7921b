// RabbitMQ and Redis are each killed under load: all processes reconnect automatically, no accepted task is lost, and
// nothing hangs.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { eventually } from '../support/eventually.js';
import { countingWork, expectAllCompletedOnce, figure, submitLoad } from '../support/load.js';
import { areOnDisk } from '../support/on-disk.js';
import { type World, world } from '../support/world.js';

const RUNS = 12;

let services: Services;
let directory: string;
let w: World;
beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'muster-faults-'));
  services = await startServices({ directory, keepData: true, saveCpu: true });
}, 180_000);
afterAll(async () => {
  await services.stop();
  rmSync(directory, { recursive: true, force: true });
}, 30_000);
beforeEach(async () => {
  w = await world({ amqpUrl: services.amqpUrl, redisUrl: services.redisUrl });
});
afterEach(() => w.close(), 60_000);

async function loaded() {
  const { offer, executions } = countingWork(20);
  await w.manager();
  await w.join('one', offer, { concurrency: 4, fetchMode: 'pull' });
  await w.join('two', offer, { concurrency: 4, fetchMode: 'push' });
  await areOnDisk(directory, [w.queueOf('work')]);
  const load = await submitLoad(w.client, RUNS);
  await eventually(
    () => w.seen('task.completed').length,
    (completed) => completed >= load.tasks.length / 5,
    { withinMs: 60_000 },
  );
  return { load, executions };
}

/** Submissions during an outage are accepted or rejected with a code, but never hang. */
async function submitAnyway(): Promise<string> {
  return w.client.submit('work').then(
    (task) => task.id,
    (error) => error.code,
  );
}

it('RabbitMQ killed and restarted under load loses nothing', async () => {
  const { load, executions } = await loaded();
  await services.broker!.kill();
  await eventually(
    () => w.client.instance.ports.bus.state,
    (state) => state !== 'ready',
  );
  expect(await submitAnyway()).toBe('BROKER_UNAVAILABLE');
  await services.broker!.restart();
  const back = performance.now();
  await expectAllCompletedOnce(w, load, executions);
  const times = [...executions.values()].reduce((sum, n) => sum + n, 0);
  figure(
    `RabbitMQ restarted: ${load.tasks.length} tasks completed once each, ${times} executions, ${Math.round(performance.now() - back)} ms after it was back`,
  );
  await eventually(
    () => w.client.instance.ports.bus.state,
    (state) => state === 'ready',
    { withinMs: 60_000 },
  );
  expect(await w.client.result(await w.client.submit('work'))).toBe('');
}, 300_000);

it('Redis killed and restarted under load loses nothing', async () => {
  const { load, executions } = await loaded();
  await services.redis!.kill();
  const during = submitAnyway();
  await services.redis!.restart();
  const back = performance.now();
  const answered = await during;
  await expectAllCompletedOnce(w, load, executions);
  const times = [...executions.values()].reduce((sum, n) => sum + n, 0);
  figure(
    `Redis restarted: ${load.tasks.length} tasks completed once each, ${times} executions, ${Math.round(performance.now() - back)} ms after it was back; a submission meanwhile: ${answered}`,
  );
  expect(await w.client.result(await w.client.submit('work'))).toBe('');
}, 300_000);
