// A fleet of the previous version is upgraded under load, by the steps that `muster doctor` prints and no others. It
// needs that version's commit, and is skipped with a notice in a shallow clone.

import { setTimeout as delay } from 'node:timers/promises';
import { ingestQueue } from '../../src/base/bus/names.js';
import type { RunSpec } from '../../src/core/tasks/contract.js';
import type { Finding } from '../../src/interfaces/cli/commands/doctor/findings.js';
import { audit } from '../../src/modules/views/audit/run.js';
import { environmentOf, json, muster } from '../interfaces/cli/terminal.js';
import { eventually } from '../support/eventually.js';
import { type Spawned, step, type World, world } from '../support/world.js';
import { LATEST, sourcesOf } from './releases.js';

jest.setTimeout(200_000);

let w: World;
let isLoaded = false;
beforeEach(async () => {
  w = await world();
});
afterEach(() => {
  isLoaded = false;
  return w.close();
});

const work = (does: object): never => step(does) as never;
const retry = { max_attempts: 3, base_ms: 10 };

/** Work that crosses processes, in several priority classes and on every kind of route. */
const batch = (id: string): RunSpec => ({
  id,
  tasks: [
    { key: 'a', capability: 'work', parameters: work({ ms: 20 }), priority: 'P0' },
    { key: 'b', capability: 'work', parameters: work({ failFirst: true }), after: ['a'], retry },
    { key: 'c', capability: 'work', parameters: work({}), route: 'least-connections' },
    { key: 'd', capability: 'work', parameters: work({}), assigned_to: 'ann' },
    { key: 'e', capability: 'work', parameters: work({}), after: ['b', 'c', 'd'] },
  ],
});

const LOAD_GAP_MS = 200;
const from = sourcesOf(LATEST);

async function doctor(): Promise<{ steps: string[]; versions: string }> {
  const findings = (await json(['doctor'], environmentOf(w))).document.findings as Finding[];
  return {
    steps: findings.filter(({ check }) => check.startsWith('upgrade step')).map(({ next }) => next!),
    versions: findings.find(({ check }) => check === 'versions')!.cause,
  };
}

(from === undefined ? it.skip : it)(`a fleet of release ${LATEST} loses and repeats nothing`, async () => {
  const queues = await (await w.amqp()).createConfirmChannel();
  // The world's own client is of this version.
  await queues.deleteQueue(ingestQueue(w.prefix));
  const running = new Set([await w.spawnManager({ from }), await w.spawnAgent('ann', { from })]);
  let submitter: Spawned | undefined = await w.spawnClient({ from });
  running.add(submitter);
  const ids: string[] = [];
  isLoaded = true;
  let batches = 0;
  async function submit(): Promise<void> {
    const run = batch(`run-${batches++}`);
    if (submitter === undefined) await w.client.run(run);
    else submitter.send(run);
    const body = Buffer.from(JSON.stringify({ capability: 'work', parameters: work({}), order_key: 'one' }));
    queues.publish(`${w.prefix}.task`, 'task.work.p2', body, { messageId: `published-${run.id}`, persistent: true });
    await queues.waitForConfirms();
    await eventually(() => w.client.instance.ports.tasks.findRun(run.id!), Boolean);
    ids.push(`published-${run.id}`, ...run.tasks.map(({ key }) => `${run.id}.${key}`));
  }
  let submitting = submit();
  const load = (async () => {
    for (await submitting; isLoaded; await submitting) submitting = delay(LOAD_GAP_MS).then(submit);
  })();

  await expect(w.connect('early')).rejects.toMatchObject({
    code: 'EARLIER_VERSION',
    message: expect.stringMatching(/running: ann-\w+ and manager-\w+\./),
  });
  const { steps, versions } = await doctor();
  expect(versions).toMatch(/0\.7\.0 or earlier: ann-\w+, .*manager-\w+/);
  for (const next of steps) {
    const [verb, ...words] = next.split(' ');
    if (verb === 'muster') expect(await muster(words, environmentOf(w))).toMatchObject({ code: 0 });
    else if (verb === 'start') {
      await w.spawnManager();
      await w.spawnAgent('ann');
    } else {
      if (verb === 'replace') {
        submitter = undefined;
        await submitting;
      }
      const roles = words.map((word) => word.split('-')[0]);
      for (const process of running)
        if (roles.includes(process.id.split('-')[0]) && running.delete(process)) await process.stop();
    }
  }
  isLoaded = false;
  await load;

  expect(steps.map((next) => next.split(' ')[0])).toEqual(['stop', 'stop', 'muster', 'start', 'replace']);
  expect(await doctor()).toEqual({ steps: [], versions: expect.not.stringContaining('earlier') });
  const outcomes = await Promise.all(ids.map((id) => w.client.outcome(id)));
  expect(outcomes.map(({ id, status, attempt }) => `${id} ${status} ${attempt}`)).toEqual(
    ids.map((id) => `${id} completed ${id.endsWith('.b') ? 2 : 1}`),
  );
  await eventually(
    () => audit(w.client.instance),
    ({ findings }) => findings.length === 0,
    { withinMs: 60_000, everyMs: 200 },
  );
});
