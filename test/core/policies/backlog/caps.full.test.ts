// Runs the suites of caps in memory, on virtual time.
import { storeReader } from '../../../../src/app/stores.js';
import { queueOf } from '../../../../src/core/policies/backlog/waitlist/message.js';
import { copyOf } from '../../../../src/core/queue/deliver/copy.js';
import { agent, capability } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';
import { FleetReader } from '../../../../src/modules/views/overview/read.js';
import { overviewOf } from '../../../../src/modules/views/overview/rules.js';
import { capsSuite, type Stage } from './caps.suite.js';
import { publish, waitlisted, waitlistRulesSuite, waitlistsSuite } from './waitlists.suite.js';

async function open(): Promise<Stage> {
  const world = await ManualWorld.open();
  const { client } = world;
  return {
    operator: client,
    app: client,
    worker: client,
    run: (story) => world.until(story, 60_000),
    close: () => world.close(),
  };
}

capsSuite(open);
waitlistsSuite(open);
waitlistRulesSuite(open);

describe('a waitlist', () => {
  let world: ManualWorld;
  const ran: string[] = [];
  const ann = agent(
    'ann',
    capability('job').handle((_, { id }) => void ran.push(id)),
  );
  const tasks = () => world.client.instance.ports.tasks;
  const ready = async (queue: string) => (await world.client.instance.ports.bus.inspect(`muster.${queue}`))?.messages;

  beforeEach(async () => {
    ran.length = 0;
    world = await ManualWorld.open();
    await tasks().setCap('capability:job', 1);
    await world.until(world.client.submit('job', {}, { delayMs: 86_400_000 }));
  });
  afterEach(() => world.close());

  it('is reached by a repair while the originals wait for an agent', async () => {
    await world.until(publish(world.client, ['a', 'b', 'c']));
    await world.advance(15_000);
    const report = await world.until(world.client.backlog.cancel({ capability: 'job' }));
    expect([report.changed, report.unstored]).toEqual([4, undefined]);

    const running = await world.until(ann.start(world.client));
    await world.advance(60_000);
    const { needs } = overviewOf(await new FleetReader().read(storeReader(world.client.instance)));
    expect([ran, needs]).toEqual([[], []]);
    await world.until(running.stop());
  });

  it('holds the only message of a task, which no longer passes through the delay ladder', async () => {
    const running = await world.until(ann.start(world.client));
    await world.until(publish(world.client, ['a', 'b']));
    await world.advance(25 * 60_000);
    expect(await Promise.all(['waitlist.job.p2', 'task.job.p2', 'delay.5'].map(ready))).toEqual([2, 0, 0]);
    expect(await waitlisted(world.client)).toBe(2);
    await world.until(running.stop());
  });

  it('publishes a task whose original was dropped, even if its task queue has other messages', async () => {
    const running = await world.until(ann.start(world.client));
    await world.until(publish(world.client, ['a', 'b', 'c']));
    await world.advance(15_000);
    await world.until(running.stop());
    await tasks().setCap('capability:job', undefined);
    await world.until(world.client.submit('job', {}));
    await world.advance(2000);
    expect([await waitlisted(world.client), await ready('task.job.p2')]).toEqual([0, 4]);
  });

  it('lets a repair reach and count each task once, if a manager has waitlisted one twice', async () => {
    const { bus } = world.client.instance.ports;
    const queue = queueOf('muster', 'capability:job.p2');
    await world.until(publish(world.client, ['a']));
    await world.advance(15_000);
    // A manager that dies before it records the ticket leaves such a copy.
    const first = (await world.until(bus.get(queue)))!;
    await world.until(bus.publish(copyOf(first, 'muster.waitlist', queue)));
    first.requeue();
    await world.until(publish(world.client, ['b']));
    await world.advance(15_000);

    const expected = { selected: 3, changed: 3, skipped: 0, left: 0 };
    const { backlog } = world.client;
    expect(await world.until(backlog.cancel({ capability: 'job' }, { dryRun: true }))).toMatchObject(expected);
    expect(await world.until(backlog.cancel({ capability: 'job' }))).toMatchObject(expected);
    expect(await world.client.task('b')).toMatchObject({ status: 'cancelled' });
  });

  it('lets a move take its tasks in their order of arrival, after RabbitMQ has reordered them', async () => {
    const { bus } = world.client.instance.ports;
    const queue = queueOf('muster', 'capability:job.p2');
    const ids = Array.from({ length: 300 }, (_, n) => `t${n}`);
    await world.until(publish(world.client, ids));
    await world.advance(15_000);
    const taken = await world.until(Promise.all(ids.map(() => bus.get(queue))));
    for (const delivery of taken.reverse()) await world.until(bus.publish(copyOf(delivery!, 'muster.waitlist', queue)));
    for (const delivery of taken) delivery!.ack();

    const other = capability('other').handle((_, { id }) => void ran.push(id));
    const running = await world.until(agent('bob', other, { concurrency: 1 }).start(world.client));
    await world.until(world.client.backlog.move({ capability: 'job', states: ['ready'] }, 'other', { limit: 280 }));
    await world.advance(5000);
    expect(ran).toEqual(ids.slice(0, 280));
    await world.until(running.stop());
  });

  it.each([
    ['job', 201],
    ['uncapped', 200],
  ])('lets a repair reach the tasks of %s that were just confirmed, without a pause', async (name, changed) => {
    const { backlog, instance } = world.client;
    const ids = Array.from({ length: 200 }, (_, n) => `t${n}`);
    await world.until(publish(world.client, ids, { capability: name }, `task task.${name}.p2`));
    const report = await world.until(backlog.cancel({ capability: name }));
    expect([report.changed, report.unstored]).toEqual([changed, undefined]);

    const began = instance.ports.clock.now();
    const { until } = await world.until(backlog.cancel({ capability: 'other' }));
    expect(Date.parse(until) - began).toBeLessThan(100);
  });

  it('lets a repair of queued tasks reach those that a limit holds back once they are stored', async () => {
    const { backlog, limits } = world.client;
    await world.until(limits.pause('vendor', 3_600_000));
    await world.until(publish(world.client, ['a', 'b'], { limits: ['vendor'] }));
    await world.advance(15_000);
    const filter = { states: ['ready', 'dispatched'] } as const;
    expect(await world.until(backlog.cancel(filter, { dryRun: true }))).toMatchObject({ changed: 2 });
    expect(await world.until(backlog.cancel(filter))).toMatchObject({ changed: 2 });
  });

  it('gets no room while a more urgent one has tasks', async () => {
    await world.until((await world.until(ann.start(world.client))).stop());
    const urgent = Array.from({ length: 300 }, (_, n) => `urgent-${n}`);
    await world.until(publish(world.client, ['bulk']));
    await world.until(publish(world.client, urgent, {}, 'task task.job.p0'));
    await world.advance(15_000);
    await tasks().setCap('capability:job', 1 + urgent.length);
    await world.advance(2000);
    expect([...(await tasks().waitlists())]).toEqual([['capability:job.p2', 1]]);
  });

  it('runs its tasks once after its tickets were lost', async () => {
    const running = await world.until(ann.start(world.client));
    await world.until(publish(world.client, ['a', 'b']));
    await world.advance(15_000);
    await tasks().clearWaitlist('capability:job.p2');
    await tasks().setCap('capability:job', undefined);
    await world.advance(11 * 60_000);
    expect(ran).toEqual(['a', 'b']);
    await world.until(running.stop());
  });

  it('gets a task whose copy never reached a manager', async () => {
    const running = await world.until(ann.start(world.client));
    await world.advance(15_000);
    // The delay ladder delivers to the task queue without a copy.
    await world.until(publish(world.client, ['a'], {}, 'delay.deliver task.job.p2'));
    await world.advance(15_000);
    expect([await waitlisted(world.client), await ready('delay.5')]).toEqual([1, 0]);
    await world.until(running.stop());
  });
});
