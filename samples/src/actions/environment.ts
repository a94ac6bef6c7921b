// The actions deploy_service and health_check. An environment is the name of a site, so it holds one repository.

import { type Context, capability } from 'muster';
import { quoted, ReferenceFailure } from 'muster/repositories';
import { z } from 'zod';
import { commitFields } from '../context.js';
import { deploySite, deploySiteInput, deploySiteOutput, liveAtFirstAttempt } from '../infrastructure.js';
import { exists } from '../paths.js';
import { environmentField as projectEnvironment, repositoryIdentity } from '../project/settings.js';
import { lineageOf } from '../project/tree.js';
import { fetchChosen, repoUrlField } from '../remote-commit.js';
import { checkSite, type SiteState, servedRelease } from '../sites.js';
import { siteLock } from '../workflows/pr-deployment.js';
import { versionField, versionOf } from './repository.js';

export const environmentField = projectEnvironment.describe('The name of a site, such as staging');

const health = z.object({
  healthy: z.boolean(),
  issues: z
    .array(
      z.object({
        environment: z.string(),
        release: z.string().nullable(),
        kind: z.string().describe('not_deployed, or the kind of a problem of check-site'),
        description: z.string(),
      }),
    )
    .describe('Each can be passed to diagnose'),
});

export const deployService = capability('deploy_service', {
  input: z.object({
    repo_url: repoUrlField,
    environment: environmentField.describe("The name of the site, which is also passed to the project's commands"),
    version: versionField,
    replace: z.boolean().nullish().describe('Whether to deploy even if the environment serves another repository'),
  }),
  output: deploySiteOutput.pick({ release: true, build: true, notes: true }).extend({
    status: z.enum(['deployed', 'unhealthy']).describe('unhealthy: the version is live, but has `issues`'),
    environment: z.string(),
    version: z.string(),
    url: z.string().nullable(),
    commit: commitFields.commit,
    ...health.shape,
  }),
  description: 'Deploys a version of a remote repository to an environment, without review or tests',
  costEstimate: '~30s compute',
  tags: ['git', 'execute', 'serve'],
  untrusted: 'ask',
}).handle(({ repo_url, environment, version, replace }, context) =>
  context.lock(siteLock(environment), async () => {
    const earlier = await liveAtFirstAttempt(context);
    const { source, commit: current } = await fetchChosen({ repo_url, ...versionOf(version) }, context);
    // A release has the id of its task, so all attempts must deploy the same commit.
    const head = await context.once('commit', () => current);
    const served = servedRelease(environment, context);
    const isFree = served === undefined || replace || (await isSameRepository(served.repo, source.path, context));
    if (!isFree) throw taken(environment, source.url);
    const wanted = deploySiteInput.parse({ repo: source.path, head, name: environment, environment, install: true });
    const deployed = await deploySite(wanted, context, earlier);
    const state = await stateOf(environment, context);
    const checked = healthOf(environment, state);
    const status = checked.healthy ? ('deployed' as const) : ('unhealthy' as const);
    return { ...deployed, status, environment, version, url: deployed.url || null, ...checked };
  }),
);

export const healthCheck = capability('health_check', {
  input: z.object({ environment: environmentField }),
  output: health.extend({ environment: z.string(), url: z.string().nullable(), commit: z.string().nullable() }),
  description: 'Checks the site of an environment, and lists its issues',
  costEstimate: '~1s compute',
  tags: ['read'],
  untrusted: 'allow',
}).handle(async ({ environment }, context) => {
  const state = await stateOf(environment, context);
  const latest = state?.releases.at(-1);
  const commit = latest === undefined || latest.unconfirmed ? null : latest.commit;
  return { environment, url: state?.url || null, commit, ...healthOf(environment, state) };
});

/** undefined if nothing is deployed there. */
export const stateOf = async (site: string, context: Context): Promise<SiteState | undefined> =>
  servedRelease(site, context) && checkSite({ site }, context);

export const notDeployed = (environment: string): string =>
  `Nothing is deployed to ${quoted(environment)}. Call deploy_service.`;

function healthOf(environment: string, state: SiteState | undefined): z.infer<typeof health> {
  const release = state?.releases.at(-1)?.id ?? null;
  const found = state?.problems.map(({ kind, path, what }) => ({ kind, description: `${path}: ${what}.` })) ?? [
    { kind: 'not_deployed', description: notDeployed(environment) },
  ];
  return { healthy: found.length === 0, issues: found.map((issue) => ({ environment, release, ...issue })) };
}

/** Each spelling of a URL has its own mirror. */
async function isSameRepository(served: string, wanted: string, { signal }: Context): Promise<boolean> {
  if (served === wanted) return true;
  const identityOf = async (path: string) => repositoryIdentity(await lineageOf(path, signal));
  return (await exists(served)) && (await identityOf(served)) === (await identityOf(wanted));
}

function taken(environment: string, url: string): ReferenceFailure {
  return new ReferenceFailure('ENVIRONMENT_TAKEN', {
    why: `The environment ${quoted(environment)} serves a release that was not deployed from ${quoted(url)}.`,
    effect: 'Nothing was deployed.',
    next: 'Give each repository its own environment, such as shop-staging, or set `replace` to true.',
  });
}
