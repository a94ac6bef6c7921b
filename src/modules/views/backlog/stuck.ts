// Names the work that makes no progress, with its cause and a command. Pure functions.
//
// Invariant: a queued group that no pause or breaker stops, and on whose route nothing starts, is reported, unless all
// of its agents are busy with attempts that are not hung.

import { groupBy } from '../../../base/group-by.js';
import { shellQuote } from '../../../base/shell-quote.js';
import { isoTime } from '../../../base/time/clock.js';
import { similarNames } from '../../../base/validation/closest.js';
import { count, list } from '../../../base/wording.js';
import { tasksIn } from '../../../core/queue/backlog/groups.js';
import { type AgentRecord, isProcessOf } from '../../../core/queue/registry/contract.js';
import { isReady } from '../../../core/queue/releases/rules.js';
import { readTags } from '../../../core/queue/routes/names.js';
import { isRunByManagers } from '../../../core/queue/tasks/rules/of-managers.js';
import type { Need } from '../overview/contract.js';
import type { Hung } from './hung.js';
import { STALL_MS, type Work } from './read.js';
import { isGated, type Wait } from './waits.js';

/** Longer than a restart of an agent takes. */
const UNAVAILABLE_MS = 60_000;

/** '1 task is waiting', 'about 2,000 tasks are waiting'. */
export const waitText = (tasks: number, { backlog }: Pick<Work, 'backlog'>): string =>
  `${backlog.isApproximate ? 'about ' : ''}${count(tasks, 'task')} ${tasks === 1 ? 'is' : 'are'} waiting`;

type Waits = readonly [Wait, ...Wait[]];

export function stuckNeeds(work: Work): Need[] {
  const queued = work.waits.filter((wait) => wait.queued > 0 && !isRunByManagers(wait.capability));
  const waiting = [...groupBy(queued, ({ capability }) => capability)].flatMap(([capability, waits]) => {
    const offering = work.agents.filter(({ capabilities }) => capabilities.some(({ name }) => name === capability));
    const online = offering.filter(({ status }) => status !== 'offline');
    if (online.length === 0) return unoffered(waits, offering, work);
    return [...groupBy(waits, ({ route }) => route).values()].flatMap(
      (same) => untagged(same, online) ?? unavailable(same, online, work) ?? stalled(same, online, work) ?? [],
    );
  });
  return [...waiting, ...work.hung.map((hung) => hungNeed(hung, work))];
}

const queuedIn = (waits: Waits): number => waits.reduce((sum, { queued }) => sum + queued, 0);

/** The fields that count and select the tasks of a capability. */
function ofCapability(waits: Waits) {
  const [{ capability }] = waits;
  const oldest = waits.reduce((first, wait) => (wait.since < first.since ? wait : first));
  const state = waits.some(({ kind }) => kind === 'limited')
    ? ['ready', 'dispatched', 'limited']
    : ['ready', 'dispatched'];
  const filter = { capability: [capability], state };
  return { count: queuedIn(waits), since: isoTime(oldest.since), capability, task: oldest.first, filter };
}

/** Likewise for one route. */
function ofRoute(waits: Waits) {
  const [{ agent, release, tags }] = waits;
  const { filter, ...fields } = ofCapability(waits);
  return {
    ...fields,
    ...(agent !== undefined && { agent }),
    ...(release !== undefined && { release }),
    filter: {
      ...filter,
      ...(agent !== undefined && { assigned_to: [agent] }),
      ...(tags !== undefined && { requires: readTags(tags) }),
    },
  };
}

function unoffered(waits: Waits, offline: readonly AgentRecord[], work: Work): Need {
  const [{ capability }] = waits;
  const need = { kind: 'no_agent', ...ofCapability(waits) } as const;
  const waiting = waitText(need.count, work);
  if (offline.length > 0) {
    const who =
      offline.length === 1
        ? `${offline[0]!.agent_id} is offline, the only agent that offers ${capability}`
        : `All ${offline.length} agents that offer ${capability} are offline`;
    return { ...need, title: `${who}, ${waiting}`, command: `muster agent list --capability ${capability}` };
  }
  const title = `No agent offers ${capability}, ${waiting}`;
  const offered = new Set(work.agents.flatMap(({ capabilities }) => capabilities.map(({ name }) => name)));
  const alike = similarNames(capability, offered);
  if (alike.length === 0) {
    const note = `If they are a mistake, run 'muster task cancel --capability ${capability} --dry-run'.`;
    return { ...need, title, note, command: 'muster agent run FILE' };
  }
  const command = `muster task move --capability ${capability} --to ${alike[0]} --dry-run`;
  return { ...need, title, note: `Agents offer ${list(alike)}, which has a similar name.`, command };
}

function untagged(waits: Waits, online: readonly AgentRecord[]): Need | undefined {
  const [{ capability, release, tags: written = '' }] = waits;
  const requires = readTags(written);
  const offering = online.filter((agent) => release === undefined || agent.release === release);
  if (offering.length === 0 || offering.some(({ tags }) => requires.every((tag) => tags.includes(tag))))
    return undefined;
  const unknown = requires.filter((tag) => !offering.some(({ tags }) => tags.includes(tag)));
  const missing = unknown.length > 0 ? unknown : requires;
  const which = `${missing.length === 1 ? 'the tag' : 'the tags'} ${list(missing, missing.length)}`;
  const tasks = queuedIn(waits);
  return {
    kind: 'tags_missing',
    title: `No agent of ${capability}${release === undefined ? '' : ` in release ${release}`} has ${which}, and ${count(tasks, 'task')} ${tasks === 1 ? 'waits' : 'wait'}`,
    note: `Start an agent whose option 'tags' has ${list(requires, requires.length)}, or cancel the tasks. Other tasks are not delayed.`,
    ...ofRoute(waits),
    command: `muster task cancel --capability ${capability} ${requires.map((tag) => `--requires ${shellQuote(tag)}`).join(' ')} --dry-run`,
  };
}

/** Agents of earlier versions do not record their starts, but they do record completions. */
function isIdleFor(ms: number, { idleMs, capability, cause }: Wait, { backlog, successes, nowMs }: Work): boolean {
  const completedAt = (backlog.isApproximate && Date.parse(successes.get(capability) ?? '')) || 0;
  return !isGated(cause) && Math.min(idleMs, nowMs - completedAt) >= ms;
}

function unavailable(waits: Waits, online: readonly AgentRecord[], work: Work): Need | undefined {
  const [{ capability, agent, cause }] = waits;
  if (cause.accepting.length > 0 || !waits.some((wait) => isIdleFor(UNAVAILABLE_MS, wait, work))) return undefined;
  const [drained] = cause.draining;
  const need = {
    kind: 'agents_unavailable',
    title: `No agent can start ${capability}${agent === undefined ? '' : ` for ${agent}`}, ${waitText(queuedIn(waits), work)}`,
    note: `${cause.text[0]!.toUpperCase()}${cause.text.slice(1)}.`,
    ...ofRoute(waits),
  } as const;
  if (drained !== undefined) return { ...need, command: `muster agent drain ${shellQuote(drained.agent_id)} --undo` };
  if (agent === undefined || online.some((record) => isProcessOf(record, agent)))
    return { ...need, command: `muster agent list --capability ${capability}` };
  return {
    ...need,
    note: `${need.note} Start that agent, or cancel the tasks. 'muster task move' with the same filter and '--to ${capability}' gives them to any agent.`,
    command: `muster task cancel --capability ${capability} --assigned-to ${shellQuote(agent)} --dry-run`,
  };
}

function stalled(waits: Waits, online: readonly AgentRecord[], work: Work): Need | undefined {
  const idle = waits.find((wait) => wait.kind === 'ready' && isIdleFor(STALL_MS, wait, work));
  if (idle === undefined || work.broker !== 'ready') return undefined;
  const { capability, cause, release, version } = idle;
  const isFree = ({ agent_id, instance, in_flight, stuck_slots = 0, capacity, reserve_p0 }: AgentRecord): boolean => {
    // A frozen agent may have a reservation for each slot.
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
    note: `Read the log of ${free[0]}, and restart it if it is frozen. If RabbitMQ denies it access to the queues, add '${capability}' to its entry in agents.yaml and run 'muster access apply'. 'muster audit --repair' republishes lost messages.`,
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
  // Leaves out the tasks that have arrived since.
  const until = isoTime(attempts.at(-1)!.since);
  return {
    kind: 'hung',
    title: `${count(attempts.length, 'task')} of ${capability} ${attempts.length === 1 ? 'runs' : 'run'} without progress${behind}${urgent === 0 ? '' : ` (${urgent} at P0)`}`,
    note: `If the handlers are hung, restart ${list(agents)} to run the tasks again, or cancel them. A handler with a timeout, or one that reports progress, is not listed.`,
    since: isoTime(since),
    count: attempts.length,
    capability,
    task,
    filter: { capability: [capability], state: ['running'], until: [until] },
    command: `muster task cancel --capability ${capability} --state running --until ${until} --dry-run`,
  };
}
