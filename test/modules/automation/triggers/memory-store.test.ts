// Runs the TriggerStore contract tests in memory.
import { systemClock } from '../../../../src/base/time/clock.js';
import { MemoryTriggerStore } from '../../../../src/modules/automation/triggers/memory-store.js';
import { testTriggerStore } from './store.suite.js';

testTriggerStore(async () => ({ store: new MemoryTriggerStore(systemClock), close: async () => undefined }));
