/** Invariant: an environment runs only commands that were written for it, and all of them come from one file. */
import * as fc from 'fast-check';
import { deploymentOf, textsOf } from '../../../samples/src/project/deployment.js';
import type { Settings } from '../../../samples/src/project/settings.js';
import { failure } from './support.js';

/** Each value names its place. */
const target = (place: string, suffix = '') =>
  fc.record(
    {
      deploy: fc.constant(`${place}${suffix}`),
      health: fc.constant(`${place}${suffix}`),
      rollback: fc.constant(`${place}${suffix}`),
      url: fc.constant(`${place}`),
    },
    { requiredKeys: [] },
  );
const file = (name: string): fc.Arbitrary<Settings> =>
  fc
    .tuple(
      fc.oneof(target(`${name} general`), target(`${name} shared`, ' $DEPLOY_ENVIRONMENT')),
      fc.record({ staging: target(`${name} staging`), production: target(`${name} production`) }, { requiredKeys: [] }),
    )
    .map(([general, environments]) => ({ ...general, ...(Object.keys(environments).length > 0 && { environments }) }));
const forStaging = (operator: Settings, repository: Settings) =>
  deploymentOf({ configuration: { operator, repository, environment: 'staging', project: 'shop', branch: 'main' } });

it('never mixes the commands of two files or targets', async () => {
  let accepted = 0;
  const holds = fc.property(file('operator'), file('repository'), (operator, repository) => {
    let deployment: ReturnType<typeof forStaging>;
    try {
      deployment = forStaging(operator, repository);
    } catch (error) {
      return expect(error).toEqual(failure('PROJECT_INVALID'));
    }
    const hasOwn = [operator, repository].some(({ environments }) => environments?.staging?.deploy !== undefined);
    if (deployment === undefined) return expect(hasOwn).toBe(false);
    accepted++;
    const values = [...Object.values(textsOf(deployment)!), deployment.url].flatMap((text) => text || []);
    expect(new Set(values.map((text) => text.split(' ')[0])).size).toBe(1);
    expect(values.join()).not.toContain('production');
    if (hasOwn) expect(values.join()).not.toContain('general');
  });
  await fc.assert(holds, { numRuns: 2000, seed: 76 });
  expect(accepted).toBeGreaterThan(200);
});

it.each<[string, Settings, string | undefined]>([
  ['is an empty entry', { environments: { staging: {}, other: { deploy: 'other' } } }, 'general'],
  ['shares the only deploy command', { environments: { staging: { health: 'a' }, other: { health: 'b' } } }, 'general'],
  [
    'is named by it',
    { deploy: 'to $DEPLOY_ENVIRONMENT', environments: { staging: { health: 'a' } } },
    'to $DEPLOY_ENVIRONMENT',
  ],
  ['has only a health check', { environments: { staging: { health: 'a' } } }, undefined],
])('decides on the general deploy command for an environment that %s', (_what, settings, command) => {
  const select = () => forStaging({}, { deploy: 'general', health: 'general', ...settings })?.deploy.text;
  if (command === undefined) expect(select).toThrow(/"staging".*has no `deploy`/);
  else expect(select()).toBe(command);
});

describe('`deploy` and `health` in two places', () => {
  const deploy = { deploy: 'ship' };
  const health = { health: 'check' };
  /** The commands, or undefined if the configuration is refused. */
  function selected(operator: Settings, repository: Settings) {
    const configuration = { operator, repository, environment: 'staging', project: 'shop', branch: 'main' };
    try {
      return textsOf(deploymentOf({ configuration }));
    } catch (error) {
      expect(error).toEqual(failure('PROJECT_INVALID'));
      return undefined;
    }
  }

  it.each<[string, Settings, Settings]>([
    ["the operator's deploy", deploy, health],
    ["the operator's health", health, deploy],
    ['a general deploy', {}, { ...deploy, environments: { staging: health } }],
    ['a general health', { ...health, environments: { staging: deploy } }, { test: 'make' }],
  ])('do not form one target with %s', (_what, operator, repository) => {
    expect(selected(operator, repository)).toBeUndefined();
  });

  it.each<[string, Settings, Settings]>([
    ['each file has a deploy', deploy, { deploy: 'other', ...health }],
    ['the top level is a whole target', {}, { ...deploy, ...health, environments: { staging: { rollback: 'undo' } } }],
    ['there are two environments', {}, { ...health, environments: { staging: deploy, production: { deploy: 'b' } } }],
    ['only the other file has the environment', deploy, { environments: { staging: health } }],
    ['the environment is another one', {}, { ...deploy, environments: { production: health } }],
  ])('are refused if %s', (_what, operator, repository) => {
    expect(selected(operator, repository)).toBeUndefined();
  });
});
