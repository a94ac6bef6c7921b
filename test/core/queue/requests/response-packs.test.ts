// Responses that share a message reach their requests as if each had its own.
import fc from 'fast-check';
import { instanceKey, instanceQueue, instanceTopology, requestKeys } from '../../../../src/base/bus/topology.js';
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
    fc.asyncProperty(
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
      routingKey: requestKeys(ann!.instance)[0]!,
      replyTo: instanceKey('program'),
      headers,
      body: Buffer.from(JSON.stringify(request)),
    });
  }
  await fleet.pass(1000);
  expect(types).toEqual(expected);
});
