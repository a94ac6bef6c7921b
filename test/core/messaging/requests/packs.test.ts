// Requests and responses that share a message behave as if each had its own.
import * as fc from 'fast-check';
import { instanceKey, instanceQueue, instanceTopology, requestKeyFor } from '../../../../src/base/bus/topology.js';
import { agent, capability } from '../../../../src/index.js';
import { caseCount } from '../../../support/seeds.js';
import { VirtualFleet } from '../../../support/virtual-fleet.js';

const nested = (depth: number): unknown => (depth === 0 ? 1 : [nested(depth - 1)]);
const RESULTS = {
  small: (n: number) => `"${n}",`,
  large: (n: number) => String(n).padEnd(40_000),
  tooLarge: () => ' '.repeat(2_000_000),
  tooDeep: () => nested(100),
  failing: () => Promise.reject(new Error('no')),
};
type Kind = keyof typeof RESULTS;

async function open() {
  const fleet = new VirtualFleet();
  let gate: Promise<unknown> | undefined;
  const offer = capability('work', { breaker: false }).handle(async (input) => {
    const [kind, n] = input as [Kind, number];
    // All running handlers end in the same tick.
    gate ??= fleet.sleep(50).then(() => {
      gate = undefined;
    });
    await gate;
    return RESULTS[kind](n);
  });
  const connection = await fleet.connect('ann');
  await fleet.until(agent('ann', offer, { requests: 100 }).start(connection));
  const callers = [await fleet.connect('first'), await fleet.connect('second')];
  const ask = (kind: Kind, n: number) =>
    callers[n % 2]!.request('ann', 'work', [kind, n], { timeoutMs: 5000 }).catch((error) => error.code);
  return { fleet, connection, callers, ask };
}

it('gives concurrent requests the outcomes of sequential ones, also while either side reconnects', () =>
  fc.assert(
    fc.property(
      fc.array(fc.constantFrom(...(Object.keys(RESULTS) as Kind[])), { minLength: 8, maxLength: 16 }),
      fc.constantFrom('none', 'agent', 'caller'),
      async (kinds, outage) => {
        const { fleet, connection, callers, ask } = await open();
        const sequential = [];
        for (const [n, kind] of kinds.entries()) sequential.push(await fleet.until(ask(kind, n)));
        const concurrent = Promise.all(kinds.map(ask));
        await fleet.pass(10);
        if (outage !== 'none') await fleet.until(fleet.outage(outage === 'agent' ? connection : callers[0]!, 500));
        expect(await fleet.until(concurrent)).toEqual(sequential);
      },
    ),
    { numRuns: caseCount(8) },
  ));

it.each([
  [{}, ['agent_response', 'agent_response']],
  [{ 'x-muster-packs': true }, ['agent_response_pack']],
])('answers a program that sends the headers %j with %j', async (headers, expected) => {
  const { fleet, callers } = await open();
  const ann = await callers[0]!.instance.ports.agents.find('ann');
  const { bus } = callers[0]!.instance.ports;
  const types: unknown[] = [];
  await bus.declare(instanceTopology('muster', 'program'));
  await bus.consume(instanceQueue('muster', 'program'), { prefetch: 0, noAck: true }, ({ message }) =>
    types.push(message.type),
  );
  for (const n of [1, 2]) {
    const request = {
      event_type: 'agent_request',
      event_id: `r${n}`,
      source_agent: 'program',
      target_agent: 'ann',
      action: 'work',
      parameters: ['small', n],
      priority: 'medium',
      timeout_seconds: 5,
      created_at: new Date(0).toISOString(),
    };
    bus.send({
      exchange: 'muster.request',
      routingKey: requestKeyFor(ann!.instance),
      replyTo: instanceKey('program'),
      headers,
      body: Buffer.from(JSON.stringify(request)),
    });
  }
  await fleet.pass(1000);
  expect(types).toEqual(expected);
});

describe('packs of requests', () => {
  const INPUTS = {
    small: () => '"]],',
    large: () => 'x'.repeat(40_000),
    tooLarge: () => ' '.repeat(2_000_000),
    tooDeep: () => nested(100),
  };
  const request = fc.record({
    kind: fc.constantFrom(...(Object.keys(INPUTS) as (keyof typeof INPUTS)[])),
    tenant: fc.constantFrom(undefined, 'acme', 'globex'),
    priority: fc.constantFrom('P0', 'P3'),
  });

  /** The caller has learned that the agent reads packs, and remembers it because one request stays in flight. */
  async function openBusy() {
    const fleet = new VirtualFleet();
    const offers = [
      capability('echo', { breaker: false }).handle((input, { tenant, priority }) => ({ input, tenant, priority })),
      capability('hold').handle(() => fleet.sleep(60_000)),
    ];
    const connection = await fleet.connect('ann');
    await fleet.until(agent('ann', offers, { requests: 100 }).start(connection));
    const caller = await fleet.connect('caller');
    const ask = ({ kind = 'small', tenant, priority }: Record<string, string | undefined> = {}) =>
      caller
        .onBehalfOf({ traceparent: '', tenant })
        .request('ann', 'echo', [INPUTS[kind as 'small']()] as never, { priority, timeoutMs: 5000 } as never)
        .catch((error) => error.code);
    const sequential = async (all: readonly Record<string, string | undefined>[]) => {
      const outcomes = [];
      for (const one of all) outcomes.push(await fleet.until(ask(one)));
      return outcomes;
    };
    const hold = async () => {
      void caller.request('ann', 'hold', {}).catch((error) => error.code);
      await fleet.until(Promise.all([ask(), ask(), ask()]));
      const send = jest.spyOn(caller.instance.ports.bus, 'send');
      return () => send.mock.calls.map(([{ type }]) => type);
    };
    return { fleet, connection, ask, sequential, hold };
  }

  it('give each request the outcome that it has alone', () =>
    fc.assert(
      fc.property(fc.array(request, { maxLength: 40 }), async (drawn) => {
        const { fleet, ask, sequential, hold } = await openBusy();
        const all = [{}, {}, ...drawn];
        const alone = await sequential(all);
        const sentTypes = await hold();
        expect(await fleet.until(Promise.all(all.map(ask)))).toEqual(alone);
        expect(sentTypes()).toContain('agent_request_pack');
      }),
      { numRuns: caseCount(10) },
    ));

  it('are not sent to a program that copies the headers of a request to its response', async () => {
    const { fleet, connection, ask, hold } = await openBusy();
    const { bus } = connection.instance.ports;
    const publish = bus.publish.bind(bus);
    // Turns the agent's packs into the single responses of such a program.
    jest.spyOn(bus, 'publish').mockImplementation(async (message) => {
      if (message.type !== 'agent_response_pack') return publish(message);
      for (const response of JSON.parse(String(message.body)))
        await publish({ ...message, type: 'agent_response', body: Buffer.from(JSON.stringify(response)) });
    });
    const sentTypes = await hold();
    await fleet.until(Promise.all([ask(), ask()]));
    expect(sentTypes().filter((type) => type!.startsWith('agent_request'))).toEqual(['agent_request', 'agent_request']);
  });

  it('fail each request without a timeout if the agent is gone', async () => {
    const { fleet, connection, ask, hold } = await openBusy();
    const sentTypes = await hold();
    const outage = fleet.outage(connection, 2000);
    await fleet.pass(100);
    expect(await fleet.until(Promise.all([ask(), ask(), ask()]))).toEqual(Array(3).fill('NO_AGENT_AVAILABLE'));
    expect(sentTypes()).toContain('agent_request_pack');
    await fleet.until(outage);
  });
});
