// A fleet of the previous version is stopped and replaced, while its publishers continue. It needs that version's
// commit, and is skipped with a notice in a shallow clone.

import type { RunSpec } from '../../src/core/tasks/contract.js';
import { audit } from '../../src/modules/views/audit/run.js';
import { eventually } from '../support/eventually.js';
import { step, type World, world } from '../support/world.js';
import { LATEST, sourcesOf } from './releases.js';

jest.setTimeout(200_000);

let w: World;
beforeEach(async () => {
  w = await world();
});
afterEach(() => w.close());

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

const from = sourcesOf(LATEST);

(from === undefined ? it.skip : it)(
  `starts only once the fleet of release ${LATEST} has stopped, and finishes its work`,
  async () => {
    const fleet = [await w.spawnManager({ from }), await w.spawnAgent('ann', { from })];
    const earlierClient = await w.spawnClient({ from });
    const channel = await (await w.amqp()).createConfirmChannel();
    const ids: string[] = [];
    async function submit(phase: string): Promise<void> {
      const run = batch(phase);
      earlierClient.send(run);
      const body = Buffer.from(JSON.stringify({ capability: 'work', parameters: work({}), order_key: 'one' }));
      channel.publish(`${w.prefix}.task`, 'task.work.p2', body, { messageId: `published-${phase}`, persistent: true });
      await channel.waitForConfirms();
      await eventually(() => w.client.instance.ports.tasks.findRun(phase), Boolean);
      ids.push(`published-${phase}`, ...run.tasks.map(({ key }) => `${phase}.${key}`));
    }

    await submit('before');
    await expect(w.connect('early')).rejects.toMatchObject({
      code: 'EARLIER_VERSION',
      message: expect.stringMatching(/running: ann-\w+ and manager-\w+\./),
    });
    for (const process of fleet.toReversed()) expect(await process.stop()).toBe(0);
    await submit('meanwhile');
    await w.spawnManager();
    await w.spawnAgent('ann');
    await submit('after');

    const outcomes = await Promise.all(ids.map((id) => w.client.outcome(id)));
    expect(outcomes.map(({ id, status, attempt }) => `${id} ${status} ${attempt}`)).toEqual(
      ids.map((id) => `${id} completed ${id.endsWith('.b') ? 2 : 1}`),
    );
    await eventually(
      () => audit(w.client.instance),
      ({ findings }) => findings.length === 0,
      { withinMs: 60_000, everyMs: 200 },
    );
  },
);
