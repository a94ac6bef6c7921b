// Holds files that outlive the task that wrote them.
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { oldEntries } from './prune.js';

/**
 * A new directory beside the workspaces, for files whose path a result contains: the workspace itself is removed before
 * another task can read them. Directories that are a week old are deleted.
 */
export async function keptDirectory({ workspace }: { readonly workspace: string }): Promise<string> {
  const place = join(dirname(workspace), 'muster-results');
  await mkdir(place, { recursive: true });
  for (const path of await oldEntries(place)) await rm(path, { recursive: true, force: true });
  return mkdtemp(join(place, 'result-'));
}
