// Data reaches somebody outside the fleet only where the code sends it.
import { generateText, streamText } from 'ai';
import { connect } from '../../src/app/client/connect.js';
import { extrasIn } from '../../src/base/telemetry/trace-extras.js';
import type { Principal } from '../../src/core/access/contract.js';
import { guestProjection, projectEntries } from '../../src/core/data/output/projections.js';
import { agent, capability, workflow } from '../../src/index.js';
import { durable } from '../../src/integrations/ai/index.js';
import { ROUTES } from '../../src/interfaces/api/routes.js';
import { scriptedModel } from '../../src/interfaces/testing/index.js';
import { eventually } from '../support/eventually.js';
import { serving } from '../support/http.js';

let client: Awaited<ReturnType<typeof connect>>;
beforeEach(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_API_RATE: 0 } });
});
afterEach(() => client.close());

describe("a model's stream", () => {
  const CARD = '4000123456789010';
  const mask = () =>
    new TransformStream({
      transform: (part, out) => out.enqueue(part.type === 'text-delta' ? { ...part, text: '****' } : part),
    });

  it.each([
    ['nothing', undefined, []],
    ['ai.stream()', 'stream', ['****']],
    ['emit: true', 'emit', [CARD]],
  ])('with %s', async (_, how, shown) => {
    const answer = capability('answer').handle((_, context) => {
      const ai = durable(context);
      const model = ai.model(
        scriptedModel(() => CARD),
        { emit: how === 'emit' },
      );
      const call = () => streamText({ model, prompt: 'Which card?', experimental_transform: mask });
      return how === 'stream' ? ai.stream(call) : call().text;
    });
    await agent('ann', answer).start(client);
    const { id } = await client.submit('answer', {});
    expect(await client.result(id)).toBe('****');
    const entries = projectEntries(guestProjection(), await Array.fromAsync(client.stream(id)));
    expect(entries.flatMap((entry) => (entry.type === 'chunk' ? entry.data : []))).toEqual(shown);
  });
});

describe.each(['entries', 'ai-sdk'] as const)('a browser that reads the format %s', (format) => {
  it('gets no secret in a chunk or the result of a tool, but the answer and its own parts exactly', async () => {
    const call = { toolCallId: 'c', toolName: 'login' };
    const work = capability('work').handle(async (_, { emit }) => {
      await emit('connecting to postgres://shop:hunter2@db');
      await emit({ password: 'hunter2' });
      await emit({ type: 'tool-input-available', ...call, input: {} });
      await emit({ type: 'tool-output-available', ...call, output: { api_key: 'hunter2', user: 'ann' } });
      await emit({ type: 'text-start', id: 't' });
      await emit({ type: 'text-delta', id: 't', delta: 'Write api_key = os.environ' });
      await emit({ type: 'data-download', data: 'https://files.example/a?signature=abc' });
    });
    await agent('ann', work).start(client);
    const { id } = await client.submit('work', {});
    const sent = await (await client.streamResponse(id, { format })).text();
    expect(sent).not.toContain('hunter2');
    for (const exact of ['"user":"ann"', 'api_key = os.environ', 'signature=abc']) expect(sent).toContain(exact);
    expect(JSON.stringify(await Array.fromAsync(client.stream(id)))).toContain('shop:hunter2@db');
  });
});

it('drops the members of the baggage that hold a secret', () => {
  const baggage = 'user=ann,api_key=abc,db=postgres%3A%2F%2Fshop%3Ahunter2%40db,sentry-public_key=49d0f738';
  expect(extrasIn({ baggage })).toEqual({ baggage: 'user=ann,sentry-public_key=49d0f738' });
});

it("no route shows a tenant's key an error, a log line or the result of a step", async () => {
  const MARKER = 'address-of-another-customer';
  const fail = (code = 'DB_ERROR', message = `duplicate key ${MARKER}`) => {
    throw Object.assign(new Error(message, { cause: new Error(MARKER) }), { code });
  };
  const twice = { retry: { max_attempts: 2, base_ms: 1 } };
  const offers = [
    capability('broken', twice).handle((_, { log }) => {
      log.error(MARKER);
      fail();
    }),
    capability('declined', twice).handle(() => fail('PUBLIC_DECLINED', 'The card was declined.')),
    capability('slow', { retry: { base_ms: 60_000, cap_ms: 60_000 } }).handle(() => fail()),
    capability('echo').handle(async (input, context) => {
      await context.once('read', () => MARKER);
      await generateText({ model: durable(context).model(scriptedModel(() => MARKER)), prompt: 'Hi' });
      return input;
    }),
    workflow('order', async (_, flow) => {
      await flow.step('tool', () =>
        flow.context.emit({ type: 'tool-output-error', toolCallId: 'a', errorText: MARKER }),
      );
      await generateText({ model: durable(flow).model(scriptedModel(() => MARKER)), prompt: 'Hi' });
      await flow.step('read', () => MARKER);
      await flow.step('try', () => fail(), twice).catch(() => undefined);
      await flow.task('child', 'broken', {});
    }),
  ];
  await agent('ann', offers, { concurrency: 5 }).start(client);
  const own = { tenant: 'acme', labels: { customer: 'acme' } };
  const data = { error: { code: 'MINE', message: 'part of a result' } };
  const [order, declined, slow, echo] = await Promise.all(
    ['order', 'declined', 'slow', 'echo'].map(async (name) => (await client.submit(name, data, own)).id),
  );
  const tasks = [{ capability: 'broken' }, { capability: 'echo', after: ['broken'] }];
  const run = await client.run({ labels: own.labels, tasks: tasks.map((task) => ({ ...task, tenant: 'acme' })) });
  await Promise.all([client.outcome(order!), client.outcome(declined!), client.runOutcome(run.id)]);
  const letters = await eventually(
    async () => (await client.deadLetters.list()).items,
    ({ length }) => length === 4,
  );
  const ids = (await client.tasks({})).map(({ id }) => id);
  expect(ids).toContain(slow);

  let principal: Principal = { id: 'k', kind: 'key', roles: ['admin'] };
  const api = await serving(client, { authenticator: { authenticate: async () => principal } as never });
  const values: Record<string, string[]> = {
    task_id: [...ids, run.id],
    workflow_id: [order!],
    run_id: [run.id, order!],
    letter_id: letters.map(({ id }) => id),
    root: [order!],
    number: ['1', '2', '3', '4', '5', '6', '7'],
    tenant: ['acme'],
  };
  const filled = (path: string): string[] => {
    const [, name] = /\{(\w+)\}/.exec(path) ?? [];
    return name === undefined ? [path] : (values[name] ?? []).flatMap((one) => filled(path.replace(`{${name}}`, one)));
  };
  const readable = ROUTES.filter(
    ({ method, scope, tag }) => method === 'GET' && scope !== undefined && tag !== 'events',
  );
  const requests = [
    ...readable.flatMap(({ path }) => filled(path)).filter((path) => !(path.includes(slow!) && /stream$/.test(path))),
    ...[...ids.map((id) => `id=${id}`), 'label=customer%3Dacme'].map((query) => `/api/v1/history?${query}`),
    ...['tasks', 'executions', 'dead-letters'].map((list) => `/api/v1/${list}?text=${MARKER.slice(0, 12)}`),
  ].map((path) => `GET ${path}`);
  const showing = async () => {
    const found: string[] = [];
    for (const what of [...requests, 'POST /api/v1/dead-letters/plan']) {
      const { text, body } = await api.ask(what, what.startsWith('POST') ? { body: { select: { all: true } } } : {});
      if (text.includes(MARKER) || (what.includes('?text=') && body.items?.length > 0))
        found.push(`${what}: ${text.slice(Math.max(0, text.indexOf(MARKER) - 90), text.indexOf(MARKER))}`);
    }
    return found;
  };
  try {
    expect((await showing()).length).toBeGreaterThan(40);
    principal = { ...principal, scope: { tenants: ['acme'], capabilities: undefined, may_leave: true } };
    expect(await showing()).toEqual([]);
    const resultOf = async (id?: string) => (await api.ask(`GET /api/v1/tasks/${id}/result`)).body;
    expect((await resultOf(order)).error).toEqual({ code: expect.any(String), message: 'The task failed.' });
    expect((await resultOf(declined)).error).toEqual({ code: 'PUBLIC_DECLINED', message: 'The card was declined.' });
    expect((await resultOf(echo)).output).toEqual(data);
  } finally {
    await api.stop();
  }
}, 60_000);
