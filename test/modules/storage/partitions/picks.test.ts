// An agent counts and picks the listed tasks of all partitions as if they were in one store.
import { partitionOf, spreadId } from '../../../../src/base/partitions.js';
import { joinTaskStores } from '../../../../src/modules/storage/partitions/tasks.js';
import { embeddedTasks } from '../../../support/task-model.js';
import { aContext, aTask } from '../../../support/task-stage.js';

const SCOPE = { agent: 'ann', holder: 'ann-1', capabilities: ['build'] };
const IDS = Array.from({ length: 20 }, (_, n) => spreadId(String(n).padStart(20, 'a'), 2));
const idIn = (partition: number): string => IDS.find((id) => partitionOf(id) === partition)!;

async function twoPartitions() {
  const partitions = [await embeddedTasks(), await embeddedTasks()];
  return { partitions, tasks: joinTaskStores(partitions.map(({ store }) => store)) };
}

it('counts and picks the listed tasks of every partition', async () => {
  const { tasks } = await twoPartitions();
  const ids = [idIn(0), idIn(1)];
  for (const id of ids) {
    await tasks.submit(aTask(id, { assignedTo: 'ann' }), aContext({ root: id }), 'd');
    await tasks.messageGone(id);
  }
  expect((await tasks.countPicks(SCOPE)).counts).toEqual({ started: [0, 0, 0, 0], new: [0, 0, 2, 0] });
  const pick = async () => (await tasks.pick({ ...SCOPE, kind: 'new', priority: 2 })).task?.id;
  expect(new Set([await pick(), await pick()])).toEqual(new Set(ids));
  expect(await pick()).toBeUndefined();
});

it('reports an overdue timer of any partition', async () => {
  const { tasks, partitions } = await twoPartitions();
  const { clock } = partitions[1]!;
  await tasks.submit(aTask(idIn(1), { notBefore: clock.now() + 1 }), aContext({ root: idIn(1) }), 'd');
  expect((await tasks.countPicks(SCOPE)).hasOverdueTimers).toBe(false);
  clock.advance(1000);
  expect((await tasks.countPicks(SCOPE)).hasOverdueTimers).toBe(true);
});
