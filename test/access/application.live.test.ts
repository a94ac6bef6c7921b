// The outbox and the deployment of a subscriber, with the logins of `muster access apply`.
import { capability } from '../../src/index.js';
import { type Application, application } from '../modules/database/application.js';
import { DeployedWorld } from '../support/deployed-world.js';
import { eventually } from '../support/eventually.js';
import { describeWithPostgres } from '../support/postgres.js';

describeWithPostgres('an application with restricted logins', () => {
  let app: Application;
  let deployed: DeployedWorld;
  const echo = capability('echo').handle((input) => input);
  beforeAll(async () => {
    app = await application();
    deployed = await DeployedWorld.open({ settings: { MUSTER_OUTBOX_URL: app.url } });
  });
  afterAll(() => deployed.close().finally(() => app.close()));

  test('finds committed and rejected tasks', async () => {
    const clients = [await deployed.connect(), (await deployed.join('worker', [echo])).client];
    await app.sql(`INSERT INTO "${deployed.admin.prefix}".outbox (id, capability, options, retry_at) VALUES
      ('valid', 'echo', NULL, now() + interval '300 ms'), ('invalid', 'echo', '[]', NULL)`);
    const outcomes = await Promise.all(
      clients.flatMap((client) => [client.outcome('valid'), client.outcome('invalid')]),
    );
    expect(outcomes.map(({ status }) => status)).toEqual(['completed', 'dead', 'completed', 'dead']);
  });

  test("leaves a tenant's events of a new topic to the next release", async () => {
    const heard: string[] = [];
    for (const [id, pattern] of Object.entries({ old: 'order.paid', next: 'order.*' })) {
      const { client } = await deployed.join(id, [echo], { subscriptions: ['ledger'] });
      await client.subscribe(pattern, () => void heard.push(id), { durable: 'ledger', replace: true });
    }
    const publisher = await deployed.connect();
    for (const n of [1, 2]) await publisher.publish('order.refunded', n, { tenant: 'acme' });
    await eventually(() => heard.length === 2, Boolean);
    expect(heard).toEqual(['next', 'next']);
  });
});
