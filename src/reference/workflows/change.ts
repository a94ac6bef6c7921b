// Resolves the change that a workflow operates on: a repository and two commits. Defaults to the demo repository.
import { randomUUID } from 'node:crypto';
import { mkdir, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Flow } from '../../agent/workflow/flow.js';
import { ReferenceFailure } from '../../repositories/errors.js';
import { defaultBase, fetchCommit, openRepository, resolveCommit } from '../../repositories/repository.js';
import { makeDemoRepository } from '../demo-repository.js';
import { exists } from '../paths.js';

export interface WantedChange {
  readonly repo?: string | undefined;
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

/** `demoHead`: the branch of the demo repository, if no repository is given. */
export async function changeOf(wanted: WantedChange, demoHead: string, flow: Flow): Promise<Change> {
  // Outside the step, because an agent that resumes the workflow needs the repository too.
  const repo = wanted.repo ?? (await demoRepository(flow));
  return flow.step('find the commits', async () => {
    const { signal } = flow.context;
    const source = await openRepository(repo, signal);
    const ref = wanted.head ?? (wanted.repo === undefined ? demoHead : 'HEAD');
    if (wanted.fetch === true) await fetchCommit(source, ref, signal);
    const head = await resolveCommit(source, ref, signal);
    if (wanted.base === null) return { repo: source.path, base: head, head };
    const base =
      wanted.base === undefined
        ? await defaultBase(source, head, signal)
        : await resolveCommit(source, wanted.base, signal);
    return { repo: source.path, base, head };
  });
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
