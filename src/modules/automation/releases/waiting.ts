// Finds the releases that waiting and delayed tasks need, although the tasks are not pinned to them.
import { isDeepStrictEqual } from 'node:util';
import type { BacklogGroup } from '../../../core/policies/backlog/groups.js';
import { hasRejected, sharesOfNewWork } from '../../../core/policies/releases/fitting.js';
import { couldRun, isReady, recordOf, releaseOf } from '../../../core/policies/releases/rules.js';
import type { ReleaseRecord } from '../../../core/policies/releases/store.js';
import type { TaskCursor } from '../../../core/queue/task/lookup.js';
import { type AgentRecord, isProcessOf } from '../../../core/registry/contract.js';
import type { CoreStores } from '../../../core/stores.js';
import { schemaChecks } from '../../dead-letters/schema.js';
import { supersededAt } from './rules.js';

/** The inputs that are checked in each group. */
const MAX_INPUTS = 200;

type Source = Pick<CoreStores, 'tasks'>;

interface Fleet {
  readonly records: readonly ReleaseRecord[];
  readonly agents: readonly AgentRecord[];
}

export async function awaitedServices(stores: Source, fleet: Fleet): Promise<Set<ReleaseRecord>> {
  const awaited = new Set<ReleaseRecord>();
  for (const group of (await stores.tasks.backlog()).groups) {
    if (group.release !== undefined) continue;
    for (const name of await releasesFor(stores, group, fleet)) {
      const record = name && recordOf(fleet.records, name, group.capability);
      if (record) awaited.add(record);
    }
  }
  return awaited;
}

async function releasesFor(stores: Source, group: BacklogGroup, fleet: Fleet): Promise<(string | undefined)[]> {
  const { agent: address } = group;
  if (address !== undefined) {
    const own = fleet.agents.filter((agent) => isProcessOf(agent, address)).map(releaseOf);
    return [fleet.records.find(({ name }) => own.includes(name))?.name];
  }
  const agents = fleet.agents.filter(({ release }) => !hasRejected(release, group));
  const records = fleet.records.filter(({ name }) => !hasRejected(name, group));
  const takers = [...sharesOfNewWork(group, agents, fleet.records, records).keys()];
  return [...takers, ...(await acceptingOthers(stores, group, { agents, records }, takers[0]))];
}

/** The running releases that accept an input which the current one rejects, by their published schemas. */
async function acceptingOthers(
  { tasks }: Source,
  group: BacklogGroup,
  { records, agents }: Fleet,
  current: string | undefined,
): Promise<string[]> {
  const { capability, tags } = group;
  const agentsOf = (release: string | undefined) =>
    agents.filter((agent) => isReady(agent) && releaseOf(agent) === release);
  const offerOf = (release: string | undefined) =>
    agentsOf(release)
      .flatMap(({ capabilities }) => capabilities)
      .find(({ name }) => name === capability);
  const others = records
    .filter((record) => record.percent > 0 && couldRun(record, capability, tags))
    .filter(({ name }) => offerOf(name) && !isDeepStrictEqual(offerOf(name)!.parameters, offerOf(current)?.parameters))
    .map((record) => ({ record, problemsOf: schemaChecks(agentsOf(record.name)) }));
  if (current === undefined || others.length === 0) return [];
  const problemsOf = schemaChecks(agentsOf(current));
  const ids = await tasks.waitingIn(group.name, MAX_INPUTS);
  return (await Promise.all(ids.map((id) => tasks.find(id)))).flatMap((task) => {
    if (task === undefined) return [];
    const { parameters = {}, parameters_blob: blob, submitted_at } = task;
    if (blob === undefined && problemsOf(capability, parameters).length > 0)
      return others.find((other) => other.problemsOf(capability, parameters).length === 0)?.record.name ?? [];
    if (blob === undefined && group.count <= MAX_INPUTS) return [];
    // Some input of that time was not checked.
    return (
      others.findLast(({ record }) => Date.parse(submitted_at) <= supersededAt(record, records))?.record.name ?? []
    );
  });
}

/** Whether a task from the time of this release has not started. If later releases reject it, it waits for this one. */
export async function hasUnstartedWork({ tasks }: Source, record: ReleaseRecord, until: number): Promise<boolean> {
  const states = ['blocked', 'scheduled', 'limited', 'ready', 'dispatched', 'retrying'];
  let from: TaskCursor | undefined;
  do {
    const page = await tasks.page(
      { states, since: Math.floor(record.firstSeenAt), until, outline: true, limit: MAX_INPUTS },
      from,
    );
    if (page.tasks.some(({ capability, pinned }) => !pinned && record.capabilities.includes(capability))) return true;
    from = page.next;
  } while (from !== undefined);
  return false;
}
