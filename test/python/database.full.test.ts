// An application in Python: the outbox and transactional steps with psycopg, and the deployment of a listener.
import { join } from 'node:path';
import { storeReader } from '../../src/app/stores.js';
import type { TopicEvent } from '../../src/core/messaging/events/topics.js';
import { capability } from '../../src/core/worker/capability.js';
import { workflow } from '../../src/core/workflows/flow/workflow.js';
import { explain } from '../../src/modules/views/why/read.js';
import { type Application, application } from '../modules/database/application.js';
import { eventually } from '../support/eventually.js';
import { type Caller, serving } from '../support/http.js';
import { describeWithPostgres } from '../support/postgres.js';
import { killPythons, runPython, startAgent } from './support.js';

describeWithPostgres("Python and the application's database", () => {
  let app: Application;
  let http: Caller;
  let results: string;
  const replies: Record<string, unknown> = {};
  const ran: unknown[] = [];
  const options = () => ({
    api: http.api.url,
    env: { SHOP_URL: app.url, MUSTER_PREFIX: app.w.prefix, RESULTS: results },
  });

  beforeAll(async () => {
    app = await application();
    await app.w.manager({ MUSTER_DESTINATIONS: 'amq.gen-*' });
    const channel = await (await app.w.amqp()).createChannel();
    results = (await channel.assertQueue('', { exclusive: true })).queue;
    await channel.consume(results, (message) => {
      if (message !== null) replies[message.properties.correlationId] = JSON.parse(message.content.toString()).output;
    });
    await app.w.join(
      'worker',
      capability('note').handle((input) => {
        ran.push(input);
        return input;
      }),
    );
    http = await serving(await app.w.connect('api'));
    await startAgent('bookings.py', options());
  });
  afterAll(async () => {
    await killPythons();
    await http.stop();
    await app.close();
  });

  test('a client starts only what it commits, under the ids of the SDK', async () => {
    const { client } = app.w;
    const keyed = (await runPython([join(__dirname, 'agents/bookings_client.py')], options())).trim();
    await app.drained();
    expect((await client.submit('note', 'keyed', { idempotencyKey: 'order 1', tenant: 'acme' })).id).toBe(keyed);
    await Promise.all((await client.tasks()).map(({ id }) => client.outcome(id)));
    expect(ran.sort()).toEqual(['100% \0', 'async', 'keyed']);
    expect(await app.entries('client')).toEqual(['client']);
  });

  test('the rows of both SDKs keep their idempotency key, and name where the outcome goes', async () => {
    const { client } = app.w;
    const how = { idempotencyKey: 'order 2', replyTo: results, correlationId: 'of TypeScript' };
    await expect(client.submit('note', 'second', how)).rejects.toThrow("also pass 'transaction'");
    await app.inTransaction((transaction) => client.submit('note', 'second', { ...how, transaction }));
    await eventually(
      () => Object.keys(replies),
      (ids) => ids.length === 2,
    );
    expect(replies).toEqual({ 'of Python': 'keyed', 'of TypeScript': 'second' });
    expect((await client.tasks()).flatMap(({ source_id }) => source_id ?? [])).toEqual(['order 2', 'order 1']);
  });

  test('every method joins or refuses a transaction, and a committed event reaches its workflow', async () => {
    await app.w.join(
      'orders',
      workflow('await-payment', (_, flow) => flow.event('paid')),
    );
    expect(await runPython([join(__dirname, 'agents/transaction_guards.py')], options())).toBe('500\n');
  });

  test('a step that waits for its database shows the error', async () => {
    const { client } = app.w;
    const { id } = await client.submit('misspelled');
    await eventually(
      () => explain(storeReader(client.instance), id),
      ({ sentence }) => sentence.includes('_typo'),
    );
    expect(await client.cancel(id)).toMatchObject({ cancelled: true });
  });

  test.each(['', 'ledger'])(
    'an old listener leaves a new topic to the next release, with the group %p',
    async (group) => {
      const heard = await runPython([join(__dirname, 'agents/rollout.py'), group], options());
      expect(JSON.parse(heard)).toEqual([[6], [0, 1, 2, 3, 4, 5]]);
    },
  );

  test('a step is undone in a transaction', async () => {
    await app.w.client.submit('decline', { text: 'seat' });
    const entries = await eventually(
      () => app.entries('seat'),
      ({ length }) => length > 1,
    );
    expect(entries).toEqual(['seat', 'seat released']);
  });

  test("a handler's rows keep its tree, tenant, trace and mark", async () => {
    const { client } = app.w;
    const heard: TopicEvent[] = [];
    await client.subscribe('order.placed', (event) => void heard.push(event));
    const parent = await client.submit('delegate', { text: 'child' }, { tenant: 'acme' });
    const id = String(await client.result(parent));
    await app.drained();
    const [above, child] = await Promise.all([client.task(parent), client.task(id)]);
    const passedOn = { root: parent.id, tenant: 'acme', untrusted: { source: 'web', via: [parent.id] } };
    expect(child).toMatchObject({ ...passedOn, parent: parent.id });
    expect(child!.traceparent!.slice(0, 35)).toBe(above!.traceparent!.slice(0, 35));
    await eventually(() => heard.length, Boolean);
    expect(heard).toMatchObject([passedOn]);
  });
});
