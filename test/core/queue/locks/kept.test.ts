// Locks held across attempts, in memory.
import { testKeptLocks } from './kept.suite.js';
import { memoryKeptWorld } from './kept-world.js';

testKeptLocks(memoryKeptWorld);
