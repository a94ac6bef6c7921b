// Runs the contract tests of pick lists on Redis.
import { testBalancing } from './balancing.suite.js';
import { testBusOnly } from './bus-only.suite.js';
import { Fleet } from './fleet.js';
import { testLists } from './lists.suite.js';

let fleet: Fleet;
beforeEach(async () => {
  fleet = await Fleet.open();
});
afterEach(() => fleet.close());

testLists(() => fleet);
testBalancing(() => fleet);
testBusOnly(() => fleet);
