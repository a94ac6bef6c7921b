// The deploy-site capability: builds a commit, and either serves its site locally or runs the project's deploy command.
// Invariant: it deploys the commit's own site, or fails with the cause. The commands execute the repository's code.

import { rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Context } from 'muster';
import { checkout, FULL_ID, quoted, ReferenceFailure } from 'muster/repositories';
import { z } from 'zod';
import { isUntested, runTestsOutput } from './cicd.js';
import {
  checkExecution,
  commitFields,
  headField,
  outputDirectoryField,
  type ReferenceContext,
  repoField,
  type Target,
  targetOf,
} from './context.js';
import { installFor } from './dependencies.js';
import { type WriteDocsOutput, writeDocs, writeDocsInput } from './documentation.js';
import { passedVariables } from './external-site.js';
import type { Command } from './project/defaults.js';
import { commandTexts, type Deployment, deploymentOf, textsOf } from './project/deployment.js';
import { baseBranchField, buildDigest, type Project, projectOf } from './project/project.js';
import { directoryField, environmentField } from './project/settings.js';
import { failureOf, runIn, type Shell, shellIn } from './project/shell.js';
import { builtSite, noSite, nothingToDeploy, siteDirectory, stampsOf } from './site-directory.js';
import { checkSchema } from './site-health.js';
import { assembleSite, hasDocs, newRelease } from './site-release.js';
import { lastConfirmed, type Release, SiteStore } from './site-store.js';
import { assertOwnTarget, siteNamesOf, siteOfRemote } from './site-targets.js';
import { DEPLOY_COMMAND, type Destination, externalField, publish, publishExternally, replaceable } from './sites.js';

export const deploySiteInput = z.object({
  repo: repoField,
  head: headField,
  name: z
    .string()
    .min(1)
    .max(100)
    .optional()
    .describe(
      'A later deployment with the same name replaces this one; default: `environment` unless another repository uses it, or the path of the repository',
    ),
  base: baseBranchField,
  environment: environmentField.optional().describe("Such as staging; passed to the project's commands"),
  expectedCommit: z
    .string()
    .regex(FULL_ID, 'must be a full commit id')
    .nullish()
    .describe(
      'Deploy only if this commit is live, or with null, none. Default: what was live when the first attempt began',
    ),
  expectedCommands: commandTexts
    .nullish()
    .describe('Deploy only if the project has these commands, or with null, no `deploy` command'),
  expectedBuild: z
    .string()
    .optional()
    .describe('Set by pr-deployment: a digest of the approved `install`, `build` and `directory`'),
  build: z.boolean().default(true).describe("Whether to run the project's build, if it has one"),
  install: z
    .boolean()
    .optional()
    .describe('Whether to install missing packages; default: only if the project configures its commands'),
  directory: directoryField
    .optional()
    .describe(
      'The directory of the site, relative to the repository; default: as configured, or where the build writes it',
    ),
  documentation: z
    .boolean()
    .default(false)
    .describe('Whether to write API documentation of the commit too, and serve it with the site'),
  requireSite: z
    .boolean()
    .default(false)
    .describe('Whether to fail if the commit has no site, rather than serve only the requested documentation'),
  requireTests: z
    .boolean()
    .default(true)
    .describe('Whether to fail if a dependency reports tests that failed, did not run, or ran on another commit'),
  outputDirectory: outputDirectoryField,
});

export const deploySiteOutput = z.object({
  ...commitFields,
  site: z.string().describe('The site name, for check-site and repair-site'),
  release: z.string().describe('The id of this release, for repair-site'),
  url: z.string(),
  docsUrl: z.string().nullable().describe('URL of the generated documentation, if any'),
  served: z
    .string()
    .describe('What is served: a directory of the repository, "generated documentation" or "deploy command"'),
  directory: z.string().describe('Absolute path of the copy that is served'),
  fileCount: z.int(),
  build: z.string().describe('One sentence about the build'),
  replaced: z.boolean().describe('Whether an earlier deployment was replaced; its URL is kept'),
  checks: z
    .array(checkSchema)
    .describe('The checks of the first 20 files. If one fails, the task fails. check-site checks all files'),
  notes: z.array(z.string()),
  external: externalField,
});

export type DeploySiteInput = z.infer<typeof deploySiteInput>;
export type DeploySiteOutput = z.infer<typeof deploySiteOutput>;

const testResult = runTestsOutput
  .pick({ status: true, exitCode: true, reason: true })
  .extend({ tests: runTestsOutput.shape.tests.default(null), commit: z.string().optional() });
const objection = z.object({ verdict: z.literal('request_changes'), summary: z.string() });

interface Job extends Target, Destination {
  readonly input: DeploySiteInput;
  readonly context: ReferenceContext;
  readonly project: Project;
  /** The directory of the new release. */
  readonly home: string;
  /** Undefined if no build is to run. */
  readonly build: Command | undefined;
  readonly directory: string | undefined;
}
type Deployed = Omit<DeploySiteOutput, 'repo' | 'commit' | 'site' | 'release'>;

/** The live commit of each site. */
type LiveCommits = ReadonlyMap<string, string | null>;

/** What was live when the task's first attempt began. Call it before anything that can fail. */
export async function liveAtFirstAttempt(context: Context): Promise<LiveCommits> {
  const live = await context.once('live commits', async () => {
    // A replay has no record if a version before 0.3 ran the task. Every stored release is newer than that.
    if (context.kind === 'task' && (await context.client.task(context.id))?.deaths) return [];
    return new SiteStore(context)
      .all()
      .map(({ name, releases }) => ({ name, commit: lastConfirmed<Release>(releases)?.commit ?? null }));
  });
  return new Map(live.map(({ name, commit }) => [name, commit]));
}

/** The handler of deploy-site. It does not replace a release that went live after its first attempt began. */
export const deploySiteTask = async (input: DeploySiteInput, context: Context): Promise<DeploySiteOutput> =>
  deploySite(input, context, input.expectedCommit === undefined ? await liveAtFirstAttempt(context) : undefined);

/**
 * Deploys `head`. A site that the agent serves is replaced only after the new one has passed its checks.
 * Throws `TESTS_FAILED`, `PROJECT_INVALID`, `INSTALL_FAILED`, `BUILD_FAILED`, `NOTHING_TO_DEPLOY`, `UNHEALTHY`,
 * `DEPLOY_FAILED`, `RELEASE_BROKEN`, `LIVE_COMMIT_CHANGED`, `COMMANDS_CHANGED`, `ENVIRONMENT_TAKEN`, `UNSAFE_PATH`,
 * `TOO_LARGE`, or an error of `targetOf`.
 */
export async function deploySite(
  input: DeploySiteInput,
  context: ReferenceContext,
  earlier?: LiveCommits,
): Promise<DeploySiteOutput> {
  const results = await context.dependencies();
  checkExecution(context);
  if (input.requireTests) assertTestsPassed(results);
  const { source, commit } = await targetOf(input, context);
  if (input.requireTests) assertTestsAreCurrent(results, commit);
  const { environment } = input;
  const project = await projectOf({ source, commit }, { baseBranch: input.base, environment }, context);
  const deployment = deploymentOf(project);
  if (input.expectedCommands !== undefined && !isDeepStrictEqual(input.expectedCommands, textsOf(deployment)))
    throw commandsChanged();
  if (input.expectedBuild !== undefined && input.expectedBuild !== buildDigest(project)) throw commandsChanged();
  const store = new SiteStore(context);
  const site =
    input.name ??
    siteOfRemote(store, source.path, { deployment, environment }) ??
    defaultSiteName(store, source.path, project);
  const destination = { store, site, expected: earlier ? (earlier.get(site) ?? null) : input.expectedCommit };
  // Fails before the build. Publishing checks again.
  assertOwnTarget(store, { deployment, environment, site });
  replaceable(destination, { id: context.id, commit });
  const claim = { record: store.pathOf(site), project: project.configuration.project };
  claims.add(claim);
  const home = await store.newHome().catch((error) => {
    claims.delete(claim);
    throw error;
  });
  const job: Job = {
    ...destination,
    input,
    context,
    source,
    commit,
    project,
    home,
    build: input.build ? project.build : undefined,
    directory: input.directory ?? project.directory,
  };
  const deploying = deployment === undefined ? serveFiles(job, results) : runDeployment(job, deployment);
  const deployed = await deploying.finally(() => {
    claims.delete(claim);
    return store.discard(home);
  });
  context.log.info('deployed', { commit, url: deployed.url, files: deployed.fileCount, replaced: deployed.replaced });
  await context.progress(1, deployed.external ? 'deployed' : `serving at ${deployed.url}`);
  const notes = [...deployed.notes, ...objections(results)];
  return { repo: source.path, commit, site, release: context.id, ...deployed, notes };
}

/** The sites of the running deployments. A first release is stored only after its build. */
const claims = new Set<{ readonly record: string; readonly project: string }>();

/** The name that already serves the repository, or else the plain one unless another repository has taken it. */
function defaultSiteName(store: SiteStore, repo: string, { configuration }: Project): string {
  const names = siteNamesOf(repo, configuration.environment);
  const isFree = (name: string) =>
    store.get(name) === undefined &&
    ![...claims].some(({ record, project }) => record === store.pathOf(name) && project !== configuration.project);
  return names.find((name) => store.get(name)?.releases.at(-1)?.repo === repo) ?? names.findLast(isFree) ?? names[0]!;
}

/** Throws what `deploySite` would, if the files of the commit already show that there is nothing to deploy. */
export function assertDeployable(project: Project, wanted: string | undefined): void {
  if (deploymentOf(project) !== undefined || project.build !== undefined) return;
  const directory = wanted ?? project.directory;
  const { files } = project.tree;
  if (directory === undefined) {
    if (siteDirectory(files) === undefined) throw noSite(undefined);
    // A file of that name is a symbolic link, which only a checkout resolves.
  } else if (!files.has(join(directory, 'index.html')) && !files.has(directory))
    throw nothingToDeploy(`There is no index.html in ${quoted(directory)}, and the project has no build.`);
}

async function serveFiles(job: Job, results: Record<string, unknown>): Promise<Deployed> {
  const { input, context, source, commit } = job;
  const shell = await prepare(job, context.workspace, job.build === undefined ? [] : [job.build]);
  const before = await stampsOf(shell.checkout);
  const build = await runBuild(job, shell);
  const place = await builtSite(shell.checkout, before, { directory: job.directory, isBuilt: job.build !== undefined });
  // A run that makes this task depend on write-docs asks for that documentation to be published.
  const mayServeDocs = !input.requireSite && (input.documentation || hasDocs(results));
  if (place === undefined && !mayServeDocs) throw noSite(job.build?.text);

  const directory = await newRelease(job.home, input.outputDirectory, commit);
  try {
    const docs = input.documentation ? { docs: await docsOf(source.path, commit, context) } : {};
    const { served, files, ...made } = await assembleSite({
      checkout: shell.checkout,
      place: place?.path,
      results: { ...results, ...docs },
      release: directory,
    });
    const from = place ?? ({ path: served, evidence: 'doubtful' } as const);
    const { url, replaced, checks } = await publish(
      job,
      { id: context.id, repo: source.path, commit, home: job.home, directory, files, from },
      context.signal,
    );
    return {
      url,
      docsUrl: made.docs === null ? null : new URL(made.docs, url).href,
      served,
      directory,
      fileCount: files.length,
      build,
      replaced,
      checks: [...checks],
      notes: [...made.notes],
    };
  } catch (error) {
    await rm(directory, { recursive: true, force: true });
    throw error;
  }
}

async function runDeployment(job: Job, deployment: Deployment): Promise<Deployed> {
  const { context, source, commit, home } = job;
  // Fails before the build if a variable is missing.
  passedVariables(deployment);
  // Not the workspace: health checks and rollbacks need the checkout after this task has ended.
  const shell = await prepare(job, home, [...(job.build === undefined ? [] : [job.build]), deployment.deploy]);
  const build = await runBuild(job, shell);
  const release = { id: context.id, repo: source.path, commit, home, shell, deployment };
  const replaced = await publishExternally(job, release, context.signal);
  return {
    url: deployment.url,
    docsUrl: null,
    served: DEPLOY_COMMAND.path,
    directory: shell.checkout,
    fileCount: 0,
    build,
    replaced,
    checks: [],
    notes: ['The deploy command succeeded, and the health check passed.'],
    external: true,
  };
}

/** Checks the commit out in `home`, with the packages that `commands` need. */
async function prepare(job: Job, home: string, commands: readonly Command[]): Promise<Shell> {
  const { input, context, source, commit, project } = job;
  const { signal } = context;
  const place = shellIn(home, project.timeoutMs);
  const env = {
    DEPLOY_COMMIT: commit,
    DEPLOY_ENVIRONMENT: input.environment ?? '',
    DEPLOY_SITE: job.site,
    DEPLOY_DIRECTORY: resolve(place.checkout, job.directory ?? '.'),
  };
  const shell = { ...place, env };
  await checkout({ source, commits: [commit], directory: shell.checkout, symlinks: true, signal });
  await context.progress(0.2, 'checked out');
  if (commands.length === 0 && !project.install) return shell;
  const packages = await installFor(project, commands, {
    sourcePath: input.repo,
    shell,
    install: input.install,
    signal,
  });
  if (packages.state !== 'missing' || (commands.length === 0 && packages.failed === undefined)) return shell;
  throw new ReferenceFailure('INSTALL_FAILED', {
    why: packages.note,
    effect: 'Nothing was deployed; the earlier deployment is still served.',
    next: packages.failed
      ? "Fix the cause, or configure the project's `install` command."
      : 'Deploy with `install: true`.',
  });
}

/** Returns a sentence about the build. */
async function runBuild({ input, build, context }: Job, shell: Shell): Promise<string> {
  if (build === undefined) return input.build ? 'The project has no build.' : 'Not built: `build` is false.';
  const ran = await runIn(shell, build, context.signal);
  if (!ran.isOk)
    throw new ReferenceFailure('BUILD_FAILED', {
      why: `The build ${failureOf(build, ran)}`,
      effect: 'Nothing was deployed; the earlier deployment is still served.',
      next: 'Fix the build, or deploy with `build: false`.',
    });
  const note = `Built with ${build.text} in ${ran.durationMs} ms.`;
  await context.progress(0.5, note);
  return note;
}

function docsOf(repo: string, head: string, context: ReferenceContext): Promise<WriteDocsOutput> {
  const { id, signal, log, client } = context;
  return writeDocs(writeDocsInput.parse({ repo, head }), {
    id,
    signal,
    log,
    client,
    workspace: join(context.workspace, 'documentation'),
    progress: async () => undefined,
    dependencies: async () => ({}),
  });
}

function commandsChanged(): ReferenceFailure {
  return new ReferenceFailure('COMMANDS_CHANGED', {
    why: "The project's commands or `directory` are no longer those that were approved.",
    effect: 'Nothing was deployed.',
    next: 'Start a new deployment, whose approval shows the current commands.',
  });
}

function assertTestsPassed(results: Record<string, unknown>): void {
  for (const [key, result] of Object.entries(results)) {
    const { data: tests } = testResult.safeParse(result);
    if (tests === undefined || (tests.status === 'passed' && !isUntested(tests))) continue;
    throw new ReferenceFailure('TESTS_FAILED', {
      why: `The tests of ${quoted(key)} did not ${isUntested(tests) ? 'run' : 'pass'}: ${tests.reason}`,
      effect: 'Nothing was deployed; the earlier deployment is still served.',
      next: 'Fix the tests, or deploy with `requireTests: false`.',
    });
  }
}

/** Tests of other commits may be among the results, but they do not replace those of this one. */
function assertTestsAreCurrent(results: Record<string, unknown>, commit: string): void {
  const tested = Object.values(results).flatMap((result) => testResult.safeParse(result).data?.commit ?? []);
  if (tested.length === 0 || tested.includes(commit)) return;
  throw new ReferenceFailure('TESTS_FAILED', {
    why: `The tests ran on commit ${tested[0]}, not on ${commit}.`,
    effect: 'Nothing was deployed; the earlier deployment is still served.',
    next: 'Test this commit, or deploy with `requireTests: false`.',
  });
}

function objections(results: Record<string, unknown>): string[] {
  return Object.entries(results).flatMap(([key, result]) => {
    const parsed = objection.safeParse(result);
    return parsed.success ? [`${key} requests changes: ${parsed.data.summary}`] : [];
  });
}
