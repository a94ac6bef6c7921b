// A manager service that counts the unfinished workflows whose version no live agent offers, so that the overview can
// report them before they wake up, without reading any workflow. Only the leader counts.
import { repeat, type Service } from '../../../base/async/service.js';
import type { CoreInstance, CorePorts } from '../../instance.js';
import { isFinal } from '../../tasks/contract.js';
import { FIRST_VERSION } from '../histories/rules.js';
import type { StoredWorkflow } from '../histories/store.js';
import type { MissingVersion } from './store.js';
import { isMissing, type OfferedVersions, offeredVersions } from './versions.js';

const INTERVAL_MS = 2000;
const PAGE = 200;
/** Without a known reason, a count is repeated after this time per workflow: every 10 minutes for 100,000. */
const RECOUNT_MS_EACH = 6;
const MIN_RECOUNT_MS = 30_000;

interface Count {
  readonly missing: readonly MissingVersion[];
  /** The offered versions, as a string. */
  readonly offers: string;
  /** A monotonic time. */
  readonly validUntil: number;
}

export function versionWatch(instance: CoreInstance): Service {
  const { ports, emitter } = instance;
  const { clock, mismatches } = ports;
  let last: Count | undefined;
  const turn = async (signal: AbortSignal): Promise<number | undefined> => {
    if (!instance.isLeader) {
      last = undefined;
      return;
    }
    const offered = offeredVersions((await instance.agents()).all());
    const before = last;
    const began = clock.monotonic();
    const count = before && (await isCurrent(ports, before, offered)) ? before : await recount(ports, offered, signal);
    if (signal.aborted) return;
    // An unchanged count is stored again, since it expires.
    if (count.missing.length > 0 || before?.missing.length !== 0) await mismatches.setMissing(count.missing);
    last = count;
    // Counting takes at most a fifth of the time, even while the reasons for it keep coming.
    return Math.max(INTERVAL_MS, Math.min(MIN_RECOUNT_MS, 4 * (clock.monotonic() - began)));
  };
  return repeat('workflow versions', turn, { clock, emitter, everyMs: INTERVAL_MS, reportsOnce: true });
}

const textOf = (offered: OfferedVersions): string => JSON.stringify([...offered].sort());

async function isCurrent({ clock, tasks }: CorePorts, count: Count, offered: OfferedVersions): Promise<boolean> {
  if (count.offers !== textOf(offered) || clock.monotonic() >= count.validUntil) return false;
  const examples = count.missing.map(({ example }) => example);
  if (examples.length === 0) return true;
  return (await tasks.findTreeTasks(examples)).filter(({ status }) => !isFinal(status)).length === examples.length;
}

async function recount(ports: CorePorts, offered: OfferedVersions, signal: AbortSignal): Promise<Count> {
  const missing = new Map<string, MissingVersion>();
  const places = offered.size === 0 ? [] : await ports.workflows.unfinished();
  for (let from = 0; from < places.length && !signal.aborted; from += PAGE) {
    const page = await ports.workflows.findMany(places.slice(from, from + PAGE).map(({ id }) => id));
    for (const found of await missingAmong(ports, offered, page)) {
      const key = `${found.type} ${found.version}`;
      const known = missing.get(key);
      missing.set(key, known === undefined ? found : { ...known, count: known.count + 1 });
    }
  }
  const validUntil = ports.clock.monotonic() + Math.max(MIN_RECOUNT_MS, places.length * RECOUNT_MS_EACH);
  return { missing: [...missing.values()], offers: textOf(offered), validUntil };
}

/** One item per workflow. Only its task knows whether it has just ended, or was handed off to another capability. */
async function missingAmong(
  { tasks }: CorePorts,
  offered: OfferedVersions,
  workflows: readonly StoredWorkflow[],
): Promise<MissingVersion[]> {
  const suspects = workflows.flatMap((workflow) =>
    versionsOf(workflow)
      .filter(([type, version]) => isMissing(offered, type, version))
      .map(([type, version]) => ({ type, version, count: 1, example: workflow.id })),
  );
  if (suspects.length === 0) return [];
  const found = await tasks.findTreeTasks([...new Set(suspects.map(({ example }) => example))]);
  const types = new Map(found.filter(({ status }) => !isFinal(status)).map((task) => [task.id, task.capability]));
  return suspects.filter(({ type, example }) => types.get(example) === type);
}

/** The version of each capability that has run the workflow. */
function versionsOf(workflow: StoredWorkflow): readonly (readonly [type: string, version: string])[] {
  const { hasTask, type, codeVersion, laterVersions = [], doing } = workflow;
  if (!hasTask) return [];
  // Format 1 records no version.
  const first = codeVersion ?? (Object.keys(doing).length > 0 ? FIRST_VERSION : undefined);
  return first === undefined ? laterVersions : [[type, first], ...laterVersions];
}
