// The role hierarchy, and the rule that an agent acts only for itself.
import { type Principal, ROLES, type Role } from '../../../src/core/access/contract.js';
import { allowedCapabilities, forbiddenCapability, missingPermission } from '../../../src/core/access/rules.js';

const who = (roles: readonly Role[], agent?: string): Principal => ({
  id: 'k1',
  kind: 'key',
  roles,
  ...(agent === undefined ? {} : { agent }),
});

it('grants each role the permissions of lower roles and none of higher roles, but a viewer is no guest', () => {
  for (const [has, role] of ROLES.entries())
    for (const [needs, needed] of ROLES.entries())
      expect(missingPermission(who([role]), needed) === undefined).toBe(
        has >= needs && !(role === 'viewer' && needed === 'guest'),
      );
});

it('grants nothing without a role', () => {
  for (const role of ROLES) expect(missingPermission(who([]), role)).toContain(role);
});

it('an agent acts only for itself, an operator for any agent', () => {
  expect(missingPermission(who(['agent'], 'linter'), 'agent', 'linter')).toBeUndefined();
  expect(missingPermission(who(['agent'], 'linter'), 'agent', 'deployer')).toMatch(/belong to agent 'linter'/);
  expect(missingPermission(who(['agent']), 'agent', 'deployer')).toMatch(/bound to no agent/);
  expect(missingPermission(who(['operator'], 'linter'), 'agent', 'deployer')).toBeUndefined();
});

it('restricts an agent to its granted capabilities, but not an operator', () => {
  const bound = (roles: readonly Role[], capabilities?: readonly string[]) =>
    allowedCapabilities({ ...who(roles, 'linter'), ...(capabilities === undefined ? {} : { capabilities }) });
  expect(bound(['agent'], ['lint'])).toEqual(['lint']);
  expect(bound(['agent'])).toBeUndefined();
  expect(bound(['agent', 'operator'], ['lint'])).toBeUndefined();
  expect(forbiddenCapability(['lint', 'fix'], ['fix'])).toBeUndefined();
  expect(forbiddenCapability(undefined, ['deploy'])).toBeUndefined();
  expect(forbiddenCapability(['lint'], ['lint', 'deploy'])).toBe(
    "these credentials are for 'lint', and not for 'deploy'",
  );
  expect(forbiddenCapability([], ['deploy'])).toMatch(/for no capability/);
  const many = Array.from({ length: 12 }, (_, i) => `c${i}`);
  expect(forbiddenCapability(many, ['deploy'])).toMatch(/'c9' and 2 more, and not for 'deploy'/);
});
