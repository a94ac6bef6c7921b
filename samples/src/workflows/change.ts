// Resolves the change that a workflow operates on: a repository and two commits. Defaults to the demo repository.
import { randomUUID } from 'node:crypto';
import { mkdir, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { errorTable, type Flow, MusterError } from 'muster';
import {
  defaultBase,
  fetchCommit,
  openRepository,
  ReferenceFailure,
  remoteCommit,
  resolveCommit,
  type SourceRepository,
} from 'muster/repositories';
import { makeDemoRepository } from '../demo-repository.js';
import { exists } from '../paths.js';
import { fetchWanted, prNumberField, repoUrlField } from '../remote-commit.js';

/** For the input of a workflow that calls changeOf(). */
export const remoteFields = {
  repo_url: repoUrlField.nullish().describe('Instead of `repo`: a clone URL on a host in MUSTER_GIT_HOSTS'),
  pr_number: prNumberField.nullish().describe('With `repo_url`: the pull request whose head is the default of `head`'),
};

export interface WantedChange {
  readonly repo?: string | undefined;
  readonly repo_url?: string | null | undefined;
  readonly pr_number?: number | null | undefined;
  /** If null, there is no comparison and the base is the head commit. */
  readonly base?: string | null | undefined;
  readonly head?: string | undefined;
  /** Fetches `head` from the remote `origin` first. */
  readonly fetch?: boolean | undefined;
}

export interface Change {
  readonly repo: string;
  /** Full commit ids. */
  readonly base: string;
  readonly head: string;
}

const STEP = 'find the commits';

/** `demoHead`: the branch of the demo repository, if no repository is given. */
export async function changeOf(wanted: WantedChange, demoHead: string, flow: Flow): Promise<Change> {
  const { repo_url, pr_number } = wanted;
  if (repo_url != null && wanted.repo !== undefined) throw invalidInput('it has both repo and repo_url');
  if (repo_url == null && pr_number != null) throw invalidInput('pr_number requires repo_url');
  if (repo_url != null)
    return flow.step(STEP, async () => {
      const { signal } = flow.context;
      const { source, commit } = await fetchWanted({ repo_url, pr_number, ref: wanted.head }, flow.context);
      return withBase(source, commit, wanted, signal, (base) => remoteCommit(source, base, signal));
    });
  // Outside the step, because an agent that resumes the workflow needs the repository too.
  const repo = wanted.repo ?? (await demoRepository(flow));
  return flow.step(STEP, async () => {
    const { signal } = flow.context;
    const source = await openRepository(repo, signal);
    const ref = wanted.head ?? (wanted.repo === undefined ? demoHead : 'HEAD');
    if (wanted.fetch === true) await fetchCommit(source, ref, signal);
    const head = await resolveCommit(source, ref, signal);
    return withBase(source, head, wanted, signal, (base) => resolveCommit(source, base, signal));
  });
}

async function withBase(
  source: SourceRepository,
  head: string,
  { base }: WantedChange,
  signal: AbortSignal,
  resolve: (base: string) => Promise<string>,
): Promise<Change> {
  if (base === null) return { repo: source.path, base: head, head };
  return {
    repo: source.path,
    base: await (base === undefined ? defaultBase(source, head, signal) : resolve(base)),
    head,
  };
}

/** All workflows on this machine share one demo repository, whose commits are deterministic. */
async function demoRepository({ context }: Flow): Promise<string> {
  const place = join(dirname(context.workspace), 'muster-demo-repository');
  if (await exists(place)) return place;
  const made = `${place}-${randomUUID()}`;
  await mkdir(dirname(made), { recursive: true });
  await makeDemoRepository(made, context.signal);
  try {
    await rename(made, place);
  } catch (cause) {
    // Another workflow created it first.
    await rm(made, { recursive: true, force: true });
    if (!(await exists(place))) throw notMade(place, cause);
  }
  return place;
}

function notMade(place: string, cause: unknown): ReferenceFailure {
  const explanation = {
    why: `The demo repository could not be created in ${place}: ${cause}.`,
    effect: 'There is nothing to work on.',
    next: 'Set `repo` in the input.',
  };
  return new ReferenceFailure('GIT_FAILED', explanation, cause);
}

function invalidInput(problem: string): MusterError {
  const message = `The input is not valid: ${problem}. Nothing was done.`;
  return new MusterError('INVALID_INPUT', errorTable.get('INVALID_INPUT')!, message);
}
