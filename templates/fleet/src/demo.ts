// Stand-ins for git, the test machines and the forge that hosts the repositories. They touch nothing.
import type { PullRequest, Services } from './handlers.ts';

/** Each name is that of a repository. */
export interface Trouble {
  /** It has nothing to upgrade. */
  current?: string;
  /** Its upgrade needs an approval. */
  major?: string;
  /** One of its tests fails. */
  flaky?: string;
  /** Its main branch is called 'trunk'. */
  renamed?: string;
  isForgeDown?: () => boolean;
}

export const TROUBLE: Trouble = { current: 'docs', major: 'mobile', flaky: 'search', renamed: 'ledger' };

const httpError = (status: number, message: string) => Object.assign(new Error(message), { status });

export function demoServices(
  sleep: (ms: number) => Promise<void>,
  trouble: Trouble,
): Services & { opened: PullRequest[] } {
  const opened: PullRequest[] = [];
  return {
    opened,
    async findOutdated(repo) {
      await sleep(200);
      return { packages: repo === trouble.current ? [] : ['left-pad'], isMajor: repo === trouble.major };
    },
    pushUpgrade: () => sleep(400),
    async runTests(repo) {
      await sleep(3000);
      return repo === trouble.flaky ? ['ranks results by date'] : [];
    },
    async openPullRequest(request) {
      const { repo, base } = request;
      if (trouble.isForgeDown?.()) throw httpError(503, 'The forge is unavailable');
      if (base !== (repo === trouble.renamed ? 'trunk' : 'main'))
        throw httpError(422, `${repo} has no branch '${base}'`);
      return `https://forge.example/${repo}/pull/${opened.push(request)}`;
    },
  };
}
