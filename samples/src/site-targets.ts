// Matches a deployment by a project's own commands with the stored sites. Invariant: a site has one environment, and so
// has a `deploy` command with one target.
import { basename, join } from 'node:path';
import { MIRRORS, quoted, ReferenceFailure } from 'muster/repositories';
import type { Deployment } from './project/deployment.js';
import type { SiteStore } from './site-store.js';

export interface Wanted {
  readonly deployment: Deployment | undefined;
  readonly environment?: string | undefined;
  readonly site?: string | undefined;
}

/** The names that a repository's site may have by default. deploy_service uses the plain name of the environment. */
export const siteNamesOf = (repo: string, environment: string | undefined): string[] =>
  environment === undefined ? [repo] : [`${repo}:${environment}`, environment];

/** The latest release of each external site. */
const targetsIn = (store: SiteStore) =>
  store.all().flatMap((site) => {
    if (site.kind !== 'external') return [];
    const { repo, deployment, shell } = site.releases.at(-1)!;
    return { site: site.name, repo, deployment, environment: shell.env?.DEPLOY_ENVIRONMENT || undefined };
  });

/** Throws `ENVIRONMENT_TAKEN` if another environment has used the site or the target first. */
export function assertOwnTarget(store: SiteStore, { deployment, environment, site }: Wanted): void {
  if (deployment === undefined) return;
  const named = (name?: string) => (name === undefined ? 'deployments without an environment' : quoted(name));
  for (const used of targetsIn(store)) {
    if (used.environment === environment) continue;
    const isSameCommand =
      used.deployment.file === deployment.file || used.deployment.deploy.text === deployment.deploy.text;
    const isSameTarget = deployment.hasOneTarget && used.deployment.project === deployment.project && isSameCommand;
    const isSameSite = used.site === (site ?? environment) && (site !== undefined || isSameTarget);
    // One program may call `production` a site, and another an environment.
    if (isSameTarget && isSameSite && (used.environment ?? used.site) === (environment ?? site)) continue;
    if (!isSameTarget && !isSameSite) continue;
    const taken = isSameTarget ? `The only \`deploy\` command of ${deployment.file}` : `The site ${quoted(used.site)}`;
    const remedy = isSameTarget
      ? 'List each environment under `environments`, or pass $DEPLOY_ENVIRONMENT to the command.'
      : 'Give each environment its own site name, or omit the name.';
    throw new ReferenceFailure('ENVIRONMENT_TAKEN', {
      why: `${taken} serves ${named(used.environment)}, so it cannot serve ${named(environment)} too.`,
      effect: 'Nothing was deployed.',
      next: `${remedy} To rename the environment, delete ${store.pathOf(used.site)}.`,
    });
  }
}

const isMirror = (repo: string): boolean => basename(join(repo, '../..')) === MIRRORS;

/** The site of the same remote and environment. Each spelling of a URL has its own mirror, but they have one target. */
export function siteOfRemote(store: SiteStore, repo: string, { deployment, environment }: Wanted): string | undefined {
  if (deployment === undefined || !isMirror(repo)) return undefined;
  return targetsIn(store).find(
    (used) =>
      isMirror(used.repo) &&
      used.deployment.project === deployment.project &&
      used.environment === environment &&
      // The name may come from the mirror of an earlier release.
      (siteNamesOf(used.repo, environment).includes(used.site) || isMirror(used.site)),
  )?.site;
}
