// Runs the RoutingStore contract tests on Redis.
import { redisStores } from '../../../../../src/app/stores.js';
import { liveTasks } from '../../../../support/live-tasks.js';
import { testRoutingStore } from './store.suite.js';

testRoutingStore(async () => {
  const { keys, connect, close } = await liveTasks();
  const [redis, subscriber] = [await connect('routing'), await connect('notices')];
  const { routing: store, agents, tasks } = redisStores({ redis, subscriber, keys });
  return { store, agents, tasks, close };
});
