// Runs the ConversationStore contract tests on Redis.
import { RedisConversationStore } from '../../../../src/integrations/chat/conversations/redis-store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { testConversationStore } from './store.suite.js';

testConversationStore(async () => {
  const { keys, clock, connect, storedKeys, close } = await liveTasks();
  const open = async () =>
    new RedisConversationStore(await connect('commands'), await connect('notices'), keys, { now: () => clock.now() });
  return { store: await open(), other: await open(), clock, stored: storedKeys, close };
});
