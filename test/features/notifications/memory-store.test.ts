// Runs the NotificationStore contract tests in memory.
import { MemoryNotificationStore } from '../../../src/features/notifications/memory-store.js';
import { testNotificationStore } from './store.suite.js';

testNotificationStore(async () => ({ store: new MemoryNotificationStore(), close: async () => undefined }));
