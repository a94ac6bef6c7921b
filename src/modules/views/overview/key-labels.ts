// Looks up the labels of API keys, for output that would otherwise name a person by the id of their key.
import type { OverviewStore } from './store.js';

/** By actor. Only actors of the form 'key:<id>' have a label. */
export async function keyLabelsOf(
  overviews: Pick<OverviewStore, 'keyLabel'>,
  actors: readonly (string | undefined)[],
): Promise<ReadonlyMap<string, string>> {
  const labels = new Map<string, string>();
  for (const actor of new Set(actors)) {
    if (!actor?.startsWith('key:')) continue;
    const label = await overviews.keyLabel(actor.slice('key:'.length));
    if (label !== undefined) labels.set(actor, label);
  }
  return labels;
}
