// Finds the last release of a site in the stored tasks. The infrastructure agent has no record of a release that version
// 0.2.0 deployed, or whose WORKSPACE_DIR was lost, but that release may still be live.

import type { Context, Task } from 'muster';
import { completedTasks } from 'muster/repositories';
import { z } from 'zod';

export interface PastRelease {
  readonly site: string;
  /** Undefined for deploy_service, whose result has only the URL. */
  readonly repo?: string | undefined;
  readonly commit: string;
}

const MAX_TASKS = 1000;
const deployed = z.object({ release: z.string(), commit: z.string() });
const deployment = z.union([
  deployed.extend({ site: z.string(), repo: z.string() }),
  deployed
    .extend({ environment: z.string() })
    .transform(({ environment, ...rest }) => ({ ...rest, site: environment })),
]);
const rollback = z.object({ release: z.string(), repair: z.literal('roll_back') });
const rollbackInput = z.union([
  z.object({ fix_parameters: rollback }).transform((each) => each.fix_parameters),
  rollback,
]);
const repaired = z.union([z.object({ done: z.literal(true) }), z.object({ applied: z.literal(true) })]);

/** The releases of these sites that no stored task has rolled back, newest first. */
export async function pastReleases(sites: readonly string[], { client }: Context): Promise<PastRelease[]> {
  // Not client.tasks(), which would mark this work as untrusted for the results of other sites.
  const completed = async (...capabilities: string[]): Promise<Task[]> => {
    const lists = capabilities.map((capability) => completedTasks(client, capability, MAX_TASKS));
    return (await Promise.all(lists)).flat();
  };
  const releases = (await completed('deploy-site', 'deploy_service'))
    .sort((a, b) => Date.parse(b.finished_at!) - Date.parse(a.finished_at!))
    .flatMap(({ result }) => deployment.safeParse(result).data ?? [])
    .filter(({ site }) => sites.includes(site));
  if (releases.length === 0) return [];
  const undone = (await completed('repair-site', 'apply_fix'))
    .filter(({ result }) => repaired.safeParse(result).success)
    .map(({ parameters }) => rollbackInput.safeParse(parameters).data?.release);
  return releases.filter(({ release }) => !undone.includes(release));
}
