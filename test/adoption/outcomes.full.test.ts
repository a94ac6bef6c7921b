// An unchanged RPC client and a service with an outbox receive every outcome, although a manager is killed. Muster's
// processes have the logins of `muster access apply`.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { capability, NonRetryableError } from 'muster';
import { Client } from 'pg';
import { LockedWorld } from '../access/locked-world.js';
import { BUILT, muster, type Started, start } from '../interfaces/cli/terminal.js';
import { missing, PYTHON } from '../protocol/foreign.js';
import { eventually } from '../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../support/postgres.js';
import { itUnless } from '../support/skip.js';

const COUNT = 1000;
const PATIENCE = { withinMs: 240_000, everyMs: 100 };
const fails = (number: number): boolean => number % 100 === 50;
const outcomeOf = (number: number) =>
  fails(number) ? { status: 'dead', error: { message: 'No such supplier.' } } : { status: 'completed', output: number };
const numbers = Array.from({ length: COUNT }, (_, i) => i + 1);

jest.setTimeout(400_000);

describeWithPostgres('outcomes for existing systems', () => {
  let locked: LockedWorld;
  let manager: Started;
  let database: Client;
  let caller: ReturnType<typeof spawn> | undefined;

  const environmentOf = (login: string) =>
    Object.fromEntries(Object.entries(locked.settings(login)).map(([name, value]) => [name, String(value)]));

  async function startManager(): Promise<void> {
    const settings = { ...environmentOf('manager'), MUSTER_METRICS_PORT: '0', MUSTER_OUTBOX_URL: await postgresUrl() };
    manager = start([], settings, '', undefined, [...BUILT, 'manager']);
    await eventually(
      () => manager.out() + manager.err(),
      (printed) => printed.includes('is running'),
    );
  }

  beforeAll(async () => {
    locked = await LockedWorld.start();
    locked.writeRoster({
      agents: [{ id: 'books', capabilities: ['book'] }],
      users: [
        { name: 'manager', role: 'manager', queues: ['invoices'], destinations: ['amq.gen-*', 'billing.results'] },
        { name: 'operator', role: 'operator' },
      ],
    });
    expect(await locked.apply()).toMatchObject({ code: 0 });
    database = new Client(await postgresUrl());
    await database.connect();
    await startManager();
  });

  afterAll(async () => {
    caller?.kill();
    manager?.child.kill('SIGTERM');
    await manager?.ended;
    await database?.query(`DROP SCHEMA IF EXISTS "${locked.prefix}" CASCADE`).finally(() => database.end());
    await locked?.stop();
  });

  const insert = (id: string, options: object, count = 1) =>
    database.query(
      `INSERT INTO "${locked.prefix}".outbox (id, capability, parameters, options)
       SELECT $1 || n, 'book', json_build_object('number', n), $2 FROM generate_series(1, $3::int) AS n`,
      [id, JSON.stringify(options), count],
    );

  itUnless(missing('pika'))('reach every caller, and an urgent message starts before the backlog', async () => {
    const { w, services } = locked;
    const channel = await (await w.amqp()).createChannel();
    for (const queue of ['invoices', 'billing.results', 'payroll']) await channel.assertQueue(queue);
    const ofRows = new Map<string, unknown>();
    await channel.consume(
      'billing.results',
      (message) => message && ofRows.set(message.properties.correlationId, JSON.parse(message.content.toString())),
      { noAck: true },
    );
    const set = 'trigger set invoices --queue invoices -c book --reply --most-per-minute 100000'.split(' ');
    expect(await muster(set, environmentOf('operator'))).toMatchObject({ code: 0 });

    const env = { ...process.env, AMQP_URL: services.amqpUrl };
    caller = spawn(PYTHON, [join(__dirname, 'rpc_client.py'), 'invoices', String(COUNT)], { env });
    const printed = Promise.all([text(caller.stdout!), text(caller.stderr!), once(caller, 'close')]);
    const untilFired = (count: number) =>
      eventually(
        () => w.client.triggers.get('invoices'),
        (trigger) => trigger!.fired >= count,
        PATIENCE,
      );
    await untilFired(COUNT - 1);
    caller.stdin!.end('\n');
    await untilFired(COUNT);

    const started: number[] = [];
    const book = capability('book').handle((input, { id }) => {
      const { text: xml, content_type: type, number: ofRow } = Object(input);
      const number = type === 'application/xml' ? Number(/number="(\d+)"/.exec(xml)![1]) : ofRow;
      started.push(id.startsWith('row-') ? -number : number);
      if (fails(number)) throw new NonRetryableError('No such supplier.');
      return number;
    });
    await w.join('books', [book], { concurrency: 10 }, locked.settings('agent.books'));
    await eventually(
      () => started.length,
      (count) => count > 0,
    );
    await insert('row-', { reply_to: 'billing.results' }, COUNT);
    await eventually(() => w.client.instance.ports.tasks.find('row-100'), Boolean, { ...PATIENCE, everyMs: 5 });
    manager.child.kill('SIGKILL');
    expect(ofRows.size).toBeLessThan(COUNT);
    await startManager();

    const [out, err] = await printed;
    expect(err).toBe('');
    expect(JSON.parse(out)).toMatchObject(Object.fromEntries(numbers.map((n) => [`call-${n}`, outcomeOf(n)])));
    await eventually(
      () => ofRows.size,
      (count) => count === COUNT,
      PATIENCE,
    );
    expect(Object.fromEntries(ofRows)).toMatchObject(
      Object.fromEntries(numbers.map((n) => [`row-${n}`, outcomeOf(n)])),
    );
    expect(started).toHaveLength(2 * COUNT);
    expect(started.indexOf(COUNT)).toBeLessThan(10);

    await insert('aimed-', { reply_to: 'payroll' });
    await insert('invalid-', { reply_to: 'billing.results', correlation_id: 'mine', priority: 'soon' });
    expect(await eventually(() => ofRows.get('mine'), Boolean)).toMatchObject({ id: 'invalid-1', status: 'refused' });
    const aimed = await eventually(
      () => w.client.instance.ports.tasks.find('aimed-1'),
      (task) => task?.status === 'dead',
    );
    expect(aimed!.error!.message).toContain(`Add "payroll" to 'destinations'`);
    expect(await channel.checkQueue('payroll')).toMatchObject({ messageCount: 0 });
  });
});
