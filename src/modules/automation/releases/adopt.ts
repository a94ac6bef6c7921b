// Pins the workflows that began without a release to the oldest release, once their own agents are gone. That release is
// then needed until they end or are moved.

import { inBatches } from '../../../base/in-batches.js';
import type { CoreInstance } from '../../../core/instance.js';
import { isReady, recordOf, takersOf } from '../../../core/policies/releases/rules.js';
import { versionOf } from '../../../core/workflows/histories/rules.js';
import type { StoredWorkflow } from '../../../core/workflows/histories/store.js';
import { BATCH_SIZE } from './move.js';
import type { Snapshot } from './read.js';
import { repin } from './repin.js';

/** The function reads all unfinished workflows, but only when the agents of a further capability all have a release. */
export function adopter(instance: CoreInstance): (snapshot: Snapshot, signal: AbortSignal) => Promise<void> {
  const { workflows } = instance.ports;
  const done = new Set<string>();
  return async (snapshot, signal) => {
    const { records, agents } = snapshot;
    const due = new Set<string>();
    for (const capability of new Set(records.flatMap(({ capabilities }) => capabilities))) {
      const takers = takersOf(capability, agents, records);
      if (takers.includes(undefined)) done.delete(capability);
      else if (!done.has(capability) && takers.some((each) => each?.percent === 100)) due.add(capability);
    }
    if (due.size === 0) return;
    for (const places of inBatches(await workflows.unfinished(), BATCH_SIZE)) {
      if (signal.aborted) return;
      const histories = await workflows.findMany(places.map(({ id }) => id));
      const begun = histories.filter(({ type, entries }) => due.has(type) && entries > 0);
      await Promise.all(begun.map((history) => adopt(instance, snapshot, history)));
    }
    for (const capability of due) done.add(capability);
  };
}

async function adopt(instance: CoreInstance, { records, agents }: Snapshot, history: StoredWorkflow): Promise<void> {
  const task = history.release === undefined ? await instance.ports.tasks.find(history.id) : undefined;
  if (task === undefined || (task.release ?? task.assigned_to ?? task.finished_at) !== undefined) return;
  const { id, capability, attempt, requires = [] } = task;
  const version = versionOf(history, capability);
  const [oldest] = agents
    .filter((agent) => isReady(agent) && requires.every((tag) => agent.tags.includes(tag)))
    .filter(({ capabilities }) =>
      capabilities.some(
        ({ name, workflow_versions }) =>
          name === capability && (version === undefined || workflow_versions?.includes(version)),
      ),
    )
    .flatMap(({ release = '' }) => recordOf(records, release, capability) ?? [])
    .filter(({ percent }) => percent === 100)
    .sort((a, b) => a.firstSeenAt - b.firstSeenAt);
  if (oldest === undefined) return;
  const pin = { from: undefined, to: oldest.name };
  if ((await repin(instance, { id, attempt, ...pin })) && history.undo)
    await repin(instance, { id: history.undo, ...pin });
}
