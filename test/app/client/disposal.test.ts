// `await using` ends whatever a program has opened, at the end of the block.
import { agent, capability, connect, serve } from '../../../src/index.js';
import { createClient } from '../../../src/interfaces/client/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';
import { serving } from '../../support/http.js';

const inMemory = { memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_PREFIX: 'disposal' } };
const HOUR_MS = 3_600_000;

it('closes a client, also if the block throws', async () => {
  const client = await connect(inMemory);
  const block = async (): Promise<void> => {
    await using _ = client;
    throw new Error('out of stock');
  };
  await expect(block()).rejects.toThrow('out of stock');
  await expect(client.submit('greet')).rejects.toMatchObject({ code: 'CLOSED' });
});

it('stops a manager', async () => {
  const manager = await serve({ ...inMemory, metricsPort: 0 });
  {
    await using _ = manager;
  }
  expect(manager.instance.closed).toBe(true);
});

it('closes the port of an API server', async () => {
  await using client = await connect(inMemory);
  const { api } = await serving(client);
  {
    await using _ = api;
  }
  expect(api.app.server.listening).toBe(false);
});

it('ends the waits and streams of the light client', async () => {
  await using client = await connect(inMemory);
  await using api = (await serving(client)).api;
  const task = await client.submit('unserved');
  let ended: Promise<unknown>;
  {
    await using light = createClient({ url: api.url });
    ended = Promise.allSettled([light.result(task), light.stream(task).next()]);
  }
  expect(await ended).toMatchObject([{ reason: { code: 'CLOSED' } }, { reason: { code: 'CLOSED' } }]);
});

it('closes a test world', async () => {
  const world = await ManualWorld.open();
  {
    await using _ = world;
  }
  await expect(world.client.submit('greet')).rejects.toMatchObject({ code: 'CLOSED' });
});

describe('on a manual clock', () => {
  let world: ManualWorld;
  let handled: unknown[];
  let began: PromiseWithResolvers<void>;
  beforeEach(async () => {
    world = await ManualWorld.open();
    handled = [];
    began = Promise.withResolvers();
  });
  afterEach(() => world.close());

  async function slowly(value: unknown): Promise<void> {
    began.resolve();
    await world.sleep(500);
    handled.push(value);
  }

  it('stops an agent once its task has finished', async () => {
    {
      await using _ = await agent('ann', capability('pack').handle(slowly)).start(world.client);
      await world.client.submit('pack', 'first');
      await world.until(began.promise);
    }
    await world.client.submit('pack', 'second');
    await world.advance(HOUR_MS);
    expect(handled).toEqual(['first']);
  });

  it('cancels a subscription once its handler has finished', async () => {
    {
      await using _ = await world.client.subscribe('order.paid', ({ data }) => slowly(data));
      await world.client.publish('order.paid', 'first');
      await world.until(began.promise);
    }
    expect(handled).toEqual(['first']);
    await world.client.publish('order.paid', 'second');
    await world.advance(HOUR_MS);
    expect(handled).toEqual(['first']);
  });

  it('cancels a listener once its handler has finished', async () => {
    const { client } = world;
    await using ann = await agent('ann', capability('pack').handle(slowly)).start(client);
    const thread = await client.threads.open('Stock', { with: ['ann'] });
    {
      await using _ = await ann.client.threads.listen(({ text }) => slowly(text));
      await thread.send('first');
      await world.until(began.promise);
    }
    expect(handled).toEqual(['first']);
    await thread.send('second');
    await world.advance(HOUR_MS);
    expect(handled).toEqual(['first']);
  });

  it('releases a lock', async () => {
    const { locks } = world.client;
    {
      await using held = await locks.acquire('env:production');
      expect(await locks.get(held.lock)).toBeDefined();
    }
    expect(await locks.get('env:production')).toBeUndefined();
  });

  it('releases a reservation that was not settled', async () => {
    const spend = capability('spend').handle(async (_, context) => {
      {
        await using _unused = await context.reserve({ usd: 8 });
      }
      await using used = await context.reserve({ usd: 8 }, { timeoutMs: 0 });
      return used.settle({ usd: 3 });
    });
    await using _ = await agent('ann', spend).start(world.client);
    const task = await world.client.submit('spend', {}, { budget: { usd: 10 } });
    expect(await world.until(world.client.result(task))).toEqual({ usd: 7 });
  });

  it("leaves the agent's connection open if a handler disposes of its client", async () => {
    const greet = capability('greet').handle(async (_, context) => {
      await using client = context.client;
      return client.identity;
    });
    expect(await world.try(greet)).toBe('trial-1');
  });
});
