// Publishes, checks and repairs the sites of this agent. Invariant: a release replaces only the commit that its
// deployment expects to be live.
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { quoted, ReferenceFailure } from 'muster/repositories';
import { z } from 'zod';
import type { ReferenceContext } from './context.js';
import { ExternalSite } from './external-site.js';
import { copyFiles } from './paths.js';
import { mayReplace, nothingToDeploy, type SiteDirectory } from './site-directory.js';
import { checkHealth, type HealthCheck, problemSchema, siteProblems } from './site-health.js';
import { SiteHost } from './site-host.js';
import { startSite } from './site-server.js';
import {
  type ExternalRelease,
  lastConfirmed,
  type Release,
  type ServedRelease,
  type ServedSite,
  type Site,
  SiteStore,
  type StoreContext,
  TRANSIENT_SITES,
} from './site-store.js';
import { assertOwnTarget } from './site-targets.js';

/** Where a release goes. */
export interface Destination {
  readonly store: SiteStore;
  readonly site: string;
  /** The commit that must be live. Null: none. Undefined: any. */
  readonly expected: string | null | undefined;
}

export const DEPLOY_COMMAND: SiteDirectory = { path: 'deploy command', evidence: 'built' };
const maxSites = 50;
/** The server of each site, by the path of its record. */
const hosts = new Map<string, SiteHost>();
/** The latest operation on each site. The next operation waits for it. */
const lastOperations = new Map<string, Promise<unknown>>();

/**
 * Returns the site that the release would replace. A commit that is live already may be deployed again.
 * Throws `LIVE_COMMIT_CHANGED` or `TOO_MANY_SITES`.
 */
export function replaceable(
  { store, site: name, expected }: Destination,
  { id, commit }: Pick<Release, 'id' | 'commit'>,
): Site | undefined {
  const site = store.get(name);
  if (site === undefined && store.all().length >= maxSites) throw tooManySites(store);
  const live = lastConfirmed<Release>(site?.releases);
  if (expected === undefined || expected === (live?.commit ?? null) || live?.id === id || live?.commit === commit)
    return site;
  const named = (each: string | null | undefined) => (each == null ? 'no commit' : `commit ${each}`);
  throw new ReferenceFailure('LIVE_COMMIT_CHANGED', {
    why: `The deployment expects ${named(expected)} to be live at ${quoted(name)}, but ${named(live?.commit)} is.`,
    effect: 'Nothing was deployed.',
    next: `Start a new deployment if commit ${commit} is still wanted.`,
  });
}

/**
 * Serves a release after it has passed its checks at a temporary address. Until then, or if the checks fail, the
 * previous release is served.
 */
export async function publish(
  destination: Destination,
  release: Omit<ServedRelease, 'original'>,
  signal: AbortSignal,
): Promise<{ readonly url: string; readonly replaced: boolean; readonly checks: readonly HealthCheck[] }> {
  const { store, site: name } = destination;
  const candidate = await startSite(release.directory);
  let checks: readonly HealthCheck[];
  try {
    checks = await checkHealth(candidate.url, release.directory, release.files, signal);
  } finally {
    await candidate.stop();
  }
  return serialized(store, name, async () => {
    signal.throwIfAborted();
    const site = replaceable(destination, release);
    const from = site?.kind === 'external' ? DEPLOY_COMMAND : site?.releases.at(-1)?.from;
    if (from !== undefined && !mayReplace(from, release.from))
      throw nothingToDeploy(
        `The live site comes from ${quoted(from.path)}, but the commit has only ${quoted(release.from.path)}.`,
      );
    const live = site?.kind === 'served' ? site : undefined;
    const original = join(release.home, 'original');
    await copyFiles(release.directory, release.files, original);
    const releases = [...(live?.releases ?? []).filter(({ id }) => id !== release.id), { ...release, original }];
    const { url } = await serve(store, { kind: 'served', name, url: live?.url ?? '', releases });
    return { url, replaced: live !== undefined, checks };
  });
}

/**
 * Deploys a release with the project's commands. Resolves to whether it replaced an earlier one. Throws `DEPLOY_FAILED`,
 * `RELEASE_BROKEN` or `ENVIRONMENT_TAKEN`.
 */
export function publishExternally(
  destination: Destination,
  release: ExternalRelease,
  signal: AbortSignal,
): Promise<boolean> {
  const { store, site: name } = destination;
  const { deployment, shell } = release;
  const deploy = () =>
    serialized(store, name, async () => {
      assertOwnTarget(store, { deployment, site: name, environment: shell.env?.DEPLOY_ENVIRONMENT || undefined });
      const site = replaceable(destination, release);
      if (site?.kind !== 'served') await externalSite(store, name, site?.releases ?? []).deploy(release, signal);
      else {
        // The agent keeps serving the site unless the command succeeds.
        const first = new ExternalSite([], async () => undefined);
        await first.deploy(release, signal);
        await stopServing(store, name);
        await store.save({ kind: 'external', name, releases: first.releases });
      }
      return lastConfirmed<Release>(site?.releases) !== undefined;
    });
  // Two environments that claim one target concurrently have different site names.
  return deployment.hasOneTarget ? serialized(store, `\0${deployment.project}`, deploy) : deploy();
}

const externalSite = (store: SiteStore, name: string, releases: readonly ExternalRelease[]): ExternalSite =>
  new ExternalSite(releases, (kept) => store.save({ kind: 'external', name, releases: kept }));

/** Serves the site's last release, and stores the site. */
async function serve(store: SiteStore, site: ServedSite): Promise<SiteHost> {
  const host = hosts.getOrInsertComputed(store.pathOf(site.name), () => new SiteHost(site.url));
  await host.serve(site.releases.at(-1)!.directory);
  await store.save({ ...site, url: host.url });
  return host;
}

/** Starts the site's server if this process has never run it. A server that has exited is left for a repair. */
const hostOf = async (store: SiteStore, site: ServedSite): Promise<SiteHost> =>
  hosts.get(store.pathOf(site.name)) ?? serve(store, site);

async function stopServing(store: SiteStore, name: string): Promise<void> {
  await hosts.get(store.pathOf(name))?.stop();
  hosts.delete(store.pathOf(name));
}

/** Serves the stored sites again after a restart. `warn` is called for each site that does not start. */
export async function resumeDeployments(context: StoreContext, warn: (line: string) => void): Promise<void> {
  const store = new SiteStore(context);
  for (const { name } of store.all((error) => warn(`${error}`)))
    await serialized(store, name, async () => {
      const site = store.get(name);
      if (site?.kind === 'served') await hostOf(store, site);
    }).catch((error) => warn(`The site ${quoted(name)} did not start. ${error}`));
}

/** Stops the servers of this process. The releases stay stored. May be called at any time, and repeatedly. */
export async function stopDeployments(): Promise<void> {
  const all = [...hosts.values()];
  hosts.clear();
  await Promise.all(all.map((host) => host.stop()));
  await rm(TRANSIENT_SITES, { recursive: true, force: true });
}

export const siteNames = (context: StoreContext): string[] => new SiteStore(context).all().map(({ name }) => name);
export const servedRelease = (name: string, context: StoreContext): Release | undefined =>
  new SiteStore(context).get(name)?.releases.at(-1);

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
  unconfirmed: z
    .boolean()
    .optional()
    .describe('Its deployment or rollback failed or was interrupted, so it may or may not be live'),
});

export const checkSiteInput = z.object({
  site: siteField,
  allowMissing: z
    .boolean()
    .optional()
    .describe('Whether an unknown site gives a result without releases, not an error'),
  repo: z.string().optional().describe('With `allowMissing`: the site of another repository counts as unknown'),
  releasesOnly: z.boolean().optional().describe('Whether to skip the health check. `isHealthy` is then false'),
});
export const checkSiteOutput = z.object({
  site: z.string(),
  url: z.string(),
  isHealthy: z.boolean(),
  problems: z.array(problemSchema).describe('At most 50'),
  pid: z.int().nullable().describe('The server process; null if it has exited'),
  log: z.string().describe('The tail of the server log'),
  releases: z
    .array(releaseSchema)
    .describe('Those of the last 3 commits; the last one is served unless it is unconfirmed'),
  external: externalField,
});
export type SiteState = z.infer<typeof checkSiteOutput>;

/** Requests a site's pages and reports its health. Throws `NO_SUCH_SITE`. */
export async function checkSite(
  { site: name, allowMissing, repo, releasesOnly }: z.infer<typeof checkSiteInput>,
  context: ReferenceContext,
): Promise<SiteState> {
  const store = new SiteStore(context);
  return serialized(store, name, async () => {
    const latest = store.get(name)?.releases.at(-1);
    const unchecked = { site: name, url: '', isHealthy: false, problems: [], pid: null, log: '', releases: [] };
    if (allowMissing && (latest === undefined || latest.repo !== (repo ?? latest.repo))) return unchecked;
    const site = found(store, name);
    const stored = { ...unchecked, ...storedState(site) };
    if (releasesOnly) return stored;
    const checked = await (site.kind === 'external'
      ? externalHealth(externalSite(store, name, site.releases), context.signal)
      : servedHealth(site, await hostOf(store, site), context.signal));
    return { ...stored, ...checked, isHealthy: checked.problems.length === 0 };
  });
}

function storedState(site: Site): Pick<SiteState, 'url' | 'releases' | 'external'> {
  if (site.kind === 'served')
    return { url: site.url, releases: site.releases.map((release) => releaseSchema.parse(release)) };
  const releases = site.releases.map(({ shell: { checkout }, ...release }) =>
    releaseSchema.parse({ ...release, directory: checkout, original: checkout }),
  );
  return { url: site.releases.at(-1)!.deployment.url, releases, external: true };
}

async function servedHealth({ releases }: ServedSite, host: SiteHost, signal: AbortSignal) {
  const { original, files } = releases.at(-1)!;
  const problems = await siteProblems(host.url, original, files, signal);
  return { url: host.url, problems, pid: host.pid ?? null, log: host.log };
}

async function externalHealth(site: ExternalSite, signal: AbortSignal): Promise<Pick<SiteState, 'problems' | 'log'>> {
  const what = await site.problem(signal);
  return {
    problems: what === undefined ? [] : [{ kind: 'unreachable', path: '/', what: what.replace(/\.$/, '') }],
    log: what ?? '',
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
  const store = new SiteStore(context);
  return serialized(store, name, async () => {
    const site = found(store, name);
    if (site.kind === 'external')
      return repairExternally(externalSite(store, name, site.releases), repair, release, context.signal);
    const served = site.releases.at(-1)!;
    const host = await hostOf(store, site);
    if (served.id !== release) return { url: host.url, commit: served.commit, done: false };
    const earlier = site.releases.at(-2);
    if (repair === 'restore_files') await copyFiles(served.original, served.files, served.directory);
    if (repair === 'restart') await host.stop();
    const repaired = repair === 'roll_back' ? { ...site, releases: site.releases.slice(0, -1) } : site;
    if (repaired.releases.length > 0) await serve(store, repaired);
    else {
      await stopServing(store, name);
      await store.save(repaired);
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
export async function breakDemoSite(
  { damage }: z.infer<typeof breakDemoSiteInput>,
  context: StoreContext,
): Promise<string> {
  const store = new SiteStore(context);
  const site = found(store, demoSite);
  if (site.kind !== 'served') throw noSuchSite(demoSite);
  if (damage === 'process') {
    const host = await hostOf(store, site);
    const { pid } = host;
    await host.stop();
    return `killed process ${pid}`;
  }
  const page = join(site.releases.at(-1)!.directory, 'index.html');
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

function found(store: SiteStore, name: string): Site {
  const site = store.get(name);
  if (site !== undefined) return site;
  const ofRepository = store.all().filter(({ releases }) => releases.at(-1)!.repo === name);
  if (ofRepository.length === 0) throw noSuchSite(name);
  throw new ReferenceFailure('NO_SUCH_SITE', {
    why: `No site is named ${quoted(name)}. That repository is deployed under another name.`,
    effect: 'Nothing was done.',
    next: `Set \`site\` to ${ofRepository.map((each) => JSON.stringify(each.name)).join(' or ')}.`,
  });
}

function noSuchSite(name: string): ReferenceFailure {
  return new ReferenceFailure('NO_SUCH_SITE', {
    why: `This agent serves no site named ${quoted(name)}: it was never deployed, or the agent has another WORKSPACE_DIR now.`,
    effect: 'Nothing was done.',
    next: 'Deploy it, for example with `muster workflow start pr-deployment`.',
  });
}

function serialized<T>(store: SiteStore, name: string, work: () => Promise<T>): Promise<T> {
  const key = store.pathOf(name);
  const mine = (lastOperations.get(key) ?? Promise.resolve()).then(work, work);
  lastOperations.set(key, mine);
  const clear = (): void => {
    if (lastOperations.get(key) === mine) lastOperations.delete(key);
  };
  mine.then(clear, clear);
  return mine;
}

function tooManySites({ directory }: SiteStore): ReferenceFailure {
  return new ReferenceFailure('TOO_MANY_SITES', {
    why: `This agent already has ${maxSites} sites.`,
    effect: 'Nothing was deployed.',
    next: `Deploy under an existing site name, or delete the JSON files of unused sites in ${directory}, and restart this agent.`,
  });
}
