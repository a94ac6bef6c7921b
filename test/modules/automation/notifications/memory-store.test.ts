// Runs the NotificationStore contract tests in memory.
import { MemoryNotificationStore } from '../../../../src/modules/automation/notifications/memory-store.js';
import { testNotificationStore } from './store.suite.js';

testNotificationStore(async () => ({ store: new MemoryNotificationStore(), close: async () => undefined }));
