// Locks that outlast the attempts of a task, in memory.
import { testKeptLocks } from './kept.suite.js';
import { memoryKeptWorld } from './kept-world.js';

testKeptLocks(memoryKeptWorld);
