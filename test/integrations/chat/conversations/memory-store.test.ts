// Runs the ConversationStore contract tests in memory.
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { MemoryConversationStore } from '../../../../src/integrations/chat/conversations/memory-store.js';
import { testConversationStore } from './store.suite.js';

testConversationStore(async () => {
  const clock = new ManualClock();
  const store = new MemoryConversationStore(clock);
  const stored = async () => (await store.list({ limit: 10 })).items;
  return { store, other: store, clock, stored, close: async () => undefined };
});
