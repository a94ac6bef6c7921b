// Tags and releases hold for HTTP and bus-only agents, and for tasks that other programs publish.
import type { Client } from '../../../../src/app/client/client.js';
import { connect } from '../../../../src/app/client/connect.js';
import { sleep } from '../../../../src/base/time/clock.js';
import { agent, capability } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';
import { startAmqpAgent } from '../../../support/amqp-agent.js';
import { serving } from '../../../support/http.js';
import { HttpAgent } from '../../../support/http-agent.js';

describe('HTTP agents', () => {
  let client: Client;
  let api: Awaited<ReturnType<typeof serving>>;
  beforeEach(async () => {
    client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    api = await serving(client);
  });
  afterEach(async () => {
    await api.stop();
    await client.close();
  });
  async function register(id: string, card: object): Promise<HttpAgent> {
    const registered = new HttpAgent(api.api.url, id);
    expect((await registered.register(['build'], card)).status).toBeLessThan(300);
    return registered;
  }
  const submit = async (options: object = {}, input = {}) => (await client.submit('build', input, options)).id;

  it('take the tasks that require their tags, the most urgent first', async () => {
    const ids: string[] = [];
    for (const priority of ['P3', 'P2', 'P0']) ids.push(await submit({ requires: ['gpu'], priority }));
    await client.instance.dispatcher.flushed();
    expect(await (await register('cpu', {})).claim({ wait_seconds: 0 })).toEqual([]);
    const gpu = await register('gpu', { tags: ['gpu'] });
    for (const id of ids.toReversed()) {
      const task = await gpu.one();
      expect(task.id).toBe(id);
      await gpu.say('complete', task, { output: null });
    }
  });

  it('leave new work to the newest release until it is stopping', async () => {
    const old = await register('old', { release: 'r1' });
    const newest = await register('new', { release: 'r2' });
    const id = await submit();
    await client.instance.dispatcher.flushed();
    expect(await old.claim({ wait_seconds: 0 })).toEqual([]);
    await newest.claim({ max: 0, stopping: true });
    expect(await old.one()).toMatchObject({ id, attempt: 1 });
  });

  it('leave an input that they reject to a release that accepts it', async () => {
    const old = await register('old', { release: 'r1' });
    const capabilities = [{ name: 'build', parameters: { country: 'str' } }];
    const newest = await register('new', { release: 'r2', capabilities });
    const id = await submit();
    await client.instance.dispatcher.flushed();
    expect(await newest.claim({ wait_seconds: 0 })).toEqual([]);
    expect(await old.one()).toMatchObject({ id, attempt: 1 });
  });
});

describe('on virtual time', () => {
  let world: ManualWorld;
  beforeEach(async () => {
    world = await ManualWorld.open();
  });
  afterEach(() => world.close());

  it('a backlog reaches only the bus-only agent with the tag', async () => {
    const { client, clock } = world;
    const runs: string[] = [];
    const start = (id: string, tags: string[]) =>
      startAmqpAgent({
        bus: client.instance.ports.bus,
        clock,
        prefix: 'muster',
        id,
        tags,
        capability: { name: 'build' },
        async work() {
          runs.push(id);
          await sleep(clock, 100);
          return { type: 'task.completed', output: null };
        },
      });
    const agents = await world.until(Promise.all([start('cpu', []), start('gpu', ['gpu'])]));
    const submit = async () => client.result(await client.submit('build', {}, { requires: ['gpu'] }));
    await world.until(Promise.all(Array.from({ length: 10 }, submit)), 10_000);
    expect(runs).toEqual(Array(10).fill('gpu'));
    await world.until(Promise.all(agents.map((each) => each.stop())));
  });

  it('a task that another program publishes to the queue moves to an agent with its tag', async () => {
    const { client } = world;
    const offer = (id: string) => capability('build').handle(() => id);
    await world.until(agent('cpu', offer('cpu')).start(client));
    const body = Buffer.from(JSON.stringify({ id: 'published', capability: 'build', requires: ['gpu'] }));
    await world.until(
      client.instance.ports.bus.publish({ exchange: 'muster.task', routingKey: 'task.build.p2', body }),
    );
    await world.advance(5000);
    await world.until(agent('gpu', offer('gpu'), { tags: ['gpu'] }).start(client));
    expect(await world.until(client.result('published'), 1000)).toBe('gpu');
  });
});
