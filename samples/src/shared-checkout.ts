// Shares one checkout among an agent's concurrent tasks that read the same commit.
import { mkdtemp, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { checkout, listFiles, type SourceRepository } from 'muster/repositories';
import type { ReferenceContext } from './context.js';

interface Made {
  readonly directory: string;
  /** Tracked regular files, relative, sorted. */
  readonly files: readonly string[];
}

interface Shared {
  readonly made: Promise<Made>;
  users: number;
}

/** By repository and commit. */
const checkouts = new Map<string, Shared>();

/** Calls `read` with a checkout, which is deleted after its last reader finishes. Readers must not modify its files. */
export async function readCheckout<T>(
  source: SourceRepository,
  commit: string,
  { signal, workspace }: ReferenceContext,
  read: (made: Made) => Promise<T>,
): Promise<T> {
  const key = `${commit} ${source.path}`;
  const shared = checkouts.getOrInsertComputed(key, () => ({
    made: make(source, commit, dirname(workspace)),
    users: 0,
  }));
  shared.users += 1;
  try {
    const made = await shared.made;
    signal.throwIfAborted();
    return await read(made);
  } finally {
    shared.users -= 1;
    if (shared.users === 0) {
      checkouts.delete(key);
      await shared.made.then(
        ({ directory }) => rm(directory, { recursive: true, force: true }),
        () => undefined,
      );
    }
  }
}

/** Ignores the abort signal of the first task, because other tasks may be waiting for the same checkout. */
async function make(source: SourceRepository, commit: string, place: string): Promise<Made> {
  const directory = await mkdtemp(join(place, 'checkout-'));
  try {
    const { signal } = new AbortController();
    await checkout({ source, commits: [commit], directory, signal });
    return { directory, files: await listFiles(directory, commit, signal) };
  } catch (error) {
    await rm(directory, { recursive: true, force: true });
    throw error;
  }
}
