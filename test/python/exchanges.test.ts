// Each exchange that uses aliases or strict events, to its end, with a program that validates bodies with Pydantic.
import { eventually } from '../support/eventually.js';
import { type Caller, serving } from '../support/http.js';
import { type World, world } from '../support/world.js';
import { killPythons, runPython } from './support.js';

let fleet: World;
let http: Caller;
const exchange = (...args: string[]) => runPython(['exchanges.py', ...args], { api: http.api.url });

beforeAll(async () => {
  fleet = await world();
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
])('%s', async (_, name) => {
  await exchange(name);
});

it('sends strict requests to a bus-only agent, and reads an error that is a string', async () => {
  const { client, prefix } = fleet;
  const { bus } = client.instance.ports;
  const card = { agent_id: 'pika', agent_name: 'Pika', capabilities: ['peck'], kind: 'bus', strict_events: true };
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
    bus.send({ exchange: `${prefix}.reply`, routingKey: message.replyTo!, type: 'agent_response', body });
  });
  const registry = await client.instance.agents();
  await eventually(() => registry.get('pika'), Boolean);
  const { error } = await client.ask('pika', 'peck', {}, { timeoutMs: 9500 });
  expect(error).toEqual({ code: 'ERROR', message: 'no grain' });
  await exchange('validate_request', received);
});
