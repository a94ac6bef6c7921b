// The sites that this agent serves, each with its latest releases for rollback. Sites stop when the agent stops.
// A site that the project's own commands deploy keeps running, but the agent forgets it.
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { z } from 'zod';
import { quoted, ReferenceFailure } from '../repositories/errors.js';
import type { ReferenceContext } from './context.js';
import { type ExternalRelease, ExternalSite } from './external-site.js';
import { copyFiles } from './paths.js';
import { mayReplace, nothingToDeploy, type SiteDirectory } from './site-directory.js';
import { checkHealth, type HealthCheck, problemSchema, siteProblems } from './site-health.js';
import { SiteHost } from './site-host.js';
import { startSite } from './site-server.js';

export interface Release {
  /** The task that deployed it. If that task runs again, the new release replaces this one. */
  readonly id: string;
  readonly repo: string;
  readonly commit: string;
  /** The directory that is served. */
  readonly directory: string;
  /** False if the directory is in the user's output directory and must be kept. */
  readonly temporary: boolean;
  /** Relative to the directory. */
  readonly files: readonly string[];
  /** Where in the repository it was copied from. */
  readonly from: SiteDirectory;
}

interface DeployedSite {
  readonly host: SiteHost;
  /** The last release is served. `original` is a pristine copy of its files, for comparison and restoring. */
  releases: readonly (Release & { readonly original: string })[];
}

export const DEPLOY_COMMAND: SiteDirectory = { path: 'deploy command', evidence: 'built' };
const maxSites = 50;
const maxReleases = 3;
const sites = new Map<string, DeployedSite>();
/** A name is in at most one of the two maps. */
const externalSites = new Map<string, ExternalSite>();
/** The latest operation on each site. The next operation waits for it. */
const lastOperations = new Map<string, Promise<unknown>>();

/**
 * Serves a release after it has passed its checks at a temporary address. Until then, or if the checks fail, the
 * previous release is served.
 */
export async function publish(
  name: string,
  release: Release,
  signal: AbortSignal,
): Promise<{ readonly url: string; readonly replaced: boolean; readonly checks: readonly HealthCheck[] }> {
  const candidate = await startSite(release.directory);
  let checks: readonly HealthCheck[];
  try {
    checks = await checkHealth(candidate.url, release.directory, release.files, signal);
  } finally {
    await candidate.stop();
  }
  return serialized(name, async () => {
    signal.throwIfAborted();
    const live = sites.get(name);
    const from = externalSites.get(name)?.releases.length ? DEPLOY_COMMAND : live?.releases.at(-1)?.from;
    if (from !== undefined && !mayReplace(from, release.from))
      throw nothingToDeploy(
        `The live site comes from ${quoted(from.path)}, but the commit has only ${quoted(release.from.path)}.`,
      );
    if (live === undefined && sites.size >= maxSites) throw tooManySites();
    const site = live ?? { host: new SiteHost(), releases: [] };
    const original = await mkdtemp(join(tmpdir(), 'muster-release-'));
    await copyFiles(release.directory, release.files, original);
    await site.host.serve(release.directory);
    sites.set(name, site);
    await externalSites.get(name)?.forget();
    externalSites.delete(name);
    const before = site.releases;
    site.releases = [...before.filter(({ id }) => id !== release.id), { ...release, original }].slice(-maxReleases);
    await deleteReleases(before.filter((each) => !site.releases.includes(each)));
    return { url: site.host.url, replaced: live !== undefined, checks };
  });
}

/**
 * Deploys a release with the project's commands, and takes over its `home`. Resolves to whether it replaced an earlier
 * one. Throws `DEPLOY_FAILED` or `RELEASE_BROKEN`.
 */
export function publishExternally(name: string, release: ExternalRelease, signal: AbortSignal): Promise<boolean> {
  return serialized(name, async () => {
    const site = externalSites.get(name) ?? new ExternalSite();
    const served = sites.get(name);
    const replaced = served !== undefined || site.releases.length > 0;
    try {
      if (!externalSites.has(name) && externalSites.size >= maxSites) throw tooManySites();
      if (served === undefined) externalSites.set(name, site);
      await site.deploy(release, signal);
      externalSites.set(name, site);
    } finally {
      if (!externalSites.get(name)?.releases.includes(release))
        await rm(release.home, { recursive: true, force: true });
    }
    if (served !== undefined) {
      sites.delete(name);
      await served.host.stop();
      await deleteReleases(served.releases);
    }
    return replaced;
  });
}

/** Stops all sites of this process, and deletes their temporary copies. May be called at any time, and repeatedly. */
export async function stopDeployments(): Promise<void> {
  const all = [...sites.values()];
  const external = [...externalSites.values()];
  sites.clear();
  externalSites.clear();
  for (const site of external) await site.forget();
  await Promise.all(all.map(({ host }) => host.stop()));
  for (const { releases } of all) await deleteReleases(releases);
}

export const siteNames = (): string[] => [...sites.keys(), ...externalSites.keys()];
export const servedRelease = (name: string): Pick<Release, 'id' | 'repo' | 'commit'> | undefined =>
  (sites.get(name) ?? externalSites.get(name))?.releases.at(-1);

export const siteField = z.string().min(1).max(4096).describe('The name under which the site was deployed');
export const externalField = z
  .boolean()
  .optional()
  .describe("True if the project's own commands deploy and check the site. Its `url` is empty if it is unknown");
const releaseSchema = z.object({
  id: z.string(),
  repo: z.string(),
  commit: z.string(),
  directory: z.string().describe('Absolute path of the files that are served'),
  original: z.string().describe('Absolute path of a copy of the files as deployed'),
});

export const checkSiteInput = z.object({
  site: siteField,
  allowMissing: z
    .boolean()
    .optional()
    .describe('Whether an unknown site gives a result without releases, not an error'),
});
export const checkSiteOutput = z.object({
  site: z.string(),
  url: z.string(),
  isHealthy: z.boolean(),
  problems: z.array(problemSchema),
  pid: z.int().nullable().describe('The server process; null if it has exited'),
  log: z.string().describe('The tail of the server log'),
  releases: z.array(releaseSchema).describe('At most 3; the last one is served'),
  external: externalField,
});
export type SiteState = z.infer<typeof checkSiteOutput>;

/** Requests a site's pages and reports its health. Throws `NO_SUCH_SITE`. */
export async function checkSite(
  { site: name, allowMissing }: z.infer<typeof checkSiteInput>,
  { signal }: ReferenceContext,
): Promise<SiteState> {
  if (allowMissing && servedRelease(name) === undefined)
    return { site: name, url: '', isHealthy: false, problems: [], pid: null, log: '', releases: [] };
  const external = externalSites.get(name);
  if (external !== undefined) return serialized(name, () => externalState(name, external, signal));
  const { host, releases } = found(name);
  const served = releases.at(-1)!;
  const problems = await siteProblems(host.url, served.original, served.files, signal);
  return {
    site: name,
    url: host.url,
    isHealthy: problems.length === 0,
    problems,
    pid: host.pid ?? null,
    log: host.log,
    releases: releases.map(({ id, repo, commit, directory, original }) => ({ id, repo, commit, directory, original })),
  };
}

async function externalState(name: string, site: ExternalSite, signal: AbortSignal): Promise<SiteState> {
  const latest = site.releases.at(-1);
  if (latest === undefined) throw noSuchSite(name);
  const what = await site.problem(signal);
  return {
    site: name,
    url: latest.deployment.url,
    isHealthy: what === undefined,
    problems: what === undefined ? [] : [{ kind: 'unreachable', path: '/', what: what.replace(/\.$/, '') }],
    pid: null,
    log: what ?? '',
    releases: site.releases.map(({ id, repo, commit, shell }) => ({
      id,
      repo,
      commit,
      directory: shell.checkout,
      original: shell.checkout,
    })),
    external: true,
  };
}

export const repairs = ['restart', 'restore_files', 'roll_back'] as const;
export const repairSiteInput = z.object({
  site: siteField,
  repair: z
    .enum(repairs)
    .describe('restart: restart the server; restore_files: restore the files; roll_back: serve the earlier release'),
  release: z.string().describe('The `id` of the release to repair. Nothing is done if another one is served'),
});
export const repairSiteOutput = z.object({
  url: z.string(),
  commit: z
    .string()
    .nullable()
    .describe(
      'The commit now served; null if no earlier release is known. A site that the agent serves is then stopped',
    ),
  done: z.boolean().describe('False if another release was already being served'),
});

/** Repairs a site. Throws `NO_SUCH_SITE` or `REPAIR_FAILED`. */
export async function repairSite(
  { site: name, repair, release }: z.infer<typeof repairSiteInput>,
  context: ReferenceContext,
): Promise<z.infer<typeof repairSiteOutput>> {
  return serialized(name, async () => {
    const external = externalSites.get(name);
    if (external !== undefined) return repairExternally(external, repair, release, context.signal);
    const site = found(name);
    const served = site.releases.at(-1)!;
    const { host } = site;
    if (served.id !== release) return { url: host.url, commit: served.commit, done: false };
    const earlier = site.releases.at(-2);
    if (repair === 'restore_files') await copyFiles(served.original, served.files, served.directory);
    if (repair === 'restart') await host.stop();
    if (repair !== 'roll_back') await host.serve(served.directory);
    else {
      if (earlier !== undefined) await host.serve(earlier.directory);
      else {
        await host.stop();
        sites.delete(name);
      }
      site.releases = site.releases.slice(0, -1);
      await deleteReleases([served]);
    }
    const commit = repair === 'roll_back' ? (earlier?.commit ?? null) : served.commit;
    context.log.info('repaired a site', { site: name, repair, commit });
    return { url: host.url, commit, done: true };
  });
}

async function repairExternally(site: ExternalSite, repair: string, release: string, signal: AbortSignal) {
  const latest = site.releases.at(-1);
  const url = latest?.deployment.url ?? '';
  if (latest?.id !== release) return { url, commit: latest?.commit ?? null, done: false };
  if (repair !== 'roll_back')
    throw new ReferenceFailure('REPAIR_FAILED', {
      why: `The repair ${repair} does not apply to a site that the project's own command deploys.`,
      effect: 'Nothing was done.',
      next: 'Use roll_back, or deploy again.',
    });
  await site.rollBack(signal);
  return { url, commit: site.releases.at(-1)?.commit ?? null, done: true };
}

export const damages = ['process', 'file'] as const;
export const demoSite = 'muster-demo';
export const breakDemoSiteInput = z.object({
  damage: z.enum(damages).describe('process: kill the server; file: empty the index page'),
});

/** Breaks the demo site, and never any other site. Throws `NO_SUCH_SITE`. */
export async function breakDemoSite({ damage }: z.infer<typeof breakDemoSiteInput>): Promise<string> {
  const { host, releases } = found(demoSite);
  if (damage === 'process') {
    const { pid } = host;
    await host.stop();
    return `killed process ${pid}`;
  }
  const page = join(releases.at(-1)!.directory, 'index.html');
  await writeFile(page, '');
  return `emptied ${page}`;
}

/** The relative paths of a release's files that differ from what was deployed. */
export async function damagedFiles(
  { directory, original }: Pick<SiteState['releases'][number], 'directory' | 'original'>,
  files: readonly string[],
): Promise<string[]> {
  const damaged: string[] = [];
  for (const file of files) {
    const expected = await readFile(join(original, file));
    const present = await readFile(join(directory, file)).catch(() => undefined);
    if (present?.equals(expected) !== true) damaged.push(file);
  }
  return damaged;
}

function found(name: string): DeployedSite {
  const site = sites.get(name);
  if (site !== undefined) return site;
  throw noSuchSite(name);
}

function noSuchSite(name: string): ReferenceFailure {
  return new ReferenceFailure('NO_SUCH_SITE', {
    why: `This agent serves no site named ${quoted(name)}: it was never deployed, or the agent has restarted since.`,
    effect: 'Nothing was done.',
    next: 'Deploy it, for example with `muster workflow start pr-deployment`.',
  });
}

function serialized<T>(name: string, work: () => Promise<T>): Promise<T> {
  const mine = (lastOperations.get(name) ?? Promise.resolve()).then(work, work);
  lastOperations.set(name, mine);
  const clear = (): void => {
    if (lastOperations.get(name) === mine) lastOperations.delete(name);
  };
  mine.then(clear, clear);
  return mine;
}

/** Failing to delete a copy does not fail the deployment. */
async function deleteReleases(releases: DeployedSite['releases']): Promise<void> {
  for (const { directory, temporary, original } of releases)
    for (const path of [original, ...(temporary ? [directory] : [])])
      await rm(path, { recursive: true, force: true }).catch(() => undefined);
}

function tooManySites(): ReferenceFailure {
  return new ReferenceFailure('TOO_MANY_SITES', {
    why: `This agent already serves ${maxSites} sites.`,
    effect: 'Nothing was deployed.',
    next: 'Deploy under an existing site name, or restart this agent, which stops all its sites.',
  });
}
