// Task intake after a notification was lost with a connection to Redis.
import { capability } from '../../../src/core/worker/capability.js';
import { World } from '../../support/world.js';

let w: World;
beforeAll(async () => {
  w = await World.open();
});
afterAll(() => w.close());

const quick = (name: string) => capability(name).handle(async () => 'done');

it('resumes if the notice that ends a pause, a drain or an open breaker is lost with a connection', async () => {
  const running = await w.join('deaf', quick('listen'));
  const { ports } = running.instance;
  await ports.agents.setPaused('listen', true);
  await ports.agents.setDraining('deaf', true);
  await w.until('agent.draining', { agent: 'deaf' });
  const list = (await w.redis.client('LIST')) as string;
  const [, id] = /^id=(\d+) .* name=muster-deaf-notices /m.exec(list)!;
  // Sent together, so that Redis executes both before the agent can subscribe again.
  await w.redis
    .pipeline()
    .client('KILL', 'ID', id!)
    .srem(`${w.keyPrefix}:paused`, 'listen')
    .srem(`${w.keyPrefix}:draining`, 'deaf')
    .exec();
  expect(await w.client.result(await w.client.submit('listen'))).toBe('done');
});
