// The task context that the reference handlers use, and how they find the commit to work on: in their input, or in the results of the tasks
// they depend on.
import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { z } from 'zod';
import { quoted, ReferenceFailure } from './errors.js';
import { openRepository, resolveCommit, type SourceRepository } from './repository.js';

/** The part of the SDK's task context that the reference handlers use. */
export interface ReferenceContext {
  /** The id of the task. */
  readonly id: string;
  /** Aborts when the task is cancelled, times out, or the agent stops. */
  readonly signal: AbortSignal;
  /** Absolute path of a directory that only this task uses. It may be removed when the handler returns. */
  readonly workspace: string;
  /** `fraction` from 0 to 1. */
  progress(fraction: number, note?: string): Promise<void>;
  readonly log: { info(message: string, fields?: object): void };
  /** Outputs of the tasks this one depends on, by their key in the run. */
  dependencies(): Promise<Record<string, unknown>>;
}

/** Only local repositories, no URLs, so that an agent never contacts other machines. */
export const repoField = z.string().min(1).max(4096).describe('Absolute path of a local git repository');
export const refField = z.string().min(1).max(255).describe('Branch, tag or commit');
export const headField = refField
  .optional()
  .describe('Commit to work on; default: the `commit` in the result of a task this one depends on');
export const outputDirectoryField = z
  .string()
  .regex(/^\//)
  .max(4096)
  .optional()
  .describe('Absolute path; produced files are copied into a folder in it, named after the capability');

/** In the result of every reference capability. */
export const commitFields = {
  repo: z.string().describe('Absolute path of a repository that has the commit'),
  commit: z.string().describe('Full commit id'),
};

export interface Target {
  readonly source: SourceRepository;
  /** Full commit id. */
  readonly commit: string;
}

/**
 * The commit a handler works on: `input.head` if given, else the one in the results of its dependencies.
 * Throws `COMMIT_MISSING` if there is none, and `COMMITS_DISAGREE` if two dependencies name different ones.
 */
export async function targetOf(
  input: { readonly repo: string; readonly head?: string | undefined },
  context: ReferenceContext,
): Promise<Target> {
  const open = async (repo: string, head: string): Promise<Target> => {
    const source = await openRepository(repo, context.signal);
    return { source, commit: await resolveCommit(source, head, context.signal) };
  };
  if (input.head !== undefined) return open(input.repo, input.head);
  const named = Object.entries(await context.dependencies()).flatMap(([key, result]) => {
    const parsed = dependencyResult.safeParse(result);
    return parsed.success ? [{ key, ...parsed.data }] : [];
  });
  const first = named[0];
  if (first === undefined) throw commitMissing();
  const other = named.find((each) => each.commit !== first.commit);
  if (other !== undefined) throw commitsDisagree(first, other);
  return open(first.repo ?? input.repo, first.commit);
}

/** Writes a file to `<outputDirectory>/<capability>/<name>`, and returns its absolute path; `null` without an output directory. */
export async function deliver(
  outputDirectory: string | undefined,
  capability: string,
  name: string,
  body: string,
): Promise<string | null> {
  if (outputDirectory === undefined) return null;
  const path = join(outputDirectory, capability, name);
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, body);
  return path;
}

const dependencyResult = z.object({ commit: z.string().min(1), repo: z.string().min(1).optional() });

function commitMissing(): ReferenceFailure {
  return new ReferenceFailure('COMMIT_MISSING', {
    why: 'The input has no `head`, and no task this one depends on has a `commit` in its result.',
    effect: 'There is nothing to work on.',
    next: 'Give `head`, or make the task depend on one that creates a commit, such as apply-change.',
  });
}

function commitsDisagree(
  one: { readonly key: string; readonly commit: string },
  two: { readonly key: string; readonly commit: string },
): ReferenceFailure {
  return new ReferenceFailure('COMMITS_DISAGREE', {
    why: `The dependencies ${quoted(one.key)} and ${quoted(two.key)} name different commits (${one.commit}, ${two.commit}).`,
    effect: 'It is not clear which one to use, so nothing was done.',
    next: 'Give `head` in the parameters of this task.',
  });
}
