// Requests through RabbitMQ: their addresses, programs without the SDK, and agents that die.
import type { ConsumeMessage } from 'amqplib';
import { exchangeName, instanceQueue } from '../../../../src/base/bus/topology.js';
import type { AgentMatch } from '../../../../src/core/registry/contract.js';
import { capability } from '../../../../src/core/worker/capability.js';
import { Dependency } from '../../../support/dependency.js';
import { eventually } from '../../../support/eventually.js';
import { step, type World, world } from '../../../support/world.js';

jest.setTimeout(120_000);

let w: World;
beforeAll(async () => {
  w = await world();
});
afterAll(() => w.close());

/** A client's registry view is updated asynchronously, so wait until it contains the target. */
const known = (ids: readonly string[]) =>
  eventually(
    async () => (await w.client.agents()).map((match) => match.agent.agent_id),
    (seen) => ids.every((id) => seen.includes(id)),
  );

const stalled: ((error: Error) => void)[] = [];
afterAll(() => {
  for (const reject of stalled) reject(new Error('The tests have ended.'));
});

describe('a request', () => {
  it('reaches an agent by id, by capability, or any agent that offers the action', async () => {
    const greet = capability('greet').handle(
      (input, context) => `${(input as { word: string }).word} from ${context.agent}`,
    );
    await Promise.all([w.join('ann', greet), w.join('bob', greet)]);
    await known(['ann', 'bob']);
    expect(await w.client.request('bob', 'greet', { word: 'hi' })).toBe('hi from bob');
    expect(await w.client.request('greet', 'greet', { word: 'hi' })).toMatch(/^hi from (ann|bob)$/);
    expect(await w.client.request('any', 'greet', { word: 'hi' })).toMatch(/^hi from (ann|bob)$/);
    await expect(w.client.request('any', 'fly')).rejects.toMatchObject({ code: 'NO_AGENT_AVAILABLE' });
    await expect(w.client.request('nobody', 'greet')).rejects.toMatchObject({ code: 'NO_AGENT_AVAILABLE' });
    await expect(w.client.request('ann', 'fly')).rejects.toMatchObject({
      code: 'REQUEST_FAILED',
      details: { code: 'NOT_SUPPORTED', agent: 'ann' },
    });
  });

  it('interoperates with the routing key of programs without the SDK, through a forwarding consumer', async () => {
    await w.join(
      'callee',
      capability('call').handle((_, context) => context.agent),
    );
    await known(['callee']);
    const { agent } = (await w.client.agents()).find((match) => match.agent.agent_id === 'callee')!;
    const channel = await (await w.amqp()).createChannel();
    const exchange = exchangeName(w.prefix, 'request');
    const { queue } = await channel.assertQueue('', { exclusive: true });
    await channel.bindQueue(queue, exchange, 'request.bus:other');
    const handOn = (message: ConsumeMessage | null) =>
      message && channel.publish(exchange, `request.${agent.instance}`, message.content, message.properties);
    await channel.consume(queue, handOn, { noAck: true });
    const other = { agentId: 'other', instance: 'bus:other' };
    const answer = w.client.instance.requests.ask('other', 'call', {}, [other], { timeoutMs: 30_000 });
    expect(await answer).toMatchObject({ status: 'success', result: 'callee' });
  });

  it('falls back to the next agent if the first was killed undetected', async () => {
    const doomed = await w.spawnAgent('doomed', { can: ['fetch'] });
    await w.join(
      'standby',
      capability('fetch').handle((_, context) => context.agent),
    );
    await known(['doomed', 'standby']);
    const [{ agent }] = (await w.client.agents()).filter((match) => match.agent.agent_id === 'doomed') as [AgentMatch];
    await doomed.kill();
    // No manager runs to deregister the agent. The broker returns its messages once it detects the closed connection.
    await eventually(
      // Until then the queue is exclusive to the dead connection, and checking it is refused.
      () => w.client.instance.ports.bus.inspect(instanceQueue(w.prefix, agent.instance)).catch((error) => error),
      (queue) => queue === undefined,
    );
    const replies = await Promise.all(
      Array.from({ length: 10 }, () => w.client.request('fetch', 'fetch', {}, { timeoutMs: 30_000 })),
    );
    expect(new Set(replies)).toEqual(new Set(['standby']));
    await expect(w.client.request('doomed', 'fetch', {}, { timeoutMs: 30_000 })).rejects.toMatchObject({
      code: 'NO_AGENT_AVAILABLE',
    });
  });

  describe('in flight', () => {
    let outside: Dependency;
    beforeEach(async () => {
      outside = await Dependency.open();
    });
    afterEach(() => outside.close());

    /** Resolves once the agent is handling the request and waiting for an external response. */
    async function pondering(agent: string, timeoutMs: number) {
      await known([agent]);
      const held = outside.hold();
      const asked = w.client.request(agent, 'ponder', step({ asks: { port: outside.port } }), { timeoutMs });
      const ended = asked.then(String, (error) => error);
      await held;
      return { ended };
    }

    it('fails as soon as its agent is declared dead, long before its timeout', async () => {
      const manager = await w.manager();
      const doomed = await w.spawnAgent('fragile', { can: ['ponder'] });
      const { ended } = await pondering('fragile', 600_000);
      await doomed.kill();
      expect(await ended).toMatchObject({ code: 'REQUEST_FAILED', details: { code: 'AGENT_LOST' } });
      await manager.stop();
    });

    it("fails at the caller's timeout when its agent dies", async () => {
      const doomed = await w.spawnAgent('mortal', { can: ['ponder'] });
      const { ended } = await pondering('mortal', 5000);
      await doomed.kill();
      expect(await ended).toMatchObject({ code: 'REQUEST_TIMEOUT' });
    });
  });
});

describe('fan-out', () => {
  it('ignores a broadcast of another installation, even if the broker delivers it', async () => {
    const heard: unknown[] = [];
    await w.join(
      'ear',
      capability('rumour').handle((said) => void heard.push(said)),
    );
    const channel = await (await w.amqp()).createChannel();
    const other = `${w.prefix}-other.broadcast`;
    await channel.assertExchange(other, 'fanout', { autoDelete: true });
    await channel.bindExchange(`${w.prefix}.request`, other, '');
    const ask = (about: string) => ({
      event_type: 'agent_request',
      event_id: about,
      source_agent: 'x',
      target_agent: '*',
      action: 'rumour',
      parameters: about,
      created_at: new Date().toISOString(),
    });
    // Uses the empty routing key, as a program without the SDK does.
    for (const [exchange, about] of [
      [other, 'theirs'],
      [`${w.prefix}.broadcast`, 'ours'],
    ] as const)
      channel.publish(exchange, '', Buffer.from(JSON.stringify(ask(about))), { type: 'agent_request' });
    await eventually(
      () => heard,
      (all) => all.length > 0,
    );
    await channel.deleteExchange(other);
    await channel.close();
    expect(heard).toEqual(['ours']);
  });

  it('broadcast reaches all agents that offer the action, except excluded agents', async () => {
    const heard: string[] = [];
    const note = capability('note').handle((_, context) => void heard.push(context.agent));
    await Promise.all(['n1', 'n2', 'n3'].map((id) => w.join(id, note)));
    await w.client.broadcast('note', { about: 'lunch' }, { exclude: ['n2'] });
    await w.until('request.served', { agent: 'n1', action: 'note' });
    await w.until('request.served', { agent: 'n3', action: 'note' });
    expect([...heard].sort()).toEqual(['n1', 'n3']);
  });

  it('accepts a third-party request with any form of priority, or without priority and timeout', async () => {
    const heard: string[] = [];
    const tell = capability('tell').handle((input, context) => {
      heard.push(`${(input as { nr: number }).nr}: ${context.priority}`);
    });
    await w.join('teller', tell);
    const channel = await (await w.amqp()).createChannel();
    const forms = ['high', 'P0', 'P3', 10, 7, 5, 1, undefined];
    forms.forEach((priority, nr) => {
      const event = { event_type: 'agent_request', event_id: `foreign-${nr}`, source_agent: 'pika', target_agent: '*' };
      const body = { ...event, action: 'tell', parameters: { nr }, priority, created_at: new Date().toISOString() };
      channel.publish(`${w.prefix}.broadcast`, '', Buffer.from(JSON.stringify(body)), { type: 'agent_request' });
    });
    await eventually(
      async () => heard.length,
      (count) => count === forms.length,
    );
    expect([...heard].sort()).toEqual(['0: P1', '1: P0', '2: P3', '3: P0', '4: P1', '5: P2', '6: P3', '7: P2']);
  });
});
