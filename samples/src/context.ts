// The task context of the reference handlers. A handler takes its target commit from its input or from the results of
// its dependencies.

import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Client } from 'muster';
import {
  openRepository,
  pruneBeside,
  quoted,
  ReferenceFailure,
  requireIsolation,
  resolveCommit,
  type SourceRepository,
  settingsOf,
} from 'muster/repositories';
import { z } from 'zod';

/** The part of the SDK's task context that the reference handlers use. */
export interface ReferenceContext {
  /** The task id. */
  readonly id: string;
  /** Aborts when the task is cancelled, times out, or the agent stops. */
  readonly signal: AbortSignal;
  /** Absolute path of a directory that only this task uses. It may be removed when the handler returns. */
  readonly workspace: string;
  /** Set if the work came from outside, as a pull request does. */
  readonly untrusted?: { readonly source: string } | undefined;
  /** `fraction` from 0 to 1. */
  progress(fraction: number, note?: string): Promise<void>;
  readonly log: { info(message: string, fields?: object): void };
  readonly client: Client;
  /** The results of the task's dependencies, by their key in the run. */
  dependencies(): Promise<Record<string, unknown>>;
}

/** URLs are not accepted, so that an input cannot choose a machine for an agent to contact. */
export const repoField = z.string().min(1).max(4096).describe('Absolute path of a local git repository');
export const refField = z.string().min(1).max(255).describe('Branch, tag or commit');
export const headField = refField
  .optional()
  .describe('Commit to work on; default: the `commit` in the result of a dependency');
export const outputDirectoryField = z
  .string()
  .regex(/^\//)
  .max(4096)
  .optional()
  .describe('Absolute path; output files are copied into a subdirectory named after the capability');

/** Included in the result of every capability that works on a commit. */
export const commitFields = {
  repo: z.string().describe('Absolute path of a repository that contains the commit'),
  commit: z.string().describe('Full commit id'),
};

export interface Target {
  readonly source: SourceRepository;
  /** Full commit id. */
  readonly commit: string;
}

/**
 * The commit that a handler works on: `input.head` if given, otherwise the commit in its dependencies' results. Throws
 * `COMMIT_MISSING` if there is none, and `COMMITS_DISAGREE` if two dependencies name different commits.
 */
export async function targetOf(
  input: { readonly repo: string; readonly head?: string | undefined },
  context: ReferenceContext,
): Promise<Target> {
  await pruneBeside(context);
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

/** Call it before a handler executes a commit's code. Throws ISOLATION_UNDECLARED. */
export function checkExecution({ untrusted, client }: ReferenceContext): void {
  if (untrusted !== undefined) requireIsolation(settingsOf(client), `Code from ${quoted(untrusted.source)}`);
}

/**
 * Writes `<outputDirectory>/<capability>/<name>` and returns its absolute path, or `null` without an output directory.
 */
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
    why: 'The input has no `head`, and no dependency has a `commit` in its result.',
    effect: 'There is nothing to work on.',
    next: 'Set `head`, or make the task depend on one that creates a commit, such as apply-change.',
  });
}

function commitsDisagree(
  one: { readonly key: string; readonly commit: string },
  two: { readonly key: string; readonly commit: string },
): ReferenceFailure {
  return new ReferenceFailure('COMMITS_DISAGREE', {
    why: `The dependencies ${quoted(one.key)} and ${quoted(two.key)} name different commits (${one.commit}, ${two.commit}).`,
    effect: 'The target commit is ambiguous, so nothing was done.',
    next: 'Set `head` in the task parameters.',
  });
}
