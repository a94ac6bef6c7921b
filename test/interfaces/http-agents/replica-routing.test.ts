// Replicas under one id that differ in their release or tags: each task reaches a fitting process without delay.
import type { SubmitOptions } from 'muster';
import { HttpAgents } from '../../../src/interfaces/http-agents/agents.js';
import { useManualWorld, world } from '../../core/worker/manual-workflows.js';

let polls: AbortController;
beforeEach(() => {
  polls = new AbortController();
});
afterEach(() => polls.abort());
useManualWorld();

/** Each replica has an API process of its own, and claims from the call of poll() on. */
async function replica(traits: { tags?: string[]; release?: string }) {
  const api = new HttpAgents(world.client.instance);
  const card = { agent_id: 'shop', agent_name: 'shop', capacity: 20, capabilities: [{ name: 'sell' }], ...traits };
  const { instance } = await world.until(api.register(card, undefined, 15_000));
  const holding: string[] = [];
  const { signal } = polls;
  const claimAll = async (): Promise<void> => {
    while (!signal.aborted) {
      const { tasks } = await api.claim('shop', { instance, holding, max: 1, waitMs: 30_000 }, signal);
      holding.push(...tasks.map(({ id }) => id));
    }
  };
  return {
    holding,
    poll: () => {
      void claimAll();
      return world.advance(100);
    },
    beat: () => world.until(api.beat('shop', instance)),
    leave: () => world.until(api.leave('shop', instance)),
  };
}

async function submit(options: SubmitOptions, waitMs = 100): Promise<string> {
  const { id } = await world.until(world.client.submit('sell', {}, options));
  await world.advance(waitMs);
  return id;
}

/** The other replicas are polling, and must leave the task in its list. */
async function expectToReach(target: Awaited<ReturnType<typeof replica>>, options: SubmitOptions): Promise<void> {
  const id = await submit(options, 3000);
  await target.poll();
  expect(target.holding).toEqual([id]);
}

describe.each([
  ['tags', { tags: ['gpu'] }, { tags: ['cpu'] }],
  ['releases', { tags: ['gpu'], release: 'v1' }, { tags: ['gpu'], release: 'v2' }],
])('with different %s', (_, fitting, other) => {
  const ROUTED = { requires: ['gpu'] };
  const preferV1 = () => world.until(world.client.instance.ports.releases.promote('v1', 100));

  it('a replica leaves alone what is routed to the first process', async () => {
    const first = await replica(fitting);
    await (await replica(other)).poll();
    await preferV1();
    await expectToReach(first, ROUTED);
  });

  it('a replica leaves alone what is routed to a process that has taken over the id', async () => {
    const first = await replica(other);
    await (await replica(other)).poll();
    const successor = await replica(fitting);
    await preferV1();
    await first.leave();
    await successor.beat();
    await world.advance(100);
    await expectToReach(successor, ROUTED);
  });

  it('a replica takes what is assigned to the agent while the first process is busy', async () => {
    await replica(fitting);
    const second = await replica(other);
    await second.poll();
    const id = await submit({ assignedTo: 'shop' }, 1100);
    expect(second.holding).toEqual([id]);
  });
});

it('an equal replica takes what is assigned to the agent immediately', async () => {
  await replica({ tags: ['a', 'b'] });
  const second = await replica({ tags: ['b', 'a'] });
  await second.poll();
  const id = await submit({ assignedTo: 'shop' });
  expect(second.holding).toEqual([id]);
});
