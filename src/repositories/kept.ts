// Holds files that outlive the task that wrote them.
import { mkdir, mkdtemp, readdir, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';

const KEPT_MS = 7 * 86_400_000;

/**
 * A new directory beside the workspaces, for files whose path a result contains: the workspace itself is removed before
 * another task can read them. Directories that are a week old are deleted.
 */
export async function keptDirectory({ workspace }: { readonly workspace: string }): Promise<string> {
  const place = join(dirname(workspace), 'muster-results');
  await mkdir(place, { recursive: true });
  const made = await mkdtemp(join(place, 'result-'));
  const { mtimeMs: now } = await stat(made);
  for (const name of await readdir(place)) {
    // Another task may be deleting it.
    const found = await stat(join(place, name)).catch(() => undefined);
    if (found !== undefined && now - found.mtimeMs > KEPT_MS)
      await rm(join(place, name), { recursive: true, force: true });
  }
  return made;
}
