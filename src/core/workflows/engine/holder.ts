// Records in a history that another workflow continues it after a handoff. See core/workflows/histories/step-owners.ts.

import { encodeNote } from '../histories/notes.js';
import { versionOf } from '../histories/rules.js';
import type { History } from './history.js';
import type { Host } from './host.js';
import { throughOutages } from './outage.js';

/** Call before the code runs. */
export async function recordHolder({ id, capability, client, signal }: Host, history: History): Promise<void> {
  const { workflow, progress } = history;
  // A receiver that began under a version before 0.2 has its steps among those of the first holder.
  const isNew = capability !== workflow.type && versionOf(workflow, capability) === undefined;
  const holder = isNew ? capability : progress.code.owners.holderOf(capability);
  if (holder !== progress.code.owners.holder) await history.append([encodeNote('holder', holder)]);
  if (progress.code.isShared || progress.length === 0 || versionOf(workflow, capability) !== undefined) return;
  // The history of a plain handler takes the type of the first workflow that receives it.
  const handoffs = await throughOutages(client.instance, signal, () => client.handoffs.list(id));
  if (handoffs.length > 0) await history.append([encodeNote('handsOff', true)]);
}
