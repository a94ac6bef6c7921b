// Repairs of many tasks on real servers: their order, and tasks that change meanwhile.
import { randomUUID } from 'node:crypto';
import { type Client, capability } from '../../../src/index.js';
import { DeployedWorld } from '../../support/deployed-world.js';
import { eventually } from '../../support/eventually.js';

jest.setTimeout(60_000);

let w: DeployedWorld;
let operator: Client;
beforeAll(async () => {
  // Partitions have no common order within a millisecond.
  w = await DeployedWorld.open({ settings: { MUSTER_PARTITIONS: 1 } });
  operator = await w.connect('operator');
});
afterAll(() => w.close());

it.each(['open', 'paused'])('moves a burst of published tasks in order to a queue that is %s', async (queue) => {
  const runs: unknown[] = [];
  const to = `to-${queue}`;
  await w.join(to, [capability(to).handle((input) => runs.push(input))], { concurrency: 1, fetchMode: 'pull' });
  const numbers = Array.from({ length: 60 }, (_, n) => n);
  const publish = (parameters: number) => {
    const body = Buffer.from(JSON.stringify({ id: randomUUID(), capability: 'burst', parameters }));
    const exchange = `${w.admin.prefix}.task`;
    return w.admin.client.instance.ports.bus.publish({ exchange, routingKey: 'task.burst.p2', body });
  };
  await Promise.all(numbers.map(publish));
  const isAll = ({ length }: readonly unknown[]) => length === numbers.length;
  await eventually(() => operator.tasks({ capability: 'burst' }), isAll);
  if (queue === 'paused') await operator.queues.pause(to);
  await operator.backlog.move({ capability: 'burst' }, to);
  if (queue === 'paused') await operator.queues.resume(to);
  expect(await eventually(() => runs, isAll, { withinMs: 30_000 })).toEqual(numbers);
});

const submitMany = (name: string, length: number) =>
  Promise.all(Array.from({ length }, () => operator.submit(name, {}, { delayMs: 3_600_000 })));

it('counts each task once in two concurrent moves, and refuses none', async () => {
  await submitMany('twice', 600);
  const movers = [operator, await w.connect('operator')];
  const reports = await Promise.all(movers.map(({ backlog }) => backlog.move({ capability: 'twice' }, 'once')));
  expect(reports[0]!.changed + reports[1]!.changed).toBe(600);
  expect(reports).toMatchObject([{ refused: 0 }, { refused: 0 }]);
  expect((await operator.backlog.cancel({ capability: 'once' })).changed).toBe(600);
});

it.each(['cancel', 'runNow'] as const)('%s skips a task that has left the filter since the selection', async (name) => {
  const tasks = await submitMany('stale', 260);
  const { ports } = operator.instance;
  // The one that the second batch changes last.
  const { id } = name === 'cancel' ? tasks[0]! : tasks.at(-1)!;
  const body = (await ports.tasks.body(id))!;
  let moved: Promise<unknown> | undefined;
  const onProgress = () => {
    moved ??= ports.tasks.move({ id, judgedBody: body, capability: 'elsewhere', body });
  };
  const report = await operator.backlog[name]({ capability: 'stale' }, { onProgress });
  await moved;
  expect(report).toMatchObject({ changed: 259, skipped: 1, refused: 0 });
  expect(await operator.task(id)).toMatchObject({ status: 'scheduled' });
  await operator.backlog.cancel({ capability: 'elsewhere' });
});
