// Discards the steps that may have used the result of an undone step, when a compensated workflow is replayed.
import { isDeepStrictEqual } from 'node:util';
import type { StateData } from '../../workflows/contract.js';
import { readProgress } from '../../workflows/read-progress.js';
import type { History } from './history.js';
import type { Host } from './host.js';
import { throughOutages } from './outage.js';

/** Call before the code runs. */
export async function discardOutdated(host: Host, history: History): Promise<void> {
  const { outdated, steps, waits } = history.progress;
  // A restore may have dropped some.
  const names = outdated.filter((name) => steps.has(name) || waits.has(name));
  if (names.length === 0) return;
  const updates = names.flatMap((name) => (steps.get(name)?.kind === 'update' ? steps.get(name)!.number : []));
  const set = updates.length === 0 ? undefined : { state: await stateWithout(host, history, new Set(updates)) };
  // Their effects have not been undone, so a service must still recognize a repeat.
  const entry = {
    kind: 'repeat',
    names,
    keepsKeys: true,
    renewsTasks: true,
    keepsPlaces: true,
    outdated: true,
  } as const;
  await history.append([{ ...entry, ...set }], set);
}

/** Reverts the fields that the updates at these positions changed, so that a change is not applied twice. */
async function stateWithout({ client, signal }: Host, { workflow }: History, updates: ReadonlySet<number>) {
  const { instance } = client;
  const reverted = new Map<string, unknown>();
  await throughOutages(instance, signal, () => {
    let state: StateData = {};
    return readProgress(instance.ports.workflows, workflow, (entry, { length }) => {
      if (!('state' in entry) || entry.state === undefined) return;
      for (const field of new Set([...Object.keys(state), ...Object.keys(entry.state)])) {
        if (isDeepStrictEqual(state[field], entry.state[field])) continue;
        // A later change by anything else stands.
        if (!updates.has(length + 1)) reverted.delete(field);
        else if (!reverted.has(field)) reverted.set(field, state[field]);
      }
      state = entry.state;
    });
  });
  const fields = Object.entries({ ...workflow.state, ...Object.fromEntries(reverted) });
  return Object.fromEntries(fields.filter(([, value]) => value !== undefined));
}
