// Each exchange that uses aliases or strict events, to its end, with a program that validates bodies with Pydantic.
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { agent, capability } from 'muster';
import { eventually } from '../support/eventually.js';
import { type Caller, serving } from '../support/http.js';
import { type World, world } from '../support/world.js';
import { killPythons, ROOT, runPython } from './support.js';

let fleet: World;
let http: Caller;
const exchange = (...args: string[]) => runPython(['exchanges.py', ...args], { api: http.api.url });

beforeAll(async () => {
  fleet = await world();
  await fleet.manager();
  http = await serving(await fleet.connect('api'));
});
afterAll(async () => {
  await killPythons();
  await http.stop();
  await fleet.close();
});

it.each([
  ['posts requests to an agent, and returns its responses', 'pushed'],
  ['lets an agent claim requests, and respond in a coordination message', 'claimed'],
  ['declines and accepts a handoff by its thread', 'handoff'],
  ['delivers the topics of tasks and threads', 'topics'],
  ['takes findings and actions in coordination messages', 'session'],
  ['decides a vote of the type voting', 'vote'],
  ['returns a vote and its ballots as written', 'ballots'],
  ['returns threads, messages and coordination messages as written', 'threads'],
  ['returns a task as written, and reports it until it has completed', 'task'],
  ['reports a session from its start, through a hypothesis, to its outcome', 'hypothesis'],
])('%s', async (_, name) => {
  await exchange(name);
});

it('sends strict requests to a bus-only agent, and reads an error that is a string', async () => {
  const { client, prefix } = fleet;
  const { bus } = client.instance.ports;
  const card = {
    agent_id: 'pika',
    agent_name: 'Pika',
    capabilities: ['peck'],
    kind: 'bus',
    asks_to_start: true,
    strict_events: true,
  };
  const { instance } = (await http.ask('POST /register', { body: card })).body;
  const queue = `${prefix}.pika`;
  await bus.declare({
    exchanges: [],
    queues: [{ name: queue, kind: 'instance', arguments: { 'x-queue-type': 'classic' } }],
    bindings: [{ exchange: `${prefix}.request`, queue, routingKey: `request.${instance}` }],
  });
  let received = '';
  await bus.consume(queue, { prefetch: 0, noAck: true }, ({ message }) => {
    received = message.body.toString();
    const { event_id, source_agent, created_at } = JSON.parse(received);
    const response = {
      event_type: 'agent_response',
      event_id,
      request_id: event_id,
      source_agent: 'pika',
      target_agent: source_agent,
      status: 'error',
      result: null,
      error: 'no grain',
      duration_ms: 1,
      created_at,
    };
    const body = Buffer.from(JSON.stringify(response));
    bus.send({ exchange: `${prefix}.reply`, routingKey: message.replyTo!, body });
  });
  const registry = await client.instance.agents();
  await eventually(() => registry.get('pika'), Boolean);
  const { error } = await client.ask('pika', 'peck', {}, { timeoutMs: 9500 });
  expect(error).toEqual({ code: 'ERROR', message: 'no grain' });
  await exchange('validate_request', received);
});

it('votes on a proposed action over MCP, with Redis alone', async () => {
  const { REDIS_URL, MUSTER_PREFIX } = fleet.settings;
  const program = join(ROOT, 'bin/mcp-agent-swarm.cjs');
  await exchange('proposal', JSON.stringify({ REDIS_URL, MUSTER_PREFIX }), process.execPath, program);
});

it('gives a caller on AMQP the form of response that it selects, from SDK agents and HTTP agents', async () => {
  const { client, prefix } = fleet;
  const { bus } = client.instance.ports;
  const broken = Object.assign(new Error('no scale'), { code: 'ERROR' });
  const weigh = capability('weigh').handle((input) => (Object(input).kg ? input : Promise.reject(broken)));
  const sdk = await agent('sdk', weigh).start(await fleet.connect('sdk'));
  const card = { agent_id: 'web', agent_name: 'Web', capabilities: ['weigh'], request_delivery: 'claim' };
  await http.ask('POST /register', { body: card });
  const registry = await client.instance.agents();
  await eventually(() => registry.get('sdk') && registry.get('web'), Boolean);
  const queue = `${prefix}.caller`;
  await bus.declare({
    exchanges: [],
    queues: [{ name: queue, kind: 'instance', arguments: { 'x-queue-type': 'classic' } }],
    bindings: [{ exchange: `${prefix}.reply`, queue, routingKey: 'reply.caller' }],
  });
  const received: string[] = [];
  await bus.consume(queue, { prefetch: 0, noAck: true }, ({ message }) => void received.push(message.body.toString()));
  async function ask(target: string, kg: number, strict?: true | 'true'): Promise<string> {
    const request = {
      event_type: 'agent_request',
      event_id: randomUUID(),
      source_agent: 'caller',
      target_agent: target,
      action: 'weigh',
      parameters: { kg },
      callback_url: null,
      correlation_id: null,
      timeout_seconds: 30,
      // A time without an offset, as datetime.now() gives it in another time zone.
      created_at: '2026-01-02T03:04:05.678901',
    };
    bus.send({
      exchange: `${prefix}.request`,
      routingKey: `request.${registry.get(target)!.instance}`,
      replyTo: 'reply.caller',
      headers: strict && { 'muster-strict-events': strict },
      body: Buffer.from(JSON.stringify(request)),
    });
    if (target === 'web') {
      const { body } = await http.ask('POST /agents/web/requests/claim', { body: { wait_seconds: 20 } });
      const outcome = kg ? { status: 'success', result: { kg } } : { status: 'error', error: 'no scale' };
      await http.ask('POST /agents/web/requests/respond', {
        body: { reply_to: body.requests[0].reply_to, ...outcome },
      });
    }
    return (await eventually(() => received.shift(), Boolean))!;
  }
  await http.ask('POST /agents/web/requests/claim', { body: { wait_seconds: 0 } });
  for (const target of ['sdk', 'web']) {
    const strict = [await ask(target, 2, true), await ask(target, 0, 'true')];
    expect(strict.map((text) => JSON.parse(text))).toMatchObject([{ result: { kg: 2 } }, { error: 'no scale' }]);
    await exchange('validate_responses', ...strict);
    expect(JSON.parse(await ask(target, 0)).error).toMatchObject({ message: 'no scale' });
  }
  await sdk.stop();
});
