// Replicas of an HTTP agent and their short leases, on virtual time.
import { EventEmitter } from 'node:events';
import { Instance } from '../../../src/app/instance.js';
import { MemoryWorld, portsOf } from '../../../src/app/memory-stores.js';
import { loadConfig } from '../../../src/base/process/config.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import type { AgentRecord } from '../../../src/core/registry/contract.js';
import { setDraining } from '../../../src/core/registry/manage.js';
import { HttpAgents } from '../../../src/interfaces/http-agents/agents.js';
import { ShortLeases } from '../../../src/interfaces/http-agents/short-leases.js';
import { type Faults, faulty, settled } from '../../core/registry/faulty-store.js';

const LEASE_MS = 15_000;
let clock: ManualClock;
let instance: Instance;
let faults: Faults;
let agents: HttpAgents;
let leases: ShortLeases;
let close: () => Promise<void>;

beforeEach(async () => {
  clock = new ManualClock();
  const world = new MemoryWorld({ clock });
  const ports = portsOf(world);
  faults = faulty(ports.agents);
  const config = loadConfig({ MUSTER_LOG_LEVEL: 'silent' }, '/');
  instance = await Instance.open({ ...ports, agents: faults.store }, config, 'api');
  agents = new HttpAgents(instance);
  leases = new ShortLeases(instance);
  close = async () => {
    leases.stop();
    await instance.close();
    await ports.close();
    world.broker.close();
  };
});
afterEach(() => close());

const card = (id: string) => ({ agent_id: id, agent_name: id, capabilities: [{ name: 'sell' }] });
const join = (id = 'shop', before?: string) => agents.register(card(id), before, LEASE_MS);
const ids = async () => (await instance.ports.agents.all()).map(({ agent_id }) => agent_id).sort();
const isOffline = async ({ agent_id }: AgentRecord) => (await faults.store.find(agent_id))?.status === 'offline';
async function pass(ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= 50) {
    clock.advance(50);
    await settled();
  }
}

describe('replicas', () => {
  it('get different ids when they join together, and reuse those of dead processes', async () => {
    for (let round = 0; round < 3; round++) {
      const joined = await Promise.all([join(), join(), join()]);
      expect(await ids()).toEqual(['shop', 'shop--2', 'shop--3']);
      for (const one of joined) await faults.store.leave(one.agent_id, one.instance, 'lease_expired');
    }
  });

  it("take over the agent's id with their stuck slots, and are drained with it", async () => {
    const [first, second] = [await join(), await join()];
    await agents.beat('shop', second.instance, 1);
    await setDraining(instance, 'shop', true);
    await agents.leave('shop', first.instance);
    expect((await agents.beat('shop', second.instance, 1)).hasMoved).toBe(true);
    expect(await faults.store.all()).toMatchObject([
      { agent_id: 'shop', instance: second.instance, draining: true, in_flight: 1, health_status: 'unhealthy' },
    ]);
  });

  it('cannot act for a process of another agent', async () => {
    await join('other');
    const { instance: foreign } = await join();
    await expect(agents.beat('other', foreign)).rejects.toMatchObject({ code: 'AGENT_REPLACED' });
    await expect(agents.leave('other', foreign)).rejects.toMatchObject({ code: 'AGENT_REPLACED' });
    expect((await join('other', foreign)).agent_id).toBe('other--2');
  });

  it('replace a process that accepts no replicas, but not one that has replaced them', async () => {
    const plain = await agents.register(card('shop'));
    const { instance: own } = await join();
    await expect(agents.beat('shop', plain.instance)).rejects.toMatchObject({ code: 'AGENT_REPLACED' });
    await agents.register(card('shop'));
    await expect(join('shop', own)).rejects.toMatchObject({ code: 'AGENT_REPLACED' });
  });
});

describe('a short lease', () => {
  it('expires after its length, and leaves other agents their long one', async () => {
    const [short, long] = [await join(), await agents.register(card('plain'))];
    for (const one of [short, long]) leases.heard(one);
    await pass(LEASE_MS - 100);
    expect(await isOffline(short)).toBe(false);
    await pass(500);
    expect([await isOffline(short), await isOffline(long)]).toEqual([true, false]);
  });

  it.each([
    ['dies', false],
    ['reconnects to another API process', true],
  ])('ends a second after a direct connection closes, unless the agent is alive: it %s', async (_, isAlive) => {
    const [agent, connection] = [await join(), new EventEmitter()];
    leases.heard(agent, connection);
    connection.emit('end');
    await pass(500);
    if (isAlive) await agents.beat('shop', agent.instance);
    await pass(700);
    expect(await isOffline(agent)).toBe(!isAlive);
  });

  it.each(['the store is down', 'the store refuses heartbeats', 'the API is frozen', 'the API is down'])(
    'does not count the time in which %s',
    async (outage) => {
      const agent = await join();
      leases.heard(agent);
      await pass(4000);
      faults.away = outage === 'the store is down';
      if (outage === 'the API is down') leases.stop();
      if (outage === 'the API is frozen') clock.advance(25_000);
      for (let second = 0; second < 25 && outage !== 'the API is frozen'; second++) {
        if (outage === 'the store refuses heartbeats') leases.refused();
        await pass(1000);
      }
      faults.away = false;
      if (outage === 'the API is down') {
        leases = new ShortLeases(instance);
        leases.start();
      }
      await pass(LEASE_MS - 1000);
      expect(await isOffline(agent)).toBe(false);
      await pass(5500);
      expect(await isOffline(agent)).toBe(true);
    },
  );
});
