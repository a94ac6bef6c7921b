// What an operator sees of durable subscriptions, and does with them.
import { metricsOf } from '../../../../src/app/telemetry/metrics-endpoint.js';
import type { TopicEvent } from '../../../../src/index.js';
import { environmentOf, json, muster } from '../../../interfaces/cli/terminal.js';
import { eventually } from '../../../support/eventually.js';
import { type World, world } from '../../../support/world.js';

let w: World;
beforeAll(async () => {
  w = await world();
  await w.manager();
});
afterAll(() => w.close());

const run = (...words: string[]) => muster(words, environmentOf(w));
const read = async (...words: string[]) => (await json(words, environmentOf(w))).document;

it('shows a backlog without a subscriber, removes a pattern, and deletes the subscription only with --force', async () => {
  const subscription = await w.client.subscribe(['user.*', 'old.*'], () => undefined, { durable: 'audit' });
  expect((await run('subscription', 'delete', 'audit')).err).toContain('a subscriber is running');
  await subscription.cancel();
  expect(await read('subscription', 'unbind', 'audit', 'old.*')).toMatchObject({ patterns: ['user.*'] });
  for (const name of ['old.one', 'user.created', 'user.deleted']) await w.client.publish(name, null);

  const { needs } = await eventually(
    () => read('status'),
    ({ subscriptions }) => subscriptions[0].backlog === 2 && !subscriptions[0].attended,
  );
  expect(needs).toMatchObject([{ title: 'Subscription audit has no subscriber, 2 events are waiting' }]);
  expect((await run('subscription', 'list')).out).toMatch(/audit +user\.\* +2 +no subscriber/);
  const metrics = await metricsOf(w.client.instance);
  expect(await metrics.metrics()).toContain('muster_subscription_backlog{subscription="audit"} 2');

  expect((await run('subscription', 'delete', 'audit')).err).toContain('use --force');
  expect(await read('subscription', 'delete', 'audit', '--force')).toEqual({ name: 'audit', deleted_events: 2 });
  expect(await read('subscription', 'list')).toEqual([]);
  expect((await run('subscription', 'delete', 'audit')).err).toContain('does not exist');
});

it('shows the failure that blocks an ordered subscription', async () => {
  const fail = (): never => {
    throw Object.assign(new Error('the database is down'), { retryAfterMs: 600_000 });
  };
  const subscription = await w.client.subscribe('entry.*', fail, { durable: 'ledger', concurrency: 1 });
  await w.client.publish('entry.made', null);
  const { needs } = await eventually(
    () => read('status'),
    (seen) => seen.needs[0]?.kind === 'subscription_failing',
  );
  expect(needs).toMatchObject([{ subscription: 'ledger', detail: 'the database is down' }]);
  await subscription.cancel();
  await eventually(
    () => run('subscription', 'delete', 'ledger', '--force'),
    ({ code }) => code === 0,
  );
});

it('replays the events that the broker has dead-lettered for an earlier version, with the command of `status`', async () => {
  const heard: TopicEvent[] = [];
  const subscribe = () => w.client.subscribe('order.*', (event) => void heard.push(event), { durable: 'billing' });
  await (await subscribe()).cancel();
  for (const n of [1, 2]) await w.client.publish('order.paid', n);
  const { bus } = w.client.instance.ports;
  for (const _ of [1, 2]) (await eventually(() => bus.get(`${w.prefix}.sub.billing`), Boolean))!.reject();
  await subscribe();
  const { needs } = await eventually(
    () => read('status'),
    (seen) => seen.needs[0]?.count === 2,
  );
  expect(needs).toMatchObject([{ title: '2 events of subscription billing died: REJECTED' }]);
  expect(await read('dlq', 'list', '--subscription', 'billing')).toHaveLength(2);
  expect(await run(...needs[0].command.split(' ').slice(1))).toMatchObject({ code: 0 });
  await eventually(
    () => heard.map(({ data }) => data).sort(),
    (all) => all.join() === '1,2',
  );
});
