// AgentStore contract tests for membership and leases, in memory and on Redis.
import type { AgentCard } from '../../../src/core/registry/contract.js';
import { agentRecord } from '../../../src/core/registry/contract.js';
import { type AgentStore, KEEP_LEFT_MS } from '../../../src/core/registry/store.js';
import { type AgentStoreWorld, aCapability, aCard, eachWorld, LEASE } from './store-world.js';

export function testAgentStore(make: () => Promise<AgentStoreWorld>): void {
  const { world: current, join, recordOf } = eachWorld(make);
  let world: AgentStoreWorld;
  let store: AgentStore;
  beforeEach(() => {
    world = current();
    store = world.store;
  });

  it('keeps the last guard of each stopped agent for a while', async () => {
    const stop = async (agent: string, untrusted?: 'ask' | 'refuse') => {
      await join(agent, { capabilities: [{ ...aCapability('deploy'), untrusted }] });
      await store.leave(agent, `${agent}-aaaaaa`, 'stopped');
    };
    await stop('ann', 'refuse');
    await stop('ann', 'ask');
    await stop('bob', 'refuse');
    await stop('bob');
    world.pass(KEEP_LEFT_MS - 1);
    expect(await store.leftGuards('deploy')).toEqual([{ agent: 'ann', guard: 'ask' }]);
    expect(await store.leftGuards('build')).toEqual([]);
    world.pass(1);
    expect(await store.leftGuards('deploy')).toEqual([]);
  });

  describe('unused queues', () => {
    const unneeded = () => store.unneededQueues(10_000, 5000, 10);

    it('are assigned to one manager some time after the last agent leaves', async () => {
      await store.needQueues(['code-review']);
      await join('ann');
      world.pass(9000);
      await store.leave('ann', 'ann-aaaaaa', 'stopped');
      world.pass(9000);
      expect(await unneeded()).toEqual([]);
      world.pass(1000);
      expect(await unneeded()).toEqual([
        { capability: 'code-review', ended: 0 },
        { capability: 'inbox:ann', ended: 0 },
      ]);
      expect(await (await world.another()).unneededQueues(10_000, 5000, 10)).toEqual([]);
    });

    it('are kept for an hour for a lost bus-only agent, which may resume consuming without rejoining', async () => {
      await store.join(aCard('zoe'), 'bus:zoe', 'bus', LEASE);
      world.pass(LEASE);
      await store.leave('zoe', 'bus:zoe', 'lease_expired');
      // Other agents join and leave in the meantime.
      await join('ann');
      await store.leave('ann', 'ann-aaaaaa', 'stopped');
      await store.needQueues(['code-review']);
      world.pass(3_600_000);
      expect(await unneeded()).toEqual([{ capability: 'inbox:ann', ended: 0 }]);
      await store.finishQueueCleanup('inbox:ann', 'gone');
      world.pass(10_000);
      expect(await unneeded()).toHaveLength(2);
    });

    it('cannot be declared while a manager holds them for removal', async () => {
      await store.needQueues(['deploy']);
      world.pass(10_000);
      expect(await unneeded()).toHaveLength(1);
      expect(await store.needQueues(['deploy', 'build'])).toEqual([{ capability: 'deploy', why: 'removing' }]);
      expect(await store.finishQueueCleanup('deploy', 'gone')).toBe(false);
      expect(await store.needQueues(['deploy'])).toEqual([]);
      world.pass(10_000);
      expect(await unneeded()).toHaveLength(2);
      // That manager died.
      world.pass(5000);
      expect(await store.needQueues(['deploy'])).toEqual([]);
    });

    it('exclude capabilities that an agent offers, whoever marked them', async () => {
      await store.needQueues(['code-review']);
      world.pass(10_000);
      expect(await unneeded()).toHaveLength(1);
      await join('ann');
      expect(await store.finishQueueCleanup('code-review', { laterMs: 0, swept: false })).toBe(true);
      world.pass(10_000);
      expect(await unneeded()).toEqual([]);
    });

    it('are announced to the listeners of the registry', async () => {
      let hear = (_change: unknown): void => undefined;
      const heard = new Promise((resolve) => {
        hear = resolve;
      });
      const off = await store.onChange((change) => change.kind === 'queues' && hear(change));
      await store.announceQueues(['one'], 0);
      expect(await heard).toEqual({ kind: 'queues', capabilities: ['one'], priority: 0 });
      off();
    });

    it('are capped when a limit is given', async () => {
      expect(await store.needQueues(['one', 'two'], 2)).toEqual([]);
      expect([await store.hasQueues('two'), await store.hasQueues('three')]).toEqual([true, false]);
      expect(await store.needQueues(['two', 'three'], 2)).toEqual([{ capability: 'three', why: 'too_many' }]);
      expect(await store.needQueues(['three'])).toEqual([]);
    });
  });

  describe('joining and leaving', () => {
    it('returns the whole record, and all() returns the same', async () => {
      const record = await join('ann', {
        tags: ['fast'],
        metadata: { team: 'core', numbers: [], nothing: {} },
        base_url: 'http://ann.local:1',
      });
      expect(agentRecord.parse(record)).toEqual(record);
      expect(record).toMatchObject({
        agent_id: 'ann',
        agent_name: 'Agent ann',
        instance: 'ann-aaaaaa',
        kind: 'full',
        status: 'active',
        health_status: 'unknown',
        draining: false,
        in_flight: 0,
        tags: ['fast'],
        metadata: { team: 'core', numbers: [], nothing: {} },
      });
      expect(record.created_at).toBe(record.last_heartbeat);
      expect(await store.all()).toEqual([record]);
    });

    it('updates, finds and removes an agent whose card has a lone surrogate', async () => {
      const metadata = { path: 'C:\\ud83d', smile: '😀' };
      await join('ann', { metadata, agent_name: 'cut in half: \ud83d' });
      await join('ann', { metadata, agent_name: 'cut in half: \ud83d', tags: ['slow'] });
      expect(await store.find('ann')).toMatchObject({ metadata, tags: ['slow'] });
      expect(await store.leave('ann', 'ann-aaaaaa', 'stopped')).toBe(true);
    });

    it('returns the current record of one agent', async () => {
      await join('ann', { metadata: { empty: {}, none: [] } });
      await join('bob');
      await store.setDraining('ann', true);
      world.pass(1000);
      await store.beat('ann-aaaaaa', LEASE);
      expect(await store.find('ann')).toEqual(await recordOf('ann'));
      expect(await store.find('ann')).toMatchObject({ draining: true, metadata: { empty: {}, none: [] } });
      expect(await store.find('eve')).toBeUndefined();
    });

    it('turns the short form of parameters into a JSON Schema', async () => {
      const capability = { ...aCapability('deploy'), parameters: { repo_url: 'str', pr_number: 'int?' } };
      const record = await join('ann', { capabilities: [capability] });
      expect(record.capabilities[0]!.parameters).toEqual({
        type: 'object',
        properties: { repo_url: { type: 'string' }, pr_number: { type: 'integer' } },
        required: ['repo_url'],
      });
    });

    it('rejects a card with invalid parameters, naming the field', async () => {
      const capability = { ...aCapability('deploy'), parameters: { repo_url: 'strr', dry_run: 'bool' } };
      await expect(join('ann', { capabilities: [capability] })).rejects.toMatchObject({
        code: 'INVALID_INPUT',
        message: expect.stringContaining('capabilities[0].parameters.repo_url'),
      });
      expect(await store.all()).toEqual([]);
    });

    it.each(['manager', 'client'])('rejects the agent id %s, whose instance ids would be ambiguous', async (id) => {
      await expect(join(id)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
    });

    it('does not let a card set fields that the registry owns', async () => {
      await join('ann', {
        status: 'busy',
        in_flight: 7,
        instance: 'eve-000000',
        created_at: 'never',
      } as Partial<AgentCard>);
      expect(await recordOf('ann')).toMatchObject({ status: 'active', in_flight: 0, instance: 'ann-aaaaaa' });
    });

    it('updates the record of the same instance and keeps its creation time', async () => {
      const first = await join('ann');
      world.pass(1000);
      const second = await join('ann', { capacity: 5, capabilities: [aCapability('deploy')] });
      expect(second).toMatchObject({ capacity: 5, created_at: first.created_at });
      expect(Date.parse(second.updated_at)).toBe(Date.parse(first.updated_at) + 1000);
      expect(second.capabilities).toEqual([aCapability('deploy')]);
    });

    it('deletes the record of an agent that stopped', async () => {
      await join('ann');
      expect(await store.leave('ann', 'ann-aaaaaa', 'stopped')).toBe(true);
      expect(await store.all()).toEqual([]);
      expect(await store.leave('ann', 'ann-aaaaaa', 'stopped')).toBe(false);
      expect(await store.beat('ann-aaaaaa', LEASE)).toBe('lost');
      expect(await store.silent()).toEqual([]);
    });

    it('keeps the record of an agent that died, as offline, once', async () => {
      await join('ann');
      world.pass(LEASE);
      await store.silent();
      expect(await store.leave('ann', 'ann-aaaaaa', 'lease_expired')).toBe(true);
      expect(await store.leave('ann', 'ann-aaaaaa', 'lease_expired')).toBe(false);
      await store.forget('ann-aaaaaa');
      expect(await recordOf('ann')).toMatchObject({ status: 'offline' });
      expect(await store.leave('ann', 'ann-aaaaaa', 'stopped')).toBe(true);
      expect(await store.all()).toEqual([]);
    });

    it('marks an instance that stopped while holding tasks for rescue', async () => {
      await join('ann');
      await world.hold('ann-aaaaaa', ['t1']);
      await store.leave('ann', 'ann-aaaaaa', 'stopped');
      expect(await store.silent()).toEqual([{ instance: 'ann-aaaaaa', cause: 'lease_expired' }]);
    });

    it('ignores a deregistration from an older process', async () => {
      await join('ann');
      await join('ann', {}, 'ann-bbbbbb');
      expect(await store.leave('ann', 'ann-aaaaaa', 'stopped')).toBe(false);
      expect(await recordOf('ann')).toMatchObject({ instance: 'ann-bbbbbb', status: 'active' });
    });
  });

  describe('leases', () => {
    it('renews a live instance and records its heartbeat', async () => {
      const { last_heartbeat } = await join('ann');
      for (let i = 0; i < 4; i++) {
        world.pass(5000);
        expect(await store.beat('ann-aaaaaa', LEASE)).toBe('renewed');
      }
      const record = await recordOf('ann');
      expect(record).toMatchObject({ status: 'active' });
      expect(Date.parse(record!.last_heartbeat)).toBe(Date.parse(last_heartbeat) + 20_000);
    });

    it('shows an agent as offline as soon as its lease expires', async () => {
      await join('ann');
      world.pass(LEASE - 1);
      expect(await recordOf('ann')).toMatchObject({ status: 'active' });
      world.pass(1);
      expect(await recordOf('ann')).toMatchObject({ status: 'offline' });
    });

    it('renews an expired lease if no manager has seen it expire', async () => {
      await join('ann');
      world.pass(LEASE + 60_000);
      expect(await store.beat('ann-aaaaaa', LEASE)).toBe('renewed');
      expect(await store.silent()).toEqual([]);
    });

    it('loses the lease permanently once its expiry has been reported', async () => {
      await join('ann');
      world.pass(LEASE);
      const silent = [{ instance: 'ann-aaaaaa', agent: 'ann', cause: 'lease_expired' }];
      expect(await store.silent()).toEqual(silent);
      expect(await store.beat('ann-aaaaaa', LEASE)).toBe('lost');
      // The first manager may die, so the expiry is reported to every caller until the instance is removed.
      expect(await (await world.another()).silent()).toEqual(silent);
      await store.forget('ann-aaaaaa');
      expect(await store.silent()).toEqual([]);
      expect(await store.beat('ann-aaaaaa', LEASE)).toBe('lost');
    });

    it('does not remove an instance that rejoined during its rescue', async () => {
      await store.join(aCard('bot'), 'bus:bot', 'bus', 90_000);
      world.pass(90_000);
      expect(await store.silent()).toHaveLength(1);
      await store.join(aCard('bot'), 'bus:bot', 'bus', 90_000);
      await store.forget('bus:bot');
      expect(await store.beat('bus:bot', 90_000)).toBe('renewed');
      expect(await recordOf('bot')).toMatchObject({ status: 'active', kind: 'bus' });
    });

    it('does not remove an instance that was granted a task after its rescue', async () => {
      await join('ann');
      world.pass(LEASE);
      const silent = await store.silent();
      await world.hold('ann-aaaaaa', ['t1']);
      await store.forget('ann-aaaaaa');
      expect(await store.silent()).toEqual(silent);
      await world.hold('ann-aaaaaa', []);
      await store.forget('ann-aaaaaa');
      expect(await store.silent()).toEqual([]);
    });

    it('lets a newer instance replace the older, whose tasks are rescued', async () => {
      const first = await join('ann');
      world.pass(10);
      const second = await join('ann', {}, 'ann-bbbbbb');
      expect(second.created_at).toBe(first.created_at);
      expect(await store.all()).toEqual([second]);
      expect(await store.beat('ann-aaaaaa', LEASE)).toBe('lost');
      expect(await store.beat('ann-bbbbbb', LEASE)).toBe('renewed');
      expect(await store.silent()).toEqual([{ instance: 'ann-aaaaaa', agent: 'ann', cause: 'agent_gone' }]);
      expect(await store.leave('ann', 'ann-aaaaaa', 'lease_expired')).toBe(false);
      await store.forget('ann-aaaaaa');
      expect(await store.silent()).toEqual([]);
      expect(await recordOf('ann')).toMatchObject({ instance: 'ann-bbbbbb', status: 'active' });
    });

    it('gives managers and clients a lease on their first heartbeat, and identifies managers', async () => {
      expect(await store.beat('manager-x1y2z3', LEASE)).toBe('renewed');
      expect(await store.beat('client-a1b2c3', LEASE)).toBe('renewed');
      await join('manager-of-agents');
      expect(await store.beat('nobody-123456', LEASE)).toBe('lost');
      expect(await store.managers()).toEqual(['manager-x1y2z3']);
      world.pass(LEASE);
      expect(await store.managers()).toEqual([]);
      expect((await store.silent()).map(({ instance }) => instance).sort()).toEqual([
        'client-a1b2c3',
        'manager-of-agents-aaaaaa',
        'manager-x1y2z3',
      ]);
      expect(await store.beat('manager-x1y2z3', LEASE)).toBe('renewed');
      expect(await store.managers()).toEqual(['manager-x1y2z3']);
    });
  });

  describe('dead processes', () => {
    it('reports a disconnected process after two checks 700 ms apart', async () => {
      await join('ann');
      await world.connect('ann-aaaaaa');
      expect(await store.silent()).toEqual([]);
      await world.cut('ann-aaaaaa');
      expect(await store.silent()).toEqual([]);
      world.pass(699);
      expect(await store.silent()).toEqual([]);
      world.pass(1);
      expect(await store.silent()).toEqual([{ instance: 'ann-aaaaaa', agent: 'ann', cause: 'agent_gone' }]);
      expect(await store.beat('ann-aaaaaa', LEASE)).toBe('lost');
    });

    it('spares a process that reconnected', async () => {
      await join('ann');
      await world.connect('ann-aaaaaa');
      await store.silent();
      await world.cut('ann-aaaaaa');
      await store.silent();
      world.pass(400);
      await world.connect('ann-aaaaaa');
      await store.silent();
      await world.cut('ann-aaaaaa');
      world.pass(400);
      expect(await store.silent()).toEqual([]);
    });

    it('spares a process that still renews its lease', async () => {
      await join('ann');
      await world.connect('ann-aaaaaa');
      await store.silent();
      await world.cut('ann-aaaaaa');
      await store.silent();
      world.pass(1000);
      await store.beat('ann-aaaaaa', LEASE);
      expect(await store.silent()).toEqual([]);
    });

    it.each([
      ['a bus-only agent', 'bus:bot', 'bus'],
      ['an agent over HTTP', 'http:bot-aaaaaa', 'http'],
    ] as const)(
      'shows %s as offline once its second heartbeat is late, long before its tasks are rescued',
      async (_, instance, kind) => {
        const leaseMs = 90_000;
        const { last_heartbeat } = await store.join(aCard('bot'), instance, kind, leaseMs);
        const statuses = async () => [(await recordOf('bot'))?.status, (await store.find('bot'))?.status];
        world.pass(49_999);
        expect(await statuses()).toEqual(['active', 'active']);
        world.pass(1);
        expect(await statuses()).toEqual(['offline', 'offline']);
        expect(await recordOf('bot')).toMatchObject({ last_heartbeat });
        expect(await store.silent()).toEqual([]);
        // A heartbeat restores its previous state.
        expect(await store.beat(instance, leaseMs)).toBe('renewed');
        expect(await statuses()).toEqual(['active', 'active']);
      },
    );

    it('keeps showing when a dead agent was last seen', async () => {
      await join('ann');
      world.pass(5000);
      await store.beat('ann-aaaaaa', LEASE);
      const { last_heartbeat } = (await recordOf('ann'))!;
      world.pass(LEASE);
      await store.silent();
      await store.leave('ann', 'ann-aaaaaa', 'lease_expired');
      await store.forget('ann-aaaaaa');
      world.pass(3_500_000);
      expect(await recordOf('ann')).toMatchObject({ status: 'offline', last_heartbeat });
      expect(await store.find('ann')).toMatchObject({ status: 'offline', last_heartbeat });
    });

    it('spares a bus-only agent that rejoined while it was being declared dead', async () => {
      await store.join(aCard('bot'), 'bus:bot', 'bus', 90_000);
      world.pass(90_000);
      expect(await store.silent()).toHaveLength(1);
      await store.join(aCard('bot'), 'bus:bot', 'bus', 90_000);
      expect(await store.leave('bot', 'bus:bot', 'lease_expired')).toBe(false);
      expect(await recordOf('bot')).toMatchObject({ status: 'active' });
    });

    it.each([
      ['a bus-only agent', 'bus:bot', 'bus'],
      ['an agent over HTTP', 'http:bot-aaaaaa', 'http'],
    ] as const)('relies only on the lease of %s', async (_, instance, kind) => {
      await store.join(aCard('bot'), instance, kind, 90_000);
      await world.cut(instance);
      await store.silent();
      world.pass(89_999);
      expect(await store.silent()).toEqual([]);
      world.pass(1);
      expect(await store.silent()).toEqual([{ instance, agent: 'bot', cause: 'lease_expired' }]);
    });
  });
}
