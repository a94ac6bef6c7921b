// Runs the TriggerStore contract tests on Redis.
import { TriggerStore } from '../../../../src/modules/automation/triggers/redis-store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { testTriggerStore } from './store.suite.js';

testTriggerStore(async () => {
  const { keys, connect, close } = await liveTasks();
  return { store: new TriggerStore(await connect('triggers'), keys), close };
});
