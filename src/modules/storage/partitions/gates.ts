// Copies pauses, caps, releases, the readers of events and the breakers that are gates from partition 0 to the others, whose scripts enforce
// them. The process that makes a change copies it. Managers repeat the copy, since that process may fail, or a
// partition lose its data.

import type { Cap } from '../../../core/policies/backlog/caps.js';
import type { ClosedGates } from '../../../core/policies/breakers/gate-store.js';
import type { BreakerAnswer } from '../../../core/policies/breakers/redis-store.js';
import { isGate } from '../../../core/policies/breakers/rules.js';
import type { StoredRelease } from '../../../core/policies/releases/store.js';
import type { PartitionStores } from './ports.js';
import { PartitionRouter, type Report } from './router.js';

/** Managers call `release` ten times a second while no timer is due. */
const RELEASES_PER_COPY = 10;

type Copied = ClosedGates & {
  readonly caps: readonly Cap[];
  readonly releases: readonly StoredRelease[];
  readonly readers: readonly string[];
};

async function copyTo(stores: PartitionStores, { caps, releases, readers, ...gates }: Copied): Promise<void> {
  const { tasks } = stores;
  const [stored] = await Promise.all([
    tasks.caps(),
    tasks.setGates(gates),
    stores.releases.copy(releases),
    stores.subscriptions.copyReaders(readers),
  ]);
  const [before, after] = [stored, caps].map((all) => new Map(all.map(({ name, max }) => [name, max])));
  for (const name of new Set([...before!.keys(), ...after!.keys()]))
    if (before!.get(name) !== after!.get(name)) await tasks.setCap(name, after!.get(name));
}

/** Returns `joined` with the methods that keep the copies current. */
export function copyingGates<All extends PartitionStores>(
  joined: All,
  partitions: readonly PartitionStores[],
  report?: Report,
): All {
  const { agents, breakers, tasks } = joined;
  const router = new PartitionRouter(partitions, report);
  const read = async (): Promise<Copied> => {
    const [paused, all, caps, stored, readers] = await Promise.all([
      agents.paused(),
      breakers.list(),
      tasks.caps(),
      joined.releases.stored(),
      joined.subscriptions.readers(),
    ]);
    const open = all.flatMap(({ name, state }) =>
      isGate(name) && state !== undefined && state.state !== 'closed' ? [[name, state] as const] : [],
    );
    return { paused: [...paused].sort(), breakers: open, caps, releases: stored, readers };
  };
  const copy = async (): Promise<void> => {
    let written: string | undefined;
    // Reads again after writing, since the write may have replaced a newer copy of another process.
    for (let gates = await read(); JSON.stringify(gates) !== written; gates = await read()) {
      written = JSON.stringify(gates);
      await router.available(async (stores) => stores === router.first || copyTo(stores, gates));
    }
  };
  const tryToCopy = (): Promise<void> => copy().catch(report);
  joined.subscriptions.onReadersChanged(tryToCopy);
  const copied = async <Answer extends BreakerAnswer>(answer: Answer): Promise<Answer> => {
    // Not awaited: a probe must not wait for a partition that is unavailable.
    if (isGate(answer.name)) void tryToCopy();
    return answer;
  };
  const ordered = async (answer: BreakerAnswer): Promise<BreakerAnswer> => {
    await tryToCopy();
    return answer;
  };
  let releases = 0;
  let isCopying = false;
  return {
    ...joined,
    copyGates: tryToCopy,
    agents: {
      ...agents,
      async setPaused(...args) {
        await agents.setPaused(...args);
        await tryToCopy();
      },
    },
    breakers: {
      async report(reports) {
        const answers = await breakers.report(reports);
        if (answers.some(({ name, changed }) => changed !== undefined && isGate(name))) void tryToCopy();
        return answers;
      },
      probe: (...args) => breakers.probe(...args).then(copied),
      probed: (...args) => breakers.probed(...args).then(copied),
      outage: (...args) => breakers.outage(...args),
      open: (...args) => breakers.open(...args).then(ordered),
      close: (...args) => breakers.close(...args).then(ordered),
      list: () => breakers.list(),
      onChange: (...args) => breakers.onChange(...args),
    },
    tasks: {
      ...tasks,
      async setCap(...args) {
        await tasks.setCap(...args);
        await tryToCopy();
      },
      release(...args) {
        if (releases++ % RELEASES_PER_COPY === 0 && !isCopying) {
          isCopying = true;
          void tryToCopy().finally(() => {
            isCopying = false;
          });
        }
        return tasks.release(...args);
      },
    },
  };
}
