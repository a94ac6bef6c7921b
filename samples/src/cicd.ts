// The run-tests capability: checks out a commit into the task's workspace and runs its tests. This executes the
// repository's code with the agent's permissions, so use it only for trusted repositories.

import { join, resolve } from 'node:path';
import { checkout, quoted, ReferenceFailure } from 'muster/repositories';
import { z } from 'zod';
import {
  checkExecution,
  commitFields,
  deliver,
  headField,
  outputDirectoryField,
  type ReferenceContext,
  repoField,
  targetOf,
} from './context.js';
import { type Dependencies, installFor } from './dependencies.js';
import type { Command } from './project/defaults.js';
import { deploymentOf } from './project/deployment.js';
import { baseBranchField, type Project, projectOf } from './project/project.js';
import { directoryField, environmentField } from './project/settings.js';
import { runIn, type Shell, shellIn } from './project/shell.js';
import { removeNewFiles, stampsOf } from './site-directory.js';
import { siteFailures } from './site-trial.js';
import { testCounts, testCountsSchema } from './test-counts.js';

export const runTestsInput = z.object({
  repo: repoField,
  head: headField,
  base: baseBranchField,
  install: z
    .boolean()
    .optional()
    .describe('Whether to install missing packages; default: only if the project configures its commands'),
  command: z
    .array(z.string().max(4096))
    .min(1)
    .max(64)
    .optional()
    .describe('The command to run instead of the project\'s tests; the first item must be "node" or "npm"'),
  build: z.boolean().optional().describe("Whether the project's build must succeed too"),
  site: z
    .boolean()
    .optional()
    .describe('With `build`: whether the site must pass its health checks too, unless a `deploy` command deploys it'),
  directory: directoryField.optional().describe('The directory of the site; default: as for deploy-site'),
  environment: environmentField.optional().describe('Passed to the build'),
  timeoutMs: z.int().min(1_000).max(3_600_000).optional().describe("Default: the project's limit, or 10 minutes"),
  outputDirectory: outputDirectoryField,
});

export const runTestsOutput = z.object({
  ...commitFields,
  status: z
    .enum(['passed', 'failed', 'timed_out', 'checked', 'not_run'])
    .describe(
      'failed: the installation, the tests, the build or the site failed; not_run: there are no tests, or their packages are missing; checked: only from earlier versions',
    ),
  reason: z.string().describe('One sentence that explains the status'),
  command: z.array(z.string()).describe('The command that was run'),
  exitCode: z.int().nullable(),
  tests: testCountsSchema.nullable().describe('Set if the output comes from node --test, jest, pytest or unittest'),
  dependencies: z.string().describe('Where the packages came from'),
  output: z.string().describe('stdout and stderr, at most about 40 KiB; longer output is truncated in the middle'),
  truncated: z.boolean(),
  durationMs: z.int(),
  files: z.array(z.string()).describe('Absolute paths of files written'),
});

export type RunTestsInput = z.infer<typeof runTestsInput>;
export type RunTestsOutput = z.infer<typeof runTestsOutput>;

type Verdict = Omit<RunTestsOutput, 'repo' | 'commit' | 'dependencies' | 'files'>;

/**
 * Runs the tests of `head`. Failed tests are a result (`status: 'failed'`), not an error.
 * Throws `COMMAND_NOT_ALLOWED`, `PROJECT_INVALID`, `NOT_A_REPOSITORY`, `UNKNOWN_COMMIT`, `UNSAFE_REF` or `COMMIT_MISSING`.
 */
export async function runTests(input: RunTestsInput, context: ReferenceContext): Promise<RunTestsOutput> {
  const { signal } = context;
  checkExecution(context);
  if (input.command !== undefined) assertAllowed(input.command);
  const { source, commit } = await targetOf(input, context);
  const project = await projectOf(
    { source, commit },
    { baseBranch: input.base, environment: input.site ? input.environment : undefined },
    context,
  );
  const hasSite = input.build && input.site && deploymentOf(project) === undefined;
  const directory = input.directory ?? project.directory;
  const shell = { ...shellIn(context.workspace, project.timeoutMs), env: { DEPLOY_COMMIT: commit } };
  await checkout({ source, commits: [commit], directory: shell.checkout, symlinks: true, signal });
  await context.progress(0.2, 'checked out');

  const given = input.command && ({ argv: input.command, text: input.command.join(' '), needs: 'npm' } as const);
  const command = given ?? project.test;
  const build = input.build ? project.build : undefined;
  const commands = [command, build].filter((each) => each !== undefined);
  const packages: Dependencies =
    commands.length === 0
      ? { state: 'none', note: 'No packages are needed.' }
      : await installFor(project, commands, { sourcePath: input.repo, shell, install: input.install, signal });
  await context.progress(0.3, packages.note);
  const untested = hasSite ? await stampsOf(shell.checkout) : undefined;
  let verdict: Verdict;
  if (packages.failed !== undefined) verdict = notInstalled(packages.failed);
  else if (command === undefined) verdict = notRun(whyNoTests(project));
  // The caller's own command may need no packages.
  else if (packages.state === 'missing' && given === undefined) verdict = notRun(packages.note);
  else verdict = await run(command, { ...shell, timeoutMs: input.timeoutMs ?? shell.timeoutMs }, signal);
  // As in a deployment, the build and the site do not see what the tests have written.
  const unbuilt = untested && (await removeNewFiles(shell.checkout, untested));
  const canBuild = build === undefined || packages.state !== 'missing';
  if (build !== undefined && canBuild && !haveFailed(verdict)) {
    const env = {
      ...shell.env,
      DEPLOY_ENVIRONMENT: input.environment ?? '',
      DEPLOY_DIRECTORY: resolve(shell.checkout, directory ?? '.'),
    };
    const built = await run(build, { ...shell, env }, signal);
    if (haveFailed(built)) verdict = { ...built, reason: `The build ${quoted(build.text)} failed. ${built.reason}` };
  }
  if (unbuilt !== undefined && canBuild && !haveFailed(verdict)) {
    const copy = join(context.workspace, 'site');
    const failures = await siteFailures({ checkout: shell.checkout, unbuilt, directory, build, copy }, signal);
    if (failures.length > 0)
      verdict = {
        ...verdict,
        status: 'failed',
        reason: `The site is broken. ${failures[0]}`,
        output: failures.join('\n'),
      };
  }
  const log = await deliver(input.outputDirectory, 'run-tests', 'output.txt', verdict.output);
  context.log.info('ran tests', { commit, status: verdict.status, ...verdict.tests });
  await context.progress(1, verdict.reason);
  return { repo: source.path, commit, dependencies: packages.note, ...verdict, files: log === null ? [] : [log] };
}

export const haveFailed = ({ status }: Pick<RunTestsOutput, 'status'>): boolean =>
  status === 'failed' || status === 'timed_out';

/**
 * Whether the result has neither a failure nor a passing test. A test command can succeed without finding any tests.
 */
export function isUntested({ status, tests }: Pick<RunTestsOutput, 'status' | 'tests'>): boolean {
  return status === 'checked' || status === 'not_run' || (status === 'passed' && tests?.passed === 0);
}

async function run(command: Command, shell: Shell, signal: AbortSignal): Promise<Verdict> {
  const { exitCode, timedOut, isOk, ending, output, truncated, durationMs } = await runIn(shell, command, signal);
  const tests = testCounts(output);
  const counted =
    tests === null || timedOut ? 'The' : `${tests.passed} of ${tests.total} tests passed, ${tests.failed} failed; the`;
  return {
    status: timedOut ? 'timed_out' : isOk ? 'passed' : 'failed',
    reason: `${counted} command ${ending}.`,
    command: [...command.argv],
    exitCode,
    tests,
    output,
    truncated,
    durationMs,
  };
}

const whyNoTests = ({ settings }: Project): string =>
  settings.test === false ? 'The project is configured to run no tests.' : 'The commit has no test script.';

function notRun(reason: string): Verdict {
  return {
    status: 'not_run',
    reason,
    command: [],
    exitCode: null,
    tests: null,
    output: '',
    truncated: false,
    durationMs: 0,
  };
}

function notInstalled(failed: NonNullable<Dependencies['failed']>): Verdict {
  const { text, ending, exitCode, timedOut, output, truncated, durationMs } = failed;
  return {
    ...notRun(`The packages could not be installed: ${quoted(text)} ${ending}.`),
    status: timedOut ? 'timed_out' : 'failed',
    exitCode,
    output,
    truncated,
    durationMs,
  };
}

function assertAllowed(command: readonly string[]): void {
  const program = command[0]!;
  if (['node', 'npm'].includes(program) && !command.some((part) => part.includes('\0'))) return;
  throw new ReferenceFailure('COMMAND_NOT_ALLOWED', {
    why: `${quoted(program)} is not a program this agent runs.`,
    effect: 'Nothing was run.',
    next: 'Start `command` with "node" or "npm", or configure the project\'s `test` command instead.',
  });
}
