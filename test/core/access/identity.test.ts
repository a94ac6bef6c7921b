// Which identities a broker user may act as.
import { maySendAs, senderProblem } from '../../../src/core/access/identity.js';

it.each([
  ['agent.code', 'code', true],
  ['agent.code', 'code-k3j9x2', true],
  ['agent.code', 'http:code-k3j9x2', true],
  ['agent.code', 'bus:code', true],
  ['agent.code', 'code-review', false],
  ['agent.code', 'code-review-k3j9x2', false],
  ['agent.code-review', 'code-review-k3j9x2', true],
  ['agent.code', 'code-k3j9x2z', false],
  ['agent.code', 'bus:code-k3j9x2', false],
  ['agent.code', 'codek3j9x2', false],
  ['pool.code', 'code-7d9f-x2x4z-k3j9x2', true],
  ['pool.code', 'http:code-7d9f-x2x4z-k3j9x2', true],
  ['pool.code', 'bus:code-7d9f-x2x4z', true],
  ['pool.code', 'coder-7d9f-x2x4z-k3j9x2', false],
  ['pool.code', 'code', false],
])('broker user %s may send a request as %s: %s', (user, instance, may) => {
  expect(maySendAs('m', `m.${user}`, instance)).toBe(may);
});

it.each([
  ['m.agent.code', 'code', true],
  ['m.agent.code', 'code-1', false],
  ['m.pool.code', 'code-1', true],
  ['m.pool.code', 'code-review-7d9f-x2x4z', true],
  ['m.pool.code', 'code', false],
  ['m.pool.code', 'coder-1', false],
  ['m.pool.code', 'review-1', false],
  ['n.pool.code', 'code-1', false],
  ['m.pool', 'code-1', false],
  ['m', 'pool.code', false],
])('broker user %s may act as agent %s: %s', (user, agent, may) => {
  expect(senderProblem('required', 'm', agent, user) === undefined).toBe(may);
});
