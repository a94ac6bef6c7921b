// Invalid input is rejected with an error code or dead-lettered intact with a reason. Nothing is stored, and all
// processes keep working.
import { gzipSync } from 'node:zlib';
import type { Options } from 'amqplib';
import { agent } from '../../../src/app/agent/define.js';
import { capability } from '../../../src/core/worker/capability.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';

let w: World;
const states: string[] = [];
beforeAll(async () => {
  w = await world();
  const manager = await w.manager();
  const worker = await w.join('worker', [
    capability('work').handle((input) => input),
    capability('constructor').handle(() => 'built'),
  ]);
  for (const { ports } of [manager.instance, worker.instance, w.client.instance]) {
    ports.bus.onState((state) => states.push(state));
  }
});
afterAll(() => w.close());
// No input may cause the client, agent or manager to lose a connection, even briefly.
afterEach(async () => {
  const task = await w.client.submit('work', { still: 'alive' });
  expect(await w.client.result(task)).toEqual({ still: 'alive' });
  expect(states).toEqual([]);
});

const deep = (levels: number) => `${'['.repeat(levels)}${']'.repeat(levels)}`;
const HOSTILE = [
  '#',
  '*',
  'a.b',
  '',
  'A',
  '../queue/etc',
  '{x}',
  'a b',
  'a\r\nb',
  'a\u0000',
  '__proto__',
  'x'.repeat(300),
];

describe('the SDK', () => {
  it.each(HOSTILE)('rejects the name %j for a capability, a key, an agent and a dependency', async (name) => {
    const before = await w.storedKeys();
    const refusals = [
      () => w.client.submit(name, {}),
      () => w.client.submit('work', {}, { assignedTo: name }),
      () => w.client.run({ tasks: [{ capability: 'work', key: name }] }),
      () => w.client.run({ tasks: [{ capability: 'work', after: [name] }] }),
      () => w.client.run({ id: name === 'A' ? '-' : name, tasks: [{ capability: 'work' }] }),
      async () => capability(name),
      () => agent(name, []).start({ settings: w.settings }),
    ];
    for (const refusal of refusals) await expect(refusal()).rejects.toMatchObject({ code: 'INVALID_INPUT' });
    expect(await w.storedKeys()).toEqual(before);
  });

  it("treats 'constructor' as an ordinary name", async () => {
    expect(await w.client.result(await w.client.submit('constructor'))).toBe('built');
    expect(await w.client.request('constructor', 'constructor')).toBe('built');
    const run = await w.client.run({
      tasks: [
        { key: 'constructor', capability: 'constructor' },
        { key: 'hasownproperty', capability: 'work', after: ['constructor'] },
      ],
    });
    expect(await w.client.runOutcome(run.id)).toMatchObject({ status: 'completed' });
  });

  it('reports the path of a cycle, and stores nothing of the run', async () => {
    const before = await w.storedKeys();
    const cycle = {
      tasks: [
        { key: 'free', capability: 'work' },
        { key: 'a', capability: 'work', after: ['free', 'c'] },
        { key: 'b', capability: 'work', after: ['a'] },
        { key: 'c', capability: 'work', after: ['b'] },
      ],
    };
    await expect(w.client.run(cycle)).rejects.toMatchObject({
      code: 'CYCLIC_RUN',
      message: expect.stringMatching(
        /(a -> b -> c -> a|b -> c -> a -> b|c -> a -> b -> c|a -> c -> b -> a|c -> b -> a -> c|b -> a -> c -> b)/,
      ),
    });
    await expect(w.client.run({ tasks: [{ key: 'self', capability: 'work', after: ['self'] }] })).rejects.toMatchObject(
      {
        code: 'CYCLIC_RUN',
        message: expect.stringContaining('self -> self'),
      },
    );
    await expect(w.client.run({ tasks: [{ key: 'x', capability: 'work', after: ['y'] }] })).rejects.toMatchObject({
      code: 'UNKNOWN_DEPENDENCY',
    });
    await expect(
      w.client.run({
        tasks: [
          { key: 'x', capability: 'work' },
          { key: 'x', capability: 'work' },
        ],
      }),
    ).rejects.toMatchObject({ code: 'DUPLICATE_TASK' });
    expect(await w.storedKeys()).toEqual(before);
  });

  it('rejects input that is too large, too deep, circular, or not JSON', async () => {
    const before = await w.storedKeys();
    const circular: Record<string, unknown> = {};
    Object.assign(circular, { self: circular, again: circular, more: [circular, circular] });
    const wrong: [unknown, string][] = [
      ['x'.repeat(64 * 1024 * 1024), 'PAYLOAD_TOO_LARGE'],
      [JSON.parse(deep(200_000)), 'INVALID_INPUT'],
      [circular, 'INVALID_INPUT'],
      [10n, 'INVALID_INPUT'],
    ];
    for (const [input, code] of wrong) await expect(w.client.submit('work', input)).rejects.toMatchObject({ code });
    for (const [input, code] of wrong.slice(0, 2)) {
      await expect(w.client.request('worker', 'work', input, { timeoutMs: 2000 })).rejects.toMatchObject({ code });
      await expect(w.client.publish('topic', input)).rejects.toMatchObject({ code });
    }
    expect(await w.storedKeys()).toEqual(before);
  });

  it('rejects values that are not a task or run', async () => {
    for (const run of [
      null,
      [],
      'run',
      {},
      { tasks: [] },
      { tasks: [{}] },
      { tasks: [{ capability: 'work', typo: 1 }] },
    ]) {
      await expect(w.client.run(run as never)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
    }
    await expect(w.client.submit('work', {}, { priority: 11 as never })).rejects.toMatchObject({
      code: 'INVALID_INPUT',
    });
    await expect(w.client.result('no-such-task')).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' });
  });
});

describe('a third-party publisher', () => {
  const malformed = () => `${w.prefix}.dlq.unknown`;

  /** Publishes a message and waits until it is dead-lettered with the same bytes and a reason. */
  async function deadLetterMalformed(exchange: string, key: string, body: Buffer, properties: Options.Publish = {}) {
    const channel = await (await w.amqp()).createConfirmChannel();
    channel.publish(`${w.prefix}.${exchange}`, key, body, { persistent: true, ...properties });
    await channel.waitForConfirms();
    const found = await eventually(
      () => channel.get(malformed(), { noAck: true }),
      (message) => message !== false,
      { withinMs: 30_000 },
    );
    await channel.close();
    if (found === false) throw new Error('unreachable');
    expect(found.content.equals(body)).toBe(true);
    return found.properties.headers as Record<string, unknown>;
  }

  const bodies: [string, string | Buffer][] = [
    ['malformed JSON', '{"capability": "work"'],
    ['no JSON', 'hello'],
    ['nothing', ''],
    ['null', 'null'],
    ['a list', '[]'],
    ['a wrong schema', '{"capability":7}'],
    // A valid task once decompressed, but decompressing it would also expose agents to compression bombs.
    ['gzip', gzipSync('{"id":"x","capability":"work"}')],
    ['a hostile name', '{"id":"x","capability":"#"}'],
    [
      'a polluting key',
      '{"id":"x","capability":"work","__proto__":{"a":1},"constructor":{"prototype":{"a":1}},"priority":"__proto__"}',
    ],
    ['200,000 levels', `{"id":"x","capability":"work","parameters":${deep(200_000)}}`],
    ['Latin-1', Buffer.from('{"id":"x","capability":"work","parameters":"Gr\u00fc\u00dfe"}', 'latin1')],
    ['a number that JSON rounds', '{"id":"x","capability":"work","parameters":{"order":12345678901234567890}}'],
  ];

  it.each(bodies)('that sends %s as a task has it dead-lettered with the reason', async (_, body) => {
    const before = await w.storedKeys();
    const headers = await deadLetterMalformed('task', 'task.work.p2', Buffer.from(body), { messageId: 'x' });
    expect(headers).toMatchObject({
      'x-muster-error-code': expect.stringMatching(/^(MALFORMED|INVALID_INPUT)$/),
      'x-muster-key': 'task.work.p2',
    });
    expect(await w.storedKeys()).toEqual(before);
    expect(({} as { a?: unknown }).a).toBeUndefined();
  });

  it.each(bodies)(
    "that sends %s as a task under Muster's identity has it dead-lettered with the reason",
    async (_, body) => {
      const before = await w.storedKeys();
      await deadLetterMalformed('task', 'task.work.p2', Buffer.from(body), { messageId: 'x', appId: 'muster' });
      expect(await w.storedKeys()).toEqual(before);
    },
  );

  it.each([
    [{ input: { n: 1 } }, "unknown field 'input'; use 'parameters'"],
    [{ Params: {}, deadlineAt: '2020-01-01T00:00:00Z' }, /'parameters'.*'deadlineAt'; use 'deadline_at'/],
    [{ requires_approval: true }, "use 'constraints.requires_approval'"],
    [{ constraints: { requiresApproval: true } }, 'requiresApproval'],
    [{ colour: 'red' }, 'colour'],
    [{ priority: 'urgent' }, 'priority'],
  ])('that misnames a field %j gets the correct name instead of having it ignored', async (field, told) => {
    const before = await w.storedKeys();
    const body = Buffer.from(JSON.stringify({ capability: 'work', ...field }));
    expect(await deadLetterMalformed('task', 'task.work.p2', body, { messageId: 'x' })).toMatchObject({
      'x-muster-error-code': 'INVALID_INPUT',
      'x-muster-error-message': typeof told === 'string' ? expect.stringContaining(told) : expect.stringMatching(told),
    });
    expect(await w.storedKeys()).toEqual(before);
  });

  it('that reuses an id has a different task dead-lettered, and an identical task deduplicated', async () => {
    const id = `order-${w.prefix}`;
    const body = (order: number) => Buffer.from(JSON.stringify({ capability: 'work', parameters: { order } }));
    const channel = await (await w.amqp()).createConfirmChannel();
    for (const order of [1, 1]) channel.publish(`${w.prefix}.task`, 'task.work.p1', body(order), { messageId: id });
    await channel.waitForConfirms();
    await channel.close();
    await w.until('task.completed', { task: id });
    expect(await deadLetterMalformed('task', 'task.work.p1', body(2), { messageId: id })).toMatchObject({
      'x-muster-error-code': 'IDEMPOTENCY_CONFLICT',
    });
    expect(await w.client.result(id)).toEqual({ order: 1 });
    expect(w.seen('task.started', { task: id })).toHaveLength(1);
  });

  describe('with CloudEvents', () => {
    const task = (n: number) => ({ capability: 'work', parameters: { n } });
    const structured = (event: object) =>
      [JSON.stringify({ specversion: '1.0', type: 'x', ...event }), 'application/cloudevents+json', {}] as const;
    const binary = (prefix: string, id: string, source: string, n: number) =>
      [JSON.stringify(task(n)), 'application/json', { [`${prefix}id`]: id, [`${prefix}source`]: source }] as const;
    const encoded = Buffer.from(JSON.stringify(task(6))).toString('base64');

    it('runs one task for each source and id, in every form', async () => {
      const channel = await (await w.amqp()).createConfirmChannel();
      const events = [
        structured({ id: 'e1', source: '/orders', data: task(1) }),
        structured({ id: 'e1', source: '/invoices', data: task(1) }),
        binary('cloudEvents_', 'e1', '/returns', 3),
        binary('cloudEvents:', 'urn:uuid:6e8bc430 / \u00fc', '/x', 4),
        structured({ id: 'x'.repeat(300), source: '/x', data: task(5) }),
        structured({ id: 'e6', source: '/x', data_base64: encoded }),
      ];
      for (const again of [false, true]) {
        for (const [body, contentType, headers] of events) {
          // A message id identifies the message, so a resent event may have a different one.
          const messageId = again ? { messageId: `again-${Math.random()}` } : {};
          channel.publish(`${w.prefix}.task`, 'task.work.p2', Buffer.from(body), {
            contentType,
            headers,
            ...messageId,
          });
        }
        await channel.waitForConfirms();
      }
      await channel.close();
      await eventually(
        async () => (await w.client.instance.ports.bus.inspect(w.queueOf('work')))?.messages,
        (messages) => messages === 0,
        { withinMs: 15_000 },
      );
      const isOfEvent = ({ task: id }: { task: string }) => /^(e1|e6|event-[0-9a-f]{40})$/.test(id);
      await eventually(
        () => w.seen('task.completed', isOfEvent).length,
        (count) => count >= 6,
      );
      const ids = w.seen('task.started', isOfEvent).map((event) => event.task);
      expect(ids).toHaveLength(6);
      const results = await Promise.all(ids.map((id) => w.client.result(id)));
      expect(results.map((result) => (result as { n: number }).n).sort()).toEqual([1, 1, 3, 4, 5, 6]);
    });

    it.each([
      ['application/cloudevents-batch+json', '[]', /publish each event as a message of its own/],
      ['application/cloudevents+json', '[{}]', /publish each event as a message of its own/],
      ['application/cloudevents+avro', 'x', /send application\/cloudevents\+json/],
      ['application/cloudevents+json', '{"specversion":"1.0","id":"1","source":"/x","data_base64":"?"}', /not base64/],
    ])('dead-letters unsupported forms of %s', async (contentType, body, why) => {
      const headers = await deadLetterMalformed('task', 'task.work.p2', Buffer.from(body), { contentType });
      expect(headers).toMatchObject({ 'x-muster-error-message': expect.stringMatching(why) });
    });
  });

  it.each(['#', 'a.b.c', '__proto__', 'x'.repeat(200), '{x}:y'])(
    'that gives a task the id %j has it dead-lettered',
    async (id) => {
      const before = await w.storedKeys();
      for (const appId of ['stranger', 'muster']) {
        await deadLetterMalformed('task', 'task.work.p2', Buffer.from('{"capability":"work"}'), {
          messageId: id,
          appId,
        });
      }
      expect(await w.storedKeys()).toEqual(before);
    },
  );

  it.each(bodies)(
    'that submits %s as a run gets an error, and has it dead-lettered with the reason',
    async (_, body) => {
      const before = await w.storedKeys();
      const channel = await (await w.amqp()).createChannel();
      const { queue } = await channel.assertQueue('', { exclusive: true });
      await channel.bindQueue(queue, `${w.prefix}.reply`, 'reply.me');
      await deadLetterMalformed('submit', 'run', Buffer.from(body), { replyTo: 'reply.me', correlationId: 'c1' });
      const reply = await eventually(
        () => channel.get(queue, { noAck: true }),
        (message) => message !== false,
      );
      await channel.close();
      if (reply === false) throw new Error('unreachable');
      expect(reply.properties.correlationId).toBe('c1');
      expect(JSON.parse(reply.content.toString())).toMatchObject({
        status: 'refused',
        error: { code: expect.any(String) },
      });
      expect(await w.storedKeys()).toEqual(before);
    },
  );

  it.each(bodies)('that reports %s as a result has it dead-lettered', async (_, body) => {
    await deadLetterMalformed('result', 'result', Buffer.from(body));
  });

  it('that submits a cycle gets its path', async () => {
    const body =
      '{"tasks":[{"key":"a","capability":"work","after":["b"]},{"key":"b","capability":"work","after":["a"]}]}';
    expect(await deadLetterMalformed('submit', 'run', Buffer.from(body))).toMatchObject({
      'x-muster-error-code': 'CYCLIC_RUN',
      'x-muster-error-message': expect.stringMatching(/a -> b -> a|b -> a -> b/),
    });
  });

  it('that sends garbage as a broadcast or to one agent disrupts nothing', async () => {
    const channel = await (await w.amqp()).createConfirmChannel();
    for (const [, body] of bodies) {
      for (const type of ['agent_request', 'agent_response', 'control', 'odd']) {
        channel.publish(`${w.prefix}.broadcast`, '', Buffer.from(body), { type, replyTo: '#' });
      }
    }
    await channel.waitForConfirms();
    await channel.close();
    expect(await w.client.request('worker', 'work', { fine: 1 })).toEqual({ fine: 1 });
  });

  it('that sends 64 MiB has it dead-lettered or rejected by the broker', async () => {
    const channel = await (await w.amqp()).createConfirmChannel();
    const refused = new Promise<'refused'>((resolve) => channel.on('error', () => resolve('refused')));
    channel.on('close', () => undefined);
    channel.publish(`${w.prefix}.task`, 'task.work.p2', Buffer.alloc(64 * 1024 * 1024, 0x20), { messageId: 'big' });
    const answer = await Promise.race([refused, channel.waitForConfirms().then(() => 'taken' as const)]);
    if (answer === 'refused') return;
    const { bus } = w.client.instance.ports;
    await eventually(
      async () => (await bus.inspect(`${w.prefix}.dlq.work`))?.messages,
      (messages) => messages === 1,
      { withinMs: 40_000 },
    );
    await channel.purgeQueue(`${w.prefix}.dlq.work`);
    await channel.close();
  });
});

describe('wrong credentials or address', () => {
  it.each<[string, 'AMQP_URL' | 'REDIS_URL', Partial<URL>, string]>([
    ['password for RabbitMQ', 'AMQP_URL', { password: 'hunter2' }, 'BROKER_REFUSED'],
    ['virtual host', 'AMQP_URL', { pathname: '/nowhere' }, 'BROKER_REFUSED'],
    ['password for Redis', 'REDIS_URL', { password: 'hunter2' }, 'STORE_REFUSED'],
    ['missing password for Redis', 'REDIS_URL', { password: '' }, 'STORE_REFUSED'],
    ['database of Redis', 'REDIS_URL', { pathname: '/99' }, 'STORE_REFUSED'],
  ])('reports %s with its error code, without the secret', async (_, name, change, code) => {
    const url = Object.assign(new URL(String(w.settings[name])), change).href;
    const error = await w.connect('stranger', { [name]: url }).then(
      () => 'connected',
      (refused) => refused,
    );
    expect(error).toMatchObject({ code, message: expect.stringMatching(/RabbitMQ at|Redis at/) });
    expect(JSON.stringify([error, error.message])).not.toContain('hunter2');
  });
});
