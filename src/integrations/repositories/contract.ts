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

/** Whether exactly one of the two fields is set. */
export const hasOneRepository = ({ repo, repo_url }: RepositoryName): boolean =>
  (repo === undefined) !== (repo_url === undefined);
