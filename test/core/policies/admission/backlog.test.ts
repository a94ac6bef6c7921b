// What operators and autoscalers see of the tasks that wait in the store without a message.

import { storeReader } from '../../../../src/app/stores.js';
import { metricsOf } from '../../../../src/app/telemetry/metrics-endpoint.js';
import { openBreaker } from '../../../../src/core/policies/breakers/manage.js';
import { queues, setPaused } from '../../../../src/core/tasks/views/queues.js';
import { readLoad } from '../../../../src/modules/views/overview/load.js';
import { FleetReader } from '../../../../src/modules/views/overview/read.js';
import { overviewOf } from '../../../../src/modules/views/overview/rules.js';
import { explain } from '../../../../src/modules/views/why/read.js';
import { Fleet, type Job } from '../../worker/intake-fleet.js';

let fleet: Fleet;
beforeEach(async () => {
  fleet = await new Fleet().open();
  await fleet.join('ann', { concurrency: 2 });
});

async function seenAfter(count: number, job: (i: number) => Partial<Job> = () => ({})) {
  const ids = await fleet.submit(Array.from({ length: count }, (_, i) => ({ ms: 60_000, ...job(i) })));
  await fleet.advance(1000);
  const { instance } = fleet.client;
  const text = await fleet.until(metricsOf(instance).then((exposition) => exposition.metrics()));
  const gauge = (series: string) => Number(text.split(`\n${series} `)[1]?.split('\n')[0]);
  const overview = overviewOf(await fleet.until(new FleetReader().read(storeReader(instance))));
  return {
    ids,
    ready: gauge('muster_queue_ready{priority="P2"}'),
    unpublished: gauge('muster_queue_unpublished{capability="c0"}'),
    startable: gauge('muster_backlog_startable{capability="c0",release="",tags=""}') || 0,
    gauge,
    charted: (await readLoad(instance.ports)).total.queued,
    queue: (await fleet.until(queues(instance)))[0]!.classes[2]!,
    row: overview.capabilities[0],
    needs: overview.needs.filter(({ kind }) => kind !== 'no_manager'),
  };
}

it('gives one count of a backlog, its age and its reason', async () => {
  const { gauge, ...seen } = await seenAfter(30);
  expect(seen).toMatchObject({
    ready: 28,
    startable: 28,
    charted: 28,
    queue: { ready: 28 },
    row: { waiting: 28 },
    needs: [],
  });
  const labels = '{capability="c0",priority="P2",reason="agents_full"}';
  expect(gauge(`muster_backlog_tasks${labels}`)).toBe(28);
  expect(gauge(`muster_backlog_oldest_seconds${labels}`)).toBeCloseTo(1, 0);
});

it.each(['paused', 'breaker_open'])('a withheld backlog counts as queued: %s', async (kind) => {
  const { instance } = fleet.client;
  await fleet.until<unknown>(
    kind === 'paused'
      ? setPaused(instance, 'c0', true)
      : openBreaker(instance, 'capability:c0', { by: 'a', reason: 'b' }),
  );
  expect(await seenAfter(30)).toMatchObject({
    ready: 30,
    unpublished: 30,
    startable: 0,
    charted: 30,
    queue: { ready: 30, in_broker: 0 },
    row: { waiting: 30 },
    needs: [{ kind, count: 30 }],
  });
});

it('a backlog under a generous limit counts as queued', async () => {
  await fleet.until(fleet.client.limits.set('api', { concurrency: 100 }));
  expect(await seenAfter(30, () => ({ limit: 'api' }))).toMatchObject({
    ready: 28,
    unpublished: 24,
    charted: 28,
    queue: { ready: 4, limited: 24 },
    row: { waiting: 4, limited: 24, busy: 2 },
    needs: [],
  });
});

it('a backlog behind a full limit asks for no agents', async () => {
  await fleet.until(fleet.client.limits.set('api', { concurrency: 2 }));
  const seen = await seenAfter(30, () => ({ limit: 'api' }));
  expect(seen).toMatchObject({ ready: 0, unpublished: 0, row: { waiting: 0, limited: 28 }, needs: [] });
});

it('a paused limit with waiting tasks needs attention', async () => {
  await fleet.until(fleet.client.instance.ports.limits.pause('api', 60_000));
  expect(await seenAfter(6, () => ({ limit: 'api' }))).toMatchObject({
    row: { waiting: 0, limited: 6 },
    needs: [{ title: 'The limit api is paused, 6 tasks are waiting', command: 'muster limit resume api' }],
  });
});

it('a concurrency of 0 needs attention, and each tenant has its own first task', async () => {
  await fleet.until(fleet.client.limits.set('api', { concurrency: 0 }));
  const { ids, needs } = await seenAfter(3, (i) => ({ limit: 'api', tenant: `t${i}` }));
  expect(needs).toMatchObject([{ kind: 'limit_blocked', count: 3, command: 'muster limit set api --concurrency N' }]);
  for (const id of ids)
    expect((await fleet.until(explain(storeReader(fleet.client.instance), id))).sentence).toContain(
      'it is the first of its tenant, 2 other tenants',
    );
});
