// Names the work that makes no progress, with its cause and a command. Pure functions.
//
// Invariant: a queued group that no pause or breaker stops, and on whose route nothing starts, is reported, unless all
// of its agents are busy with attempts that are not hung. A command that changes tasks selects only those that its item
// counts.

import { shellQuote } from '../../../base/shell-quote.js';
import { isoTime } from '../../../base/time/clock.js';
import { similarNames } from '../../../base/validation/similar-names.js';
import { count, list } from '../../../base/wording.js';
import { isReady as isReadyGroup, tasksIn } from '../../../core/policies/backlog/groups.js';
import { isReady } from '../../../core/policies/releases/rules.js';
import { readTags } from '../../../core/queue/routing/names.js';
import { isRunByManagers } from '../../../core/queue/task/rules/of-managers.js';
import { type AgentRecord, isProcessOf, offeredNames, offers } from '../../../core/registry/contract.js';
import { stateName } from '../../../core/tasks/rules/state-names.js';
import type { Need } from '../overview/contract.js';
import type { CrashingTask } from '../overview/store.js';
import type { Hung } from './hung.js';
import { STALL_MS, type Work } from './read.js';
import { countBy, isGated, orderedTasks, type Wait } from './waits.js';

/** Longer than a restart of an agent takes. */
const UNAVAILABLE_MS = 60_000;
/** The number of hung tasks that a command, or the URL of a list, names. */
const MAX_IDS = 50;

/** '1 task is waiting', 'about 2,000 tasks are waiting'. */
export const waitText = (tasks: number, { backlog }: Pick<Work, 'backlog'>): string =>
  `${backlog.isApproximate ? 'about ' : ''}${count(tasks, 'task')} ${tasks === 1 ? 'is' : 'are'} waiting`;

/** Never empty. */
type Waits = readonly Wait[];
type Filter = NonNullable<Need['filter']>;

export function stuckNeeds(work: Work): Need[] {
  const queued = work.waits.filter((wait) => wait.queued > 0 && !isRunByManagers(wait.capability));
  const waiting = [...Map.groupBy(queued, ({ capability }) => capability)].flatMap(([capability, waits]) => {
    const offering = work.agents.filter((agent) => offers(agent, capability));
    const online = offering.filter(({ status }) => status !== 'offline');
    if (online.length === 0) return unoffered(waits, offering, work);
    const needs = [...Map.groupBy(waits, ({ route }) => route).values()].flatMap(
      (same) => untagged(same, online, work) ?? unavailable(same, online, work) ?? stalled(same, online, work) ?? [],
    );
    return withoutIncluded(needs, work);
  });
  return [...waiting, ...work.hung.map((hung) => hungNeed(hung, work)), ...work.crashing.map(crashingNeed)];
}

const queuedIn = (waits: Waits): number => waits.reduce((sum, { queued }) => sum + queued, 0);

const statesOf = (waits: readonly Wait[]): string[] =>
  waits.some(({ kind }) => kind === 'limited') ? ['ready', 'dispatched', 'limited'] : ['ready', 'dispatched'];

/** The fields that count and select the tasks of a capability. */
function ofCapability(waits: Waits) {
  const { capability } = waits[0]!;
  const oldest = waits.reduce((first, wait) => (wait.since < first.since ? wait : first));
  const filter = { capability: [capability], state: statesOf(waits) };
  return { count: queuedIn(waits), since: isoTime(oldest.since), capability, task: oldest.first, filter };
}

/** Likewise for one route. */
function ofRoute(waits: Waits) {
  const { agent, release, isDrawn, tags } = waits[0]!;
  const { filter, ...fields } = ofCapability(waits);
  return {
    ...fields,
    ...(agent !== undefined && { agent }),
    ...(release !== undefined && { release }),
    filter: {
      ...filter,
      ...(agent !== undefined && { assigned_to: [agent] }),
      ...(release !== undefined && !isDrawn && { pinned_to: [release] }),
      ...(tags !== undefined && { requires: readTags(tags) }),
    },
  };
}

/** The groups of the tasks that the filter selects. */
function selectedBy({ capability, state, assigned_to, pinned_to, requires = [] }: Filter, { waits }: Work): Wait[] {
  return waits.filter(
    (wait) =>
      wait.capability === capability![0] &&
      (isReadyGroup(wait) || state!.includes(wait.kind)) &&
      (assigned_to === undefined || wait.agent === assigned_to[0]) &&
      (pinned_to === undefined || (wait.release === pinned_to[0] && !wait.isDrawn)) &&
      requires.every((tag) => readTags(wait.tags ?? '').includes(tag)),
  );
}

/** For a problem that also stops the tasks that have further needs, or no room at their limits. */
function withSelected<Fields extends { readonly filter: Filter }>(fields: Fields, work: Work): Fields {
  const selected = selectedBy({ ...fields.filter, state: ['limited'] }, work);
  return { ...fields, count: tasksIn(selected), filter: { ...fields.filter, state: statesOf(selected) } };
}

/** Leaves out the advice to cancel tasks if larger items of its kind have counted all of them. */
function withoutIncluded(needs: readonly Need[], work: Work): Need[] {
  const counted = new Map<string, Set<Wait>>();
  const isNew = (need: Need): boolean => {
    if (need.command !== cancelCommand(need.filter!)) return true;
    const known = counted.getOrInsertComputed(need.kind, () => new Set());
    const size = known.size;
    for (const wait of selectedBy(need.filter!, work)) known.add(wait);
    return known.size > size;
  };
  return needs.toSorted((a, b) => b.count - a.count).filter(isNew);
}

/** The filter as options of `muster task cancel` and `muster task move`. */
function flagsOf(filter: Filter): string {
  const flags = Object.entries(filter).flatMap(([name, values]) => {
    const typed = name === 'state' ? [[...new Set(values.map(stateName))].join()] : values.map(shellQuote);
    return typed.map((value) => `--${name.replace('_', '-')} ${value}`);
  });
  return flags.join(' ');
}

const cancelCommand = (filter: Filter): string => `muster task cancel ${flagsOf(filter)} --dry-run`;

function unoffered(waits: Waits, offline: readonly AgentRecord[], work: Work): Need {
  const { capability } = waits[0]!;
  const need = { kind: 'no_agent', ...withSelected(ofCapability(waits), work) } as const;
  const waiting = waitText(need.count + (countBy(work.waits, orderedTasks).get(capability) ?? 0), work);
  if (offline.length > 0) {
    const who =
      offline.length === 1
        ? `${offline[0]!.agent_id} is offline, the only agent that offers ${capability}`
        : `All ${offline.length} agents that offer ${capability} are offline`;
    return { ...need, title: `${who}, ${waiting}`, command: `muster agent list --capability ${capability}` };
  }
  const title = `No agent offers ${capability}, ${waiting}`;
  const offered = new Set(offeredNames(work.agents));
  const alike = similarNames(capability, offered);
  if (alike.length === 0) {
    const note = `If they are a mistake, run '${cancelCommand(need.filter)}'.`;
    return { ...need, title, note, command: 'muster agent run FILE' };
  }
  const command = `muster task move ${flagsOf(need.filter)} --to ${alike[0]} --dry-run`;
  return { ...need, title, note: `Agents offer ${list(alike)}, which has a similar name.`, command };
}

function untagged(waits: Waits, online: readonly AgentRecord[], work: Work): Need | undefined {
  const { capability, release, tags: written = '' } = waits[0]!;
  const requires = readTags(written);
  const offering = online.filter((agent) => release === undefined || agent.release === release);
  if (offering.length === 0 || offering.some(({ tags }) => requires.every((tag) => tags.includes(tag))))
    return undefined;
  const unknown = requires.filter((tag) => !offering.some(({ tags }) => tags.includes(tag)));
  const missing = unknown.length > 0 ? unknown : requires;
  const which = `${missing.length === 1 ? 'the tag' : 'the tags'} ${list(missing, missing.length)}`;
  const fields = withSelected(ofRoute(waits), work);
  const tasks = fields.count;
  return {
    kind: 'tags_missing',
    title: `No agent of ${capability}${release === undefined ? '' : ` in release ${release}`} has ${which}, and ${count(tasks, 'task')} ${tasks === 1 ? 'waits' : 'wait'}`,
    note: `Start an agent whose option 'tags' has ${list(requires, requires.length)}, or cancel the tasks. Other tasks are not delayed.`,
    ...fields,
    command: cancelCommand(fields.filter),
  };
}

const isIdleFor = (ms: number, { idleMs, cause }: Wait): boolean => !isGated(cause) && idleMs >= ms;

function unavailable(waits: Waits, online: readonly AgentRecord[], work: Work): Need | undefined {
  const { capability, agent, cause } = waits[0]!;
  if (cause.accepting.length > 0 || !waits.some((wait) => isIdleFor(UNAVAILABLE_MS, wait))) return undefined;
  const [drained] = cause.draining;
  const isAbsent = drained === undefined && agent !== undefined && !online.some((record) => isProcessOf(record, agent));
  const fields = isAbsent ? withSelected(ofRoute(waits), work) : ofRoute(waits);
  const need = {
    kind: 'agents_unavailable',
    title: `No agent can start ${capability}${agent === undefined ? '' : ` for ${agent}`}, ${waitText(fields.count, work)}`,
    note: `${cause.text[0]!.toUpperCase()}${cause.text.slice(1)}.`,
    ...fields,
  } as const;
  if (drained !== undefined) return { ...need, command: `muster agent drain ${shellQuote(drained.agent_id)} --undo` };
  if (!isAbsent) return { ...need, command: `muster agent list --capability ${capability}` };
  return {
    ...need,
    note: `${need.note} Start that agent, or cancel the tasks. 'muster task move' with the same filter and '--to ${capability}' gives them to any agent.`,
    command: cancelCommand(need.filter),
  };
}

function stalled(waits: Waits, online: readonly AgentRecord[], work: Work): Need | undefined {
  const idle = waits.find((wait) => wait.kind === 'ready' && isIdleFor(STALL_MS, wait));
  if (idle === undefined || work.broker !== 'ready' || work.hasFailedPublish) return undefined;
  const { capability, cause, release, version } = idle;
  const isFree = ({ agent_id, instance, in_flight, stuck_slots = 0, capacity, reserve_p0 }: AgentRecord): boolean => {
    // The load that a frozen agent has last reported may be outdated.
    const occupied = Math.min(in_flight, (work.running.held.get(instance) ?? in_flight) + stuck_slots);
    return occupied < capacity - (work.reserved.get(agent_id) ?? reserve_p0 ?? 0);
  };
  // A canary, a run or a version may tie an unpinned task to any of the agents that are full.
  const hasSeveralReleases = new Set(online.map((agent) => agent.release)).size > 1;
  const isParticular =
    (idle.isDrawn || (release ?? idle.agent) === undefined) && (version !== undefined || hasSeveralReleases);
  const free = cause.accepting.filter(isFree).map(({ agent_id }) => agent_id);
  if (free.length === 0 || (isParticular && !online.filter(isReady).every(isFree))) return undefined;
  return {
    kind: 'stalled',
    title: `${list(free)} ${free.length === 1 ? 'has' : 'have'} free slots for ${capability}, but ${waitText(queuedIn(waits), work)}`,
    note: `Read the log of ${free[0]}, and restart it if it is frozen. If too many handlers of ${capability} wait in its memory, make it a workflow. If RabbitMQ denies it access to the queues, add '${capability}' to its entry in agents.yaml and run 'muster access apply'. 'muster audit --repair' republishes lost messages.`,
    ...ofRoute(waits),
    command: 'muster doctor',
  };
}

function hungNeed({ capability, attempts, heldUp }: Hung, work: Work): Need {
  const holders = new Set(attempts.map(({ instance }) => instance));
  const agents = work.agents.filter(({ instance }) => holders.has(instance)).map(({ agent_id }) => agent_id);
  const urgent = tasksIn(heldUp.filter(({ priority }) => priority === 0));
  const behind = heldUp.length === 0 ? '' : `, and ${waitText(tasksIn(heldUp), work)}`;
  const { id: task, since } = attempts[0]!;
  const filter = { capability: [capability], state: ['running'], id: attempts.slice(0, MAX_IDS).map(({ id }) => id) };
  const rest = attempts.length > MAX_IDS ? ` The command selects the ${MAX_IDS} that have been quiet longest.` : '';
  return {
    kind: 'hung',
    title: `${count(attempts.length, 'task')} of ${capability} ${attempts.length === 1 ? 'runs' : 'run'} without progress${behind}${urgent === 0 ? '' : ` (${urgent} at P0)`}`,
    note: `If the handlers are hung, restart ${list(agents)} to run the tasks again, or cancel them. A handler within its timeout, or one that reports progress, is not listed.${rest}`,
    since: isoTime(since),
    count: attempts.length,
    capability,
    task,
    filter,
    command: cancelCommand(filter),
  };
}

function crashingNeed({ id, capability, lost, lostAlone }: CrashingTask): Need {
  return {
    kind: 'crashing',
    title: `Task ${id} of ${capability} probably crashes its agents`,
    note: `${lost} agents vanished while running it, and in ${lostAlone} of these attempts it was the only suspect. A task that exhausts memory does this: check the agent's log and memory limit, and whether its pod was OOMKilled. Each crash interrupts other tasks, until this one is cancelled or becomes a dead letter.`,
    count: 1,
    capability,
    task: id,
    filter: { id: [id] },
    command: `muster task cancel ${shellQuote(id)}`,
  };
}
