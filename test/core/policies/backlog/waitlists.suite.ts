// Invariant: a published task that a cap has refused is counted, a repair reaches it before it can start, and it
// otherwise runs exactly once.
import type { Client } from '../../../../src/app/client/client.js';
import { storeReader } from '../../../../src/app/stores.js';
import { sleep } from '../../../../src/base/time/clock.js';
import { HeldWaitlists } from '../../../../src/core/policies/backlog/waitlist/held.js';
import { agent, capability } from '../../../../src/index.js';
import { readCaps } from '../../../../src/interfaces/operations/caps.js';
import { FleetReader } from '../../../../src/modules/views/overview/read.js';
import { overviewOf } from '../../../../src/modules/views/overview/rules.js';
import type { Stage } from './caps.suite.js';

const ids = (name: string, count: number) => Array.from({ length: count }, (_, n) => `${name}-${n}`);

export async function until({ instance }: Client, isDone: () => unknown): Promise<void> {
  while (!(await isDone())) await sleep(instance.ports.clock, 20);
}

export const waitlisted = async ({ instance }: Client): Promise<number> =>
  [...(await instance.ports.tasks.waitlists()).values()].reduce((sum, tasks) => sum + tasks, 0);

export async function publish(client: Client, names: string[], fields = {}, to = 'task task.job.p2'): Promise<void> {
  const { ports, config } = client.instance;
  const [exchange, routingKey] = to.split(' ') as [string, string];
  const body = Buffer.from(JSON.stringify({ capability: 'job', tenant: 'acme', ...fields }));
  await Promise.all(
    names.map((messageId) =>
      ports.bus.publish({ exchange: `${config.MUSTER_PREFIX}.${exchange}`, routingKey, messageId, body }),
    ),
  );
}

/** Fills a cap with two delayed tasks, beside an idle agent. */
async function fill({ operator, app, worker }: Stage, cap: string) {
  const ran: string[] = [];
  const offers = ['job', 'parent'].map((name) =>
    capability(name).handle((_, { id }) => void ran.push(name === 'job' ? id : `${id} as ${name}`)),
  );
  const ann = await agent('ann', offers, { concurrency: 1 }).start(worker);
  await operator.instance.ports.tasks.setCap(cap, 2);
  for (const _ of [1, 2]) await app.submit('job', {}, { tenant: 'acme', delayMs: 3_600_000 });
  /** Proves that nothing else is about to run. */
  const finish = async (): Promise<string[]> => {
    await operator.instance.ports.tasks.setCap(cap, undefined);
    await until(operator, async () => (await waitlisted(operator)) === 0);
    const { ports, config } = operator.instance;
    // An original that came before its ticket passes through the delay ladder once.
    await until(operator, async () => (await ports.bus.inspect(`${config.MUSTER_PREFIX}.delay.5`))?.messages === 0);
    await publish(app, ['last']);
    await publish(app, ['last-addressed'], {}, 'agent ann');
    await until(operator, () => ran.includes('last') && ran.includes('last-addressed'));
    // A task leaves its waitlist before it is dispatched, so the two last ones can overtake it.
    await until(operator, async () => (await operator.tasks({ states: ['ready', 'running'] })).length === 0);
    await ann.stop();
    return ran.filter((id) => !id.startsWith('last'));
  };
  return { ran, finish };
}

const STORIES: Record<string, (stage: Stage, cap: string, to: string) => Promise<void>> = {
  async 'status counts them, and a cancellation reaches all'(stage, cap, to) {
    const { operator, app } = stage;
    const { finish } = await fill(stage, cap);
    await publish(app, ids('flood', 120), {}, to);
    await until(operator, async () => (await waitlisted(operator)) === 120);
    const { needs } = overviewOf(await new FleetReader().read(storeReader(operator.instance)));
    expect(needs.map(({ title }) => title)).toContain(`The cap on ${cap} keeps 120 published tasks in RabbitMQ`);

    const preview = await operator.backlog.cancel({ capability: 'job' }, { dryRun: true });
    expect([preview.changed, await waitlisted(operator)]).toEqual([122, 120]);
    const report = await operator.backlog.cancel({ capability: 'job', until: new Date(preview.until) });
    expect(report).toMatchObject({ selected: 122, changed: 122, left: 0 });
    expect(report.unstored).toBeUndefined();
    expect(await operator.task('flood-119')).toMatchObject({ status: 'cancelled' });
    expect(await finish()).toEqual([]);
  },

  async 'a filter leaves the others under the cap, and they run once'(stage, cap, to) {
    const { operator, app } = stage;
    const { finish } = await fill(stage, cap);
    await publish(app, ids('good', 3), {}, to);
    await publish(app, ids('bad', 5), { labels: { batch: 'bad' } }, to);
    await until(operator, async () => (await waitlisted(operator)) === 8);
    const filter = { labels: { batch: 'bad' } };
    expect(await operator.backlog.cancel(filter, { limit: 2 })).toMatchObject({ selected: 5, changed: 2, left: 3 });
    expect(await operator.backlog.cancel(filter)).toMatchObject({ selected: 3, changed: 3, left: 0 });
    expect([await waitlisted(operator), await operator.task('good-0')]).toEqual([3, undefined]);
    expect((await finish()).sort()).toEqual(ids('good', 3));
  },
};

async function tell(open: () => Promise<Stage>, story: (stage: Stage) => Promise<void>): Promise<void> {
  const stage = await open();
  try {
    await stage.run(story(stage));
  } finally {
    await stage.close();
  }
}

const RUN_TASKS = [
  { key: 'a', capability: 'job' },
  { key: 'b', capability: 'parent' },
  { key: 'c', capability: 'job', after: ['a'] },
];
/** Fills the cap, and publishes the runs. One without an id has no message id either. */
async function flood(stage: Stage, runs: object[]) {
  const filled = await fill(stage, 'capability:job');
  const { ports, config } = stage.app.instance;
  for (const run of runs) {
    const body = Buffer.from(JSON.stringify({ tasks: RUN_TASKS, ...run }));
    await ports.bus.publish({ exchange: `${config.MUSTER_PREFIX}.submit`, routingKey: 'run', body });
  }
  await until(stage.operator, async () => (await waitlisted(stage.operator)) === runs.length);
  return filled;
}

/** Each way into and out of a waitlist. These need the queues and the logins of a deployment. */
export function waitlistsSuite(open: () => Promise<Stage>): void {
  describe.each([
    ['capability:job', 'task task.job.p2'],
    ['tenant:acme', 'agent ann'],
  ])('tasks over the cap %s, published to %s', (cap, to) => {
    for (const [title, story] of Object.entries(STORIES))
      it(title, () => tell(open, (stage) => story(stage, cap, to)), 90_000);
  });

  describe('runs over a cap', () => {
    it(
      'are counted, and a cancellation reaches their tasks before they can start',
      () =>
        tell(open, async (stage) => {
          const { operator } = stage;
          const labels = { batch: 'bad' };
          const { finish } = await flood(stage, [{ labels }, { labels }, { id: 'bad', labels }, { id: 'good' }]);
          const { needs } = overviewOf(await new FleetReader().read(storeReader(operator.instance)));
          expect(needs.map(({ title }) => title)).toContain(
            'The cap on capability:job keeps 4 published runs in RabbitMQ',
          );
          expect(await readCaps(operator.instance.ports.tasks)).toEqual([
            { name: 'capability:job', max: 2, waiting: 2, waitlisted_runs: 4 },
          ]);

          const preview = await operator.backlog.cancel({ labels }, { dryRun: true });
          expect(preview).toMatchObject({ selected: 9, changed: 9, states: { ready: 6, blocked: 3 } });
          const filter = { labels, until: new Date(preview.until) };
          expect(await operator.backlog.cancel(filter, { limit: 4 })).toMatchObject({ changed: 3, left: 6 });
          expect(await operator.backlog.cancel(filter)).toMatchObject({ changed: 6, states: { ready: 4 }, left: 0 });
          expect(await operator.task('bad.c')).toMatchObject({ status: 'cancelled' });
          expect((await finish()).sort()).toEqual(['good.a', 'good.b as parent', 'good.c']);
        }),
      90_000,
    );
  });

  it(
    'moves waitlisted tasks before they can start',
    () =>
      tell(open, async (stage) => {
        const { operator, app } = stage;
        const { ran, finish } = await fill(stage, 'capability:job');
        await publish(app, ids('typo', 10));
        await until(operator, async () => (await waitlisted(operator)) === 10);
        expect(await operator.backlog.move({ capability: 'job' }, 'parent')).toMatchObject({ changed: 12, refused: 0 });
        await until(operator, () => ran.length >= 10);
        expect((await finish()).sort()).toEqual(ids('typo', 10).map((id) => `${id} as parent`));
      }),
    90_000,
  );
}

/** The order of waitlisted work, and repairs that overlap with its start. */
export function waitlistRulesSuite(open: () => Promise<Stage>): void {
  describe('runs over a cap', () => {
    it(
      'are accepted in their order if they have an order key',
      () =>
        tell(open, async (stage) => {
          const { operator, app } = stage;
          const { ran, finish } = await fill(stage, 'capability:job');
          const { ports, config } = app.instance;
          const runs = ids('run', 8);
          // A budget takes additional calls, during which the next run could overtake.
          const publishRun = (id: string, n: number) => {
            const tasks = [{ key: 'a', capability: 'job', order_key: 'key' }];
            const body = Buffer.from(JSON.stringify({ id, tasks, budget: n % 2 === 0 ? { usd: 1 } : undefined }));
            return ports.bus.publish({ exchange: `${config.MUSTER_PREFIX}.submit`, routingKey: 'run', body });
          };
          await Promise.all(runs.map(publishRun));
          await until(operator, () => ran.length >= runs.length);
          expect(await finish()).toEqual(runs.map((id) => `${id}.a`));
        }),
      90_000,
    );

    it(
      'have the same dependents in the preview of a cancellation as in its report',
      () =>
        tell(open, async (stage) => {
          const { backlog } = stage.operator;
          const chain = [
            { key: 'a', capability: 'parent' },
            { key: 'fails', capability: 'job', after: ['a'] },
            { key: 'skipped', capability: 'job', after: ['fails'], on_failure: 'skip' },
            { key: 'continues', capability: 'job', after: [{ task: 'a', on_failure: 'continue' }] },
          ];
          const { finish } = await flood(stage, [{ id: 'r', tasks: chain }]);
          for (const dryRun of [true, false])
            expect(await backlog.cancel({ capability: 'parent' }, { dryRun })).toMatchObject({
              changed: 1,
              dependents: 2,
            });
          expect(await finish()).toEqual(['r.continues']);
        }),
      90_000,
    );

    it(
      'take turns with waitlisted tasks',
      () =>
        tell(open, async (stage) => {
          const { operator, app } = stage;
          const single = (id: string) => ({ id, tasks: [{ key: 'a', capability: 'job' }] });
          const { ran, finish } = await flood(stage, ids('run', 10).map(single));
          await publish(app, ids('task', 10));
          await until(operator, async () => (await waitlisted(operator)) === 20);
          await operator.instance.ports.tasks.setCap('capability:job', 3);
          await until(operator, () => ran.length >= 10);
          expect(new Set(ran.slice(0, 10).map((id) => id.split('-')[0])).size).toBe(2);
          expect(await finish()).toHaveLength(20);
        }),
      90_000,
    );

    it(
      'are reached by the capability of any task, and their other tasks run',
      () =>
        tell(open, async (stage) => {
          const { finish } = await flood(stage, [{ id: 'r' }]);
          expect(await stage.operator.backlog.cancel({ capability: 'parent' })).toMatchObject({ changed: 1 });
          expect((await finish()).sort()).toEqual(['r.a', 'r.c']);
        }),
      90_000,
    );
  });

  it(
    'starts no waitlisted task while a repair is in progress, even if the cap has room',
    () =>
      tell(open, async (stage) => {
        const { operator, app } = stage;
        const { ports } = operator.instance;
        const { ran, finish } = await fill(stage, 'capability:job');
        await publish(app, ids('held', 10));
        await until(operator, async () => (await waitlisted(operator)) === 10);

        const held = await HeldWaitlists.open(operator.instance, { capability: 'job' });
        await ports.tasks.setCap('capability:job', 100);
        // Longer than a manager's interval before it knows of any cap.
        await sleep(ports.clock, 15_000);
        held.close();
        expect(ran).toEqual([]);
        expect(await finish()).toHaveLength(10);
      }),
    90_000,
  );

  it(
    'starts no task between its storing by a repair and its change, even from its original message',
    () =>
      tell(open, async (stage) => {
        const { operator, app } = stage;
        const { ran, finish } = await fill(stage, 'capability:job');
        await publish(app, ['held']);
        await until(operator, () => waitlisted(operator));
        const held = await HeldWaitlists.open(operator.instance, { capability: 'job' });
        for await (const { found } of held.matches(10)) await held.store(found, await held.holdingTime());
        held.close();
        await publish(app, ['held']);
        expect([await finish(), ran.includes('held')]).toEqual([[], false]);
        expect(await operator.task('held')).toMatchObject({ status: 'scheduled' });
      }),
    90_000,
  );

  it(
    'cancels the queued tasks that an interrupted repair has stored, and no delayed ones',
    () =>
      tell(open, async (stage) => {
        const { operator, app } = stage;
        await fill(stage, 'capability:job');
        await publish(app, ['held']);
        await until(operator, () => waitlisted(operator));
        const held = await HeldWaitlists.open(operator.instance, { capability: 'job' });
        for await (const { found } of held.matches(10)) await held.store(found, await held.holdingTime());
        held.close();
        expect(await operator.backlog.cancel({ capability: 'job', states: ['ready'] })).toMatchObject({ changed: 1 });
        expect(await operator.task('held')).toMatchObject({ status: 'cancelled' });
      }),
    90_000,
  );

  it(
    'gives room to an urgent task first, and stays within the cap',
    () =>
      tell(open, async (stage) => {
        const { operator, app } = stage;
        const { tasks } = operator.instance.ports;
        const { ran, finish } = await fill(stage, 'capability:job');
        await publish(app, ids('bulk', 40));
        await publish(app, ['urgent'], {}, 'task task.job.p0');
        await until(operator, async () => (await waitlisted(operator)) === 41);
        await tasks.setCap('capability:job', 3);
        await until(operator, async () => {
          expect((await tasks.capStates())[0]!.waiting).toBeLessThanOrEqual(3);
          return ran.length >= 41;
        });
        expect(ran[0]).toBe('urgent');
        expect((await finish()).sort()).toEqual([...ids('bulk', 40), 'urgent'].sort());
      }),
    90_000,
  );
}
