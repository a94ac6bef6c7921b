// How an input names a repository.
import { z } from 'zod';

/** Names a repository by one of its two fields. */
export interface RepositoryName {
  /** The absolute path of a local repository. */
  readonly repo?: string | undefined;
  /** A URL that MUSTER_GIT_HOSTS allows. */
  readonly repo_url?: string | undefined;
}

/** The fields `repo` and `repo_url`, for the schema of an input. */
export const repositoryFields = {
  repo: z.string().min(1).max(4096).optional().describe('Absolute path of a local git repository'),
  repo_url: z.string().min(1).max(2048).optional().describe('Instead of `repo`: a URL that MUSTER_GIT_HOSTS allows'),
};

/** The arguments of `.refine()` that require exactly one of the two fields. */
export const hasOneRepository = [
  (input: RepositoryName) => (input.repo === undefined) !== (input.repo_url === undefined),
  { error: 'set either `repo` or `repo_url`' },
] as const;
