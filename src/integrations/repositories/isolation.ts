// Code from outside can read whatever this process can. Muster cannot see a sandbox, so the operator declares it.

import { ReferenceFailure } from './errors.js';
import type { RepositorySettings } from './installation.js';

/** Throws ISOLATION_UNDECLARED. `what`: the code that is about to run. */
export function requireIsolation(settings: Pick<RepositorySettings, 'MUSTER_ISOLATION'>, what: string): void {
  if (settings.MUSTER_ISOLATION !== undefined) return;
  throw new ReferenceFailure('ISOLATION_UNDECLARED', {
    why: `${what} could read this agent's files and credentials, and MUSTER_ISOLATION is not set.`,
    effect: 'It was not started.',
    next: 'Run the agent in its own container or virtual machine with restricted credentials, and set MUSTER_ISOLATION=container or vm. To accept the risk, set MUSTER_ISOLATION=none.',
  });
}
