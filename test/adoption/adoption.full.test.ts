// A team with RabbitMQ adopts Muster, as docs/integrations/rabbitmq.md describes it. Muster's processes have the logins of
// `muster access apply`, and the team's applications keep theirs. The tests share one installation, in order.

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { runInThisContext } from 'node:vm';
import { capability, NonRetryableError } from 'muster';
import { LockedWorld } from '../access/locked-world.js';
import { BUILT, type Started, start } from '../interfaces/cli/terminal.js';
import { missing, PYTHON } from '../protocol/foreign.js';
import { eventually } from '../support/eventually.js';
import { describeUnless } from '../support/skip.js';

const COUNT = 500;
const PATIENCE = { withinMs: 240_000, everyMs: 200 };
const CAPABILITIES = ['summarize', 'answer', 'fulfil', 'triage'];
const [LARGE, FAILING] = [COUNT - 1, COUNT - 2];
const answerOf = (n: number) => ({ n, next_page_token: `token-${n}`, text: 'x'.repeat(n === LARGE ? 50_000 : 10) });

jest.setTimeout(400_000);

describeUnless(missing('celery') ?? missing('aio-pika'))('existing applications', () => {
  let locked: LockedWorld;
  let manager: Started;
  const programs: ReturnType<typeof spawn>[] = [];
  /** By capability: the input of each task that has run. */
  const inputs = new Map(CAPABILITIES.map((name) => [name, new Map<string, unknown>()]));
  const ran = (name: string): unknown[] => [...inputs.get(name)!.values()];

  const environmentOf = (login: string) =>
    Object.fromEntries(Object.entries(locked.settings(login)).map(([name, value]) => [name, String(value)]));

  async function startManager(): Promise<void> {
    manager = start([], { ...environmentOf('manager'), MUSTER_METRICS_PORT: '0' }, '', undefined, [
      ...BUILT,
      'manager',
    ]);
    await eventually(
      () => manager.out() + manager.err(),
      (text) => text.includes('is running'),
    );
  }

  /** Resolves when the program has sent half of its messages, to a function that lets it finish. */
  async function sendHalf(file: string, AMQP_URL: string): Promise<() => Promise<string>> {
    const env = { ...process.env, AMQP_URL, MUSTER_PREFIX: locked.prefix };
    const child = spawn(PYTHON, [join(__dirname, file), String(COUNT)], { env });
    programs.push(child);
    let [out, err] = ['', ''];
    child.stdout.on('data', (text) => (out += text));
    child.stderr.on('data', (text) => (err += text));
    const closed = once(child, 'close');
    await eventually(
      () => out,
      () => out.includes('half') || child.exitCode !== null,
      PATIENCE,
    );
    expect({ out, err }).toMatchObject({ out: 'half\n' });
    return async () => {
      child.stdin.end('\n');
      const [code] = await closed;
      expect({ code, err }).toMatchObject({ code: 0 });
      return out.slice('half\n'.length);
    };
  }

  beforeAll(async () => {
    locked = await LockedWorld.start();
    locked.writeRoster({
      agents: [{ id: 'worker', capabilities: CAPABILITIES }],
      users: [
        { name: 'manager', role: 'manager', queues: ['celery', 'submit-order', 'tickets'] },
        { name: 'operator', role: 'operator' },
        { name: 'shop', role: 'publisher', redis: false, replies: true },
      ],
    });
    expect(await locked.apply()).toMatchObject({ code: 0 });
    await startManager();
    const offers = CAPABILITIES.map((name) =>
      capability(name).handle((input, { id }) => {
        inputs.get(name)!.set(id, input);
        const { n } = input as { n: number };
        if (n === FAILING) throw new NonRetryableError('The question has no answer.');
        return name === 'answer' ? answerOf(n) : null;
      }),
    );
    await locked.w.join('worker', offers, { concurrency: 20 }, locked.settings('agent.worker'));
    const env = { ...process.env, ...environmentOf('operator') };
    await promisify(execFile)(process.execPath, [join(__dirname, '../../examples/existing-queues.mjs')], { env });
  });

  afterAll(async () => {
    for (const child of programs) child.kill();
    manager?.child.kill('SIGTERM');
    await manager?.ended;
    await locked?.stop();
  });

  it('reads the envelope of MassTransit, and CloudEvents in both modes', async () => {
    const channel = await (await locked.w.amqp()).createConfirmChannel();
    const send = (queue: string, body: object, options: object) =>
      channel.sendToQueue(queue, Buffer.from(JSON.stringify(body)), options);
    for (const queue of ['submit-order', 'tickets']) await channel.assertQueue(queue);
    for (const [messageId, type] of [
      ['m1', 'SubmitOrder'],
      ['m1', 'SubmitOrder'],
      ['m2', 'CancelOrder'],
      ['m3', 'SubmitOrder'],
    ]) {
      const message = { order: messageId, customerId: 7 };
      const envelope = { messageId, messageType: [`urn:message:Shop:${type}`, 'urn:message:Shop:Command'], message };
      send('submit-order', envelope, { messageId, contentType: 'application/vnd.masstransit+json' });
    }
    const attributes = { specversion: '1.0', source: '/desk', type: 'ticket.opened' };
    const binary = (id: string, separator: string) => {
      const headers = Object.entries({ ...attributes, id }).map(([name, value]) => [
        `cloudEvents${separator}${name}`,
        value,
      ]);
      send('tickets', { ticket: id }, { contentType: 'application/json', headers: Object.fromEntries(headers) });
    };
    const structured = (id: string) =>
      send('tickets', { ...attributes, id, data: { ticket: id } }, { contentType: 'application/cloudevents+json' });
    structured('e1');
    binary('e1', ':');
    binary('e2', ':');
    binary('e3', '_');
    await channel.waitForConfirms();
    for (const name of ['masstransit', 'cloudevents'])
      await eventually(
        () => locked.w.client.triggers.get(name),
        (trigger) => trigger?.deliveries?.length === 4,
      );
    await eventually(
      () => ran('fulfil').length + ran('triage').length,
      (count) => count >= 5,
    );
    expect(ran('fulfil')).toEqual(['m1', 'm3'].map((order) => ({ order, customerId: 7 })));
    const tickets = ['e1', 'e2', 'e3'].map((ticket) => ({ type: 'ticket.opened', data: { ticket } }));
    expect(ran('triage')).toEqual(expect.arrayContaining(tickets));
    expect(await locked.w.client.tasks({ capability: 'triage' })).toHaveLength(3);
  });

  it('makes one task of each message, and sends every outcome, although a manager is killed and Redis restarts', async () => {
    const { services, w } = locked;
    const [finishCelery, finishPublisher] = await Promise.all([
      sendHalf('celery_producer.py', services.amqpUrl!),
      sendHalf('publisher.py', environmentOf('shop').AMQP_URL!),
    ]);
    await eventually(
      () => ran('summarize').length,
      (count) => count > 0,
    );
    const finished = Promise.all([finishCelery(), finishPublisher()]);
    await eventually(
      () => ran('summarize').length,
      (count) => count > COUNT / 2,
      { everyMs: 5 },
    );
    manager.child.kill('SIGKILL');
    await services.redis!.kill();
    await services.redis!.restart();
    // This Redis has no ACL file.
    expect(await locked.apply()).toMatchObject({ code: 0 });
    expect(ran('summarize').length).toBeLessThan(COUNT);
    await startManager();

    const outcomes = JSON.parse((await finished)[1]);
    for (let n = 0; n < COUNT; n++)
      expect(outcomes[`question-${n}`]).toMatchObject(
        n === FAILING
          ? { id: `answer-${n}`, status: 'dead', error: { message: 'The question has no answer.' } }
          : { id: `answer-${n}`, status: 'completed', output: answerOf(n) },
      );
    await eventually(
      async () => ({ ...(await w.client.triggers.get('celery')), ran: ran('summarize').length }),
      (trigger) => trigger.ran >= COUNT && trigger.backlog === 0,
      PATIENCE,
    );
    const reports = (ran('summarize') as { args: [number] }[]).toSorted((a, b) => a.args[0] - b.args[0]);
    expect(reports).toEqual(
      Array.from({ length: COUNT }, (_, n) => ({ task: 'reports.summarize', args: [n], kwargs: { language: 'en' } })),
    );
    for (const name of ['summarize', 'answer'])
      expect(await w.client.tasks({ capability: name, limit: 2 * COUNT })).toHaveLength(COUNT);
    expect(await w.client.tasks({ capability: 'muster-trigger' })).toEqual([]);
  });

  it('applies the times of Celery tasks, and keeps those with followers as dead letters', async () => {
    const { client } = locked.w;
    const before = ran('summarize').length;
    const since = Date.now();
    const env = { ...process.env, AMQP_URL: locked.services.amqpUrl };
    await promisify(execFile)(PYTHON, [join(__dirname, 'celery_options.py')], { env });
    const isNew = ({ submitted_at }: { submitted_at: string }) => Date.parse(submitted_at) >= since;
    const found = async (capability: string) => (await client.tasks({ capability, limit: 10 })).filter(isNew);
    const [timed, refused] = await eventually(
      () => Promise.all([found('summarize'), found('muster-trigger')]),
      (lists) => lists.flat().filter(({ status }) => status === 'dead').length === 5,
      PATIENCE,
    );
    const hoursTo = (time?: string) => time && Math.round((Date.parse(time) - since) / 3_600_000);
    const byCase = timed.map(({ parameters, status, reason, due_at, deadline_at }) => [
      (parameters as { args: [string] }).args[0],
      status === 'dead' ? reason : [hoursTo(due_at), hoursTo(deadline_at)],
    ]);
    expect(Object.fromEntries(byCase)).toEqual({ countdown: [1, undefined], eta: [1, 2], expires: 'deadline' });
    const followers = refused.map(({ error }) => /Celery task has (\w+)/.exec(error!.message)?.[1]);
    expect(followers.toSorted()).toEqual(['callbacks', 'chain', 'chord', 'errbacks']);
    expect(ran('summarize')).toHaveLength(before);
  });

  it("gets a copy through a topic exchange, and unwraps Celery's typed arguments as the manual shows", async () => {
    const channel = await (await locked.w.amqp()).createChannel();
    await channel.assertExchange('reports', 'topic');
    await channel.bindQueue('celery', 'reports', '#');
    const before = ran('summarize').length;
    const env = { ...process.env, AMQP_URL: locked.services.amqpUrl };
    await promisify(execFile)(PYTHON, [join(__dirname, 'celery_types.py')], { env });
    const input = await eventually(() => ran('summarize')[before], Boolean);
    const manual = readFileSync(join(__dirname, '../../docs/integrations/rabbitmq.md'), 'utf8');
    const unwrap = runInThisContext(/^const unwrap = (.*);$/m.exec(manual)![1]!);
    expect(unwrap(input).args).toEqual(['1.10']);
    // As Kombu sends it since 5.3. Earlier versions send plain strings.
    expect(unwrap([{ __type__: 'uuid', __value__: { hex: '07' } }])).toEqual(['07']);
    expect(await channel.checkQueue('reports')).toMatchObject({ messageCount: 1 });
  });
});
