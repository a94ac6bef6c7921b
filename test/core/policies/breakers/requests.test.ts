// Circuit breakers for requests. The caller counts outcomes, so bus-only agents, SDK agents and unresponsive agents are
// treated alike.

import { exchangeName } from '../../../../src/base/bus/topology.js';
import { capability } from '../../../../src/core/worker/capability.js';
import { VirtualWorld } from '../../virtual-world.js';

const VOLUME = 6;
const SETTINGS = {
  MUSTER_BREAKER_VOLUME: VOLUME,
  MUSTER_BREAKER_WINDOW_MS: 20_000,
  MUSTER_BREAKER_OPEN_MS: 500,
  MUSTER_BREAKER_MAX_OPEN_MS: 1000,
};
const FLEET = 'capability:mill';

let w: VirtualWorld;
beforeEach(async () => {
  w = await VirtualWorld.open({ settings: SETTINGS });
  await w.manager();
});
afterEach(() => w.close());

const known = (...ids: string[]) =>
  w.eventually(
    async () => (await w.client.agents()).map(({ agent }) => agent.agent_id),
    (seen) => ids.every((id) => seen.includes(id)),
  );
const asked = (target: string, n: number, timeoutMs = 30_000) =>
  w.client.request(target, 'mill', { n }, { timeoutMs }).catch((error: { code: string }) => error.code);
/** Sends distinct requests one after another. */
async function many(target: string, count: number, timeoutMs?: number): Promise<unknown[]> {
  const answers: unknown[] = [];
  for (let n = 0; n < count; n++) answers.push(await asked(target, n, timeoutMs));
  return answers;
}

describe('a bus-only agent', () => {
  let mood: 'error' | 'silent' | 'well' = 'error';
  let heard = 0;
  beforeEach(async () => {
    mood = 'error';
    heard = 0;
    const { bus } = (await w.connect()).instance.ports;
    const queue = 'pika';
    await bus.declare({
      exchanges: [],
      queues: [{ name: queue, kind: 'instance' }],
      bindings: [{ exchange: exchangeName(w.prefix, 'request'), queue, routingKey: 'request.bus:pika' }],
    });
    await bus.consume(queue, { prefetch: 10 }, (delivery) => {
      const { message } = delivery;
      delivery.ack();
      heard += 1;
      if (mood === 'silent') return;
      const request = JSON.parse(message.body.toString()) as { event_id: string; source_agent: string };
      const said =
        mood === 'well'
          ? { status: 'success', result: 'flour' }
          : { status: 'error', error: { code: 'WET', message: 'No.' } };
      const response = {
        event_type: 'agent_response',
        event_id: `re-${heard}`,
        request_id: request.event_id,
        ...said,
        source_agent: 'pika',
        target_agent: request.source_agent,
        duration_ms: 1,
        created_at: new Date().toISOString(),
      };
      const body = Buffer.from(JSON.stringify(response));
      void bus.publish({
        exchange: exchangeName(w.prefix, 'reply'),
        routingKey: message.replyTo!,
        type: 'agent_response',
        body,
      });
    });
    const card = {
      agent_id: 'pika',
      agent_name: 'pika',
      capabilities: [{ name: 'mill' }],
      capacity: 10,
      asks_to_start: true,
    };
    const report = { type: 'agent.register', agent: card };
    await w.publish('result', '', report);
    await known('pika');
  });

  it('that responds with errors receives no requests until a probe succeeds', async () => {
    expect(await many('mill', VOLUME)).toEqual(Array(VOLUME).fill('REQUEST_FAILED'));
    await w.until('breaker.opened', { breaker: FLEET });
    let n = 100;
    const before = heard;
    // By id or by capability.
    expect([await asked('pika', n++), await asked('mill', n++), heard]).toEqual([
      'CIRCUIT_OPEN',
      'CIRCUIT_OPEN',
      before,
    ]);
    mood = 'well';
    expect(
      await w.eventually(
        () => asked('pika', n),
        (answer) => answer === 'flour',
      ),
    ).toBe('flour');
    await w.until('breaker.closed', { breaker: FLEET });
    expect(heard).toBe(before + 1);
    expect(await many('mill', 3)).toEqual(['flour', 'flour', 'flour']);
  });

  it('that does not respond counts as failing', async () => {
    mood = 'silent';
    expect(await many('pika', VOLUME, 50)).toEqual(Array(VOLUME).fill('REQUEST_TIMEOUT'));
    expect(await w.until('breaker.opened', { breaker: FLEET })).toMatchObject({
      error: expect.stringContaining('REQUEST_TIMEOUT'),
    });
  });

  it('is skipped in favor of another agent, and tried first once it may be probed', async () => {
    await w.join(
      'ann',
      capability('mill').handle(() => 'fine'),
      { requests: 10 },
    );
    await known('pika', 'ann');
    await many('pika', VOLUME);
    await w.until('breaker.opened', { breaker: 'mill@pika' });
    await w.eventually(
      async () => (await w.client.agents()).find(({ agent }) => agent.agent_id === 'pika')?.agent.open_breakers,
      (open) => open !== undefined,
    );
    mood = 'well';
    const answers: unknown[] = [];
    await w.eventually(
      async () => answers.push(await asked('mill', answers.length)),
      () => answers.includes('flour'),
    );
    expect(answers.filter((answer) => answer !== 'fine' && answer !== 'flour')).toEqual([]);
    await w.until('breaker.closed', { breaker: 'mill@pika' });
    expect(w.seen('breaker.opened', { breaker: FLEET })).toEqual([]);
  });
});

it('counts SDK agents too, counts a repeated request once, and never counts invalid or ignored requests', async () => {
  const picky = capability('mill', { breaker: { ignore: ['NOT_ON_FRIDAYS'] } });
  let code = 'WET';
  const fails = picky.handle(() => {
    throw Object.assign(new Error('No.'), { code });
  });
  await w.join('ann', fails);
  await known('ann');
  for (let n = 0; n < VOLUME * 2; n++) await asked('ann', 1);
  code = 'INVALID_INPUT';
  await many('ann', VOLUME * 2);
  code = 'NOT_ON_FRIDAYS';
  await many('ann', VOLUME * 2);
  expect(w.seen('breaker.opened')).toEqual([]);
  code = 'WET';
  // One of these requests may already have been counted.
  await many('ann', VOLUME + 1);
  await w.until('breaker.opened', { breaker: FLEET });
});
