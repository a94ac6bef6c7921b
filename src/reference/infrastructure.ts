// The deploy-site capability: builds a commit's site, serves it locally and checks its pages. The build executes the
// repository's code.
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { runCommand } from '../repositories/command.js';
import { quoted, ReferenceFailure } from '../repositories/errors.js';
import { checkout } from '../repositories/repository.js';
import { isUntested, runTestsOutput } from './cicd.js';
import {
  commitFields,
  headField,
  outputDirectoryField,
  type ReferenceContext,
  repoField,
  targetOf,
} from './context.js';
import { provideDependencies, readManifest } from './dependencies.js';
import { type WriteDocsOutput, writeDocs, writeDocsInput } from './documentation.js';
import { checkSchema } from './site-health.js';
import { assembleSite, newRelease } from './site-release.js';
import { publish } from './sites.js';

export const deploySiteInput = z.object({
  repo: repoField,
  head: headField,
  name: z
    .string()
    .min(1)
    .max(100)
    .optional()
    .describe('A later deployment with the same name replaces this one; default: the path of the repository'),
  build: z.boolean().default(true).describe('Whether to run the build script of package.json, if there is one'),
  install: z.boolean().default(false).describe('Whether to run npm ci --ignore-scripts if the build needs packages'),
  directory: z
    .string()
    .min(1)
    .max(1024)
    .optional()
    .describe(
      'The directory of the site, relative to the repository; default: the first common one with an index.html',
    ),
  documentation: z
    .boolean()
    .default(false)
    .describe('Whether to write API documentation of the commit too, and serve it with the site'),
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
  served: z.string().describe('What is served: a directory of the repository, or "generated documentation"'),
  directory: z.string().describe('Absolute path of the copy that is served'),
  fileCount: z.int(),
  build: z.string().describe('One sentence about the build'),
  replaced: z.boolean().describe('Whether an earlier deployment was replaced; its URL is kept'),
  checks: z.array(checkSchema).describe('The pages that were checked. If a check fails, the task fails'),
  notes: z.array(z.string()),
});

export type DeploySiteInput = z.infer<typeof deploySiteInput>;
export type DeploySiteOutput = z.infer<typeof deploySiteOutput>;

const testResult = runTestsOutput
  .pick({ status: true, exitCode: true, reason: true })
  .extend({ tests: runTestsOutput.shape.tests.default(null), commit: z.string().optional() });
const objection = z.object({ verdict: z.literal('request_changes'), summary: z.string() });

/**
 * Deploys `head`. The earlier deployment keeps serving until the new one has passed its checks.
 * Throws `TESTS_FAILED`, `BUILD_FAILED`, `NOTHING_TO_DEPLOY`, `UNHEALTHY`, `UNSAFE_PATH`, `TOO_LARGE`,
 * `NOT_A_REPOSITORY`, `UNKNOWN_COMMIT`, `UNSAFE_REF` or `COMMIT_MISSING`.
 */
export async function deploySite(input: DeploySiteInput, context: ReferenceContext): Promise<DeploySiteOutput> {
  const { signal } = context;
  const results = await context.dependencies();
  if (input.requireTests) assertTestsPassed(results);
  const { source, commit } = await targetOf(input, context);
  if (input.requireTests) assertTestsAreCurrent(results, commit);
  const directory = join(context.workspace, 'checkout');
  await checkout({ source, commits: [commit], directory, symlinks: true, signal });
  await context.progress(0.2, 'checked out');

  const build = await buildSite(input, directory, signal);
  await context.progress(0.5, build);
  const release = await newRelease(input.outputDirectory, commit);
  let live = false;
  try {
    const docs = input.documentation ? { docs: await docsOf(source.path, commit, context) } : {};
    const made = await assembleSite({
      checkout: directory,
      wanted: input.directory,
      results: { ...results, ...docs },
      release: release.path,
    });
    const name = input.name ?? source.path;
    const { path, temporary } = release;
    const { url, replaced, checks } = await publish(
      name,
      { id: context.id, repo: source.path, commit, directory: path, temporary, files: made.files },
      signal,
    );
    live = true;
    context.log.info('deployed', { commit, url, files: made.files.length, replaced });
    await context.progress(1, `serving at ${url}`);
    return {
      repo: source.path,
      commit,
      site: name,
      release: context.id,
      url,
      docsUrl: made.docs === null ? null : new URL(made.docs, url).href,
      served: made.served,
      directory: release.path,
      fileCount: made.files.length,
      build,
      replaced,
      checks: [...checks],
      notes: [...made.notes, ...objections(results)],
    };
  } finally {
    if (!live) await rm(release.path, { recursive: true, force: true });
  }
}

function docsOf(repo: string, head: string, context: ReferenceContext): Promise<WriteDocsOutput> {
  const { id, signal, log } = context;
  return writeDocs(writeDocsInput.parse({ repo, head }), {
    id,
    signal,
    log,
    workspace: join(context.workspace, 'documentation'),
    progress: async () => undefined,
    dependencies: async () => ({}),
  });
}

async function buildSite(input: DeploySiteInput, directory: string, signal: AbortSignal): Promise<string> {
  if (!input.build) return 'Not built: `build` is false.';
  if ((await readManifest(directory))?.scripts?.build === undefined) return 'Not built: there is no build script.';
  const packages = await provideDependencies({
    sourcePath: input.repo,
    checkout: directory,
    install: input.install,
    signal,
  });
  if (packages.state === 'missing') return `Not built. ${packages.note}`;
  const result = await runCommand('npm', ['run', 'build'], {
    cwd: directory,
    signal,
    timeoutMs: 300_000,
    headBytes: 2 * 1024,
    tailBytes: 4 * 1024,
    env: { npm_config_update_notifier: 'false' },
  });
  if (result.exitCode === 0) return `Built with npm run build in ${result.durationMs} ms.`;
  throw new ReferenceFailure('BUILD_FAILED', {
    why: `npm run build ${result.timedOut ? 'timed out after 300 s' : 'failed'}: ${result.output.trim().slice(-600)}`,
    effect: 'Nothing was deployed; the earlier deployment is still served.',
    next: 'Fix the build, or deploy with `build: false`.',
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
