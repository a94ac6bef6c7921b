// What the process of a test file provides (docs/internals/testing.md).
import { sharedRedisUrl } from '../support/shared-servers.js';

it('a unit test cannot reach the servers that other tests of its run use', () => {
  expect(sharedRedisUrl).toThrow('name this file *.live.test.ts');
});
