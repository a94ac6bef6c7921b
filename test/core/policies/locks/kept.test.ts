// Locks held across attempts, in memory.
import { embeddedTasks } from '../../../support/task-model.js';
import { testKeptLocks } from './kept.suite.js';
import { keptWorld } from './kept-world.js';

testKeptLocks(async () => keptWorld(await embeddedTasks()));
