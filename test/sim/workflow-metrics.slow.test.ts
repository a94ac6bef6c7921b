// Workflow metrics count each run and each step once, whichever of two managers observes it and however it ended.

import { agent } from '../../src/app/agent/define.js';
import { Client } from '../../src/app/client/client.js';
import { Instance } from '../../src/app/instance.js';
import { startManager } from '../../src/app/manager/manager.js';
import { MemoryWorld, portsOf } from '../../src/app/memory-stores.js';
import { metricsOf } from '../../src/app/telemetry/metrics-endpoint.js';
import { loadConfig } from '../../src/base/process/config.js';
import { ManualClock } from '../../src/base/time/manual-clock.js';
import { capability } from '../../src/core/worker/capability.js';
import { DeadLetters } from '../../src/modules/dead-letters/dead-letters.js';

const clock = new ManualClock();

/** Lets time pass until the promise has settled. */
async function until<T>(promise: Promise<T>): Promise<T> {
  let settled = false;
  const settle = (): void => {
    settled = true;
  };
  promise.then(settle, settle);
  for (let ms = 0; ms < 600_000 && !settled; ms += 10) {
    clock.advance(10);
    await new Promise(setImmediate);
  }
  return promise;
}

const passed = (ms: number): Promise<void> => new Promise((resolve) => clock.after(ms, resolve));

it('a fleet counts each run and each step once, whether retried, dead, replayed or extended', async () => {
  const world = new MemoryWorld({ clock });
  const config = loadConfig({ MUSTER_LOG_LEVEL: 'silent' }, '/');
  const managers = [await startManager(portsOf(world), config, 0, async () => {})];
  managers.push(await startManager(portsOf(world), config, 0, async () => {}));
  const client = new Client(await Instance.open(portsOf(world), config, 'client'), async () => {});
  const work = capability('work').handle((input, context) => {
    if (context.attempt <= ((input as { failures?: number }).failures ?? 0)) throw new Error('not yet');
  });
  const ann = await agent('ann', work).start(client);
  const scrapes = [await metricsOf(ann.instance, [ann])];
  for (const { instance } of managers) scrapes.push(await metricsOf(instance));
  /** The metrics of each process. Counters are summed, without buckets. */
  const samples = async (name: RegExp): Promise<Record<string, number>> => {
    const sums: Record<string, number> = {};
    for (const scrape of scrapes)
      for (const [, sample, value] of (await scrape.metrics()).matchAll(/^(\w+(?:\{.*\})?) (\S+)$/gm))
        if (name.test(sample!)) sums[sample!] = (sums[sample!] ?? 0) + Number(value);
    return sums;
  };

  const step = (key: string, failures = 0, after: string[] = []) => ({
    key,
    capability: 'work',
    parameters: { failures },
    after,
    retry: { max_attempts: 2 },
  });
  const release = { workflow_type: 'release' };
  await until(client.result(await client.submit('work')));
  const held = { ...step('c', 0, ['b']), constraints: { requires_approval: true } };
  const retried = await client.run({ labels: release, tasks: [step('a'), step('b', 1, ['a']), held] });
  const dies = await client.run({ labels: release, tasks: [step('a', 2), step('b', 0, ['a'])] });
  const plain = await client.run({ tasks: [step('a'), step('b')] });
  expect(await until(client.runOutcome(dies.id))).toMatchObject({ status: 'failed' });
  await until(client.runOutcome(plain.id));
  await until(client.result(`${retried.id}.b`));
  // Each manager reports the same fleet-wide values.
  expect(await samples(/^workflows_active/)).toEqual({ 'workflows_active{workflow_type="release"}': 2 });

  const added = await client.submit('work', {}, { after: [`${retried.id}.c`] });
  await client.approve(`${retried.id}.c`);
  await until(client.result(added));
  // By then the task's dead letter is in the index.
  await until(passed(5000));
  const desk = await DeadLetters.of(client.instance, 'ann@desk');
  expect(await until(desk.replay({ filter: {} }))).toMatchObject({ redriven: 1 });
  expect(await until(client.runOutcome(dies.id))).toMatchObject({ status: 'completed' });
  await until(passed(5000));
  expect(await samples(/^workflow(s_active|_duration_seconds_count|_steps|_failures)/)).toEqual({
    'workflow_duration_seconds_count{workflow_type="release",status="failed"}': 1,
    'workflow_duration_seconds_count{workflow_type="release",status="completed"}': 2,
    'workflow_duration_seconds_count{workflow_type="none",status="completed"}': 1,
    'workflow_failures_total{workflow_type="release"}': 1,
    'workflow_steps_total{workflow_type="release"}': 6,
    'workflow_steps_total{workflow_type="none"}': 2,
  });
  await until(ann.stop());
  for (const { stop } of managers) await until(stop());
  await until(client.instance.close());
  world.broker.close();
});
