// The four tasks of a repository's run: scan, upgrade, test, and open a pull request.
import { capability, NonRetryableError } from 'muster';
import { z } from 'zod';

/** The outside world. src/demo.ts has a stand-in. */
export interface Services {
  findOutdated(repo: string): Promise<{ packages: string[]; isMajor: boolean }>;
  /** Creates or overwrites the branch. */
  pushUpgrade(repo: string, branch: string, packages: string[]): Promise<void>;
  /** Resolves to the names of the failed tests. */
  runTests(repo: string, branch: string): Promise<string[]>;
  /** Resolves to its URL. Runs again with the same key if a crash interrupts it. */
  openPullRequest(request: PullRequest, idempotencyKey: string): Promise<string>;
}

export interface PullRequest {
  repo: string;
  base: string;
  branch: string;
  isDraft: boolean;
}

const input = z.object({ repo: z.string() });

const scan = capability('scan', { input, output: z.object({ packages: z.array(z.string()), isMajor: z.boolean() }) });
const upgrade = capability('upgrade', { input, output: z.object({ branch: z.string() }) });
const test = capability('test', { input, output: z.literal('passed'), timeoutMs: 30 * 60_000 });
const pr = capability('open-pr', { input: input.extend({ base: z.string() }), output: z.object({ url: z.string() }) });

export const createHandlers = (services: Services) => ({
  scan: scan.handle(async ({ repo }, context) => {
    const outdated = await services.findOutdated(repo);
    // The later tasks are skipped too, and the run completes.
    return outdated.packages.length === 0 ? context.skip('Nothing is outdated.') : outdated;
  }),

  upgrade: upgrade.handle(async ({ repo }, context) => {
    const { packages, isMajor } = await context.dependency('scan', scan);
    const question = `Upgrade ${packages.join(', ')} in ${repo} to a new major version?`;
    if (isMajor && !(await context.approval('major', { question }))) return context.skip('The upgrade was refused.');
    const branch = `upgrade/${context.run}`;
    await services.pushUpgrade(repo, branch, packages);
    return { branch };
  }),

  test: test.handle(async ({ repo }, context) => {
    const { branch } = await context.dependency('upgrade', upgrade);
    const failed = await services.runTests(repo, branch);
    // Any other error, such as that of a lost test machine, is retried.
    if (failed.length > 0) throw new NonRetryableError(`Tests failed: ${failed.join(', ')}`);
    return 'passed' as const;
  }),

  pr: pr.handle(async ({ repo, base }, context) => {
    const { branch } = await context.dependency('upgrade', upgrade);
    // The tests have no result if an operator has skipped them.
    const isDraft = !('test' in (await context.dependencies()));
    // During an outage the task waits without using attempts, and the breaker stops the calls of all agents.
    const url = await context.breaker('forge', () =>
      services.openPullRequest({ repo, base, branch, isDraft }, context.id),
    );
    return { url };
  }),
});
