// Runs the NotificationStore contract tests on Redis.
import { NotificationStore } from '../../../../src/modules/automation/notifications/redis-store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { testNotificationStore } from './store.suite.js';

testNotificationStore(async () => {
  const { keys, connect, close } = await liveTasks();
  return { store: new NotificationStore(await connect('notifications'), keys), close };
});
