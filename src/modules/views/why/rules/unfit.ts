// Explains why a ready task waits although agents offer its capability: none has its tags, or its release. Part of
// why.ts.

import { count, list } from '../../../../base/wording.js';
import { fittingAgents, missingTags, requirementsOf } from '../../../../core/policies/releases/fitting.js';
import type { Ranked } from '../../../../core/policies/releases/rules.js';
import { type AgentRecord, isProcessOf, offers } from '../../../../core/registry/contract.js';
import {
  type Cause,
  commandText,
  durationSince,
  type Explained,
  msSince,
  type QueueSnapshot,
  type StoredTaskSnapshot,
} from './snapshot.js';

export function splitByFit(
  task: QueueSnapshot['task'],
  all: readonly AgentRecord[],
  releases: readonly Ranked[],
): Pick<QueueSnapshot, 'agents' | 'unfit'> {
  // Any release may run a task that is addressed to its agent.
  if (task.assigned_to !== undefined && task.requires === undefined && !task.pinned) return { agents: all };
  const fitting = new Set(fittingAgents(requirementsOf(task), all, releases));
  const unfit = new Set(all.filter((agent) => !fitting.has(agent) && offers(agent, task.capability)));
  return { agents: all.filter((agent) => !unfit.has(agent)), unfit: [...unfit] };
}

export function explainUnfit(snapshot: StoredTaskSnapshot): Explained | undefined {
  const { task, nowMs } = snapshot;
  const cause = unfitCause(snapshot);
  if (cause === undefined) return undefined;
  const [reason, text, facts] = cause;
  const from = task.ready_at ?? task.submitted_at;
  return {
    reason,
    sentence: `Queued for ${durationSince(from, nowMs)}: ${text}`,
    facts: { waited_ms: msSince(from, nowMs), capability: task.capability, ...facts },
  };
}

/** Returns undefined if an agent fits the task. An offline one counts, unless the task is pinned. */
export function unfitCause(snapshot: QueueSnapshot): Cause | undefined {
  const { task, agents } = snapshot;
  const { assigned_to: assignee } = task;
  const isMeant = (agent: AgentRecord): boolean => assignee === undefined || isProcessOf(agent, assignee);
  const unfit = snapshot.unfit?.filter(isMeant) ?? [];
  const needs = requirementsOf(task);
  const { capability, requires = [], pinnedTo } = needs;
  const offering = agents.filter((agent) => offers(agent, capability));
  const counts = (agent: AgentRecord): boolean => pinnedTo === undefined || agent.status !== 'offline';
  if (offering.filter(counts).some(isMeant) || (pinnedTo === undefined && requires.length + unfit.length === 0))
    return undefined;
  if (assignee !== undefined && unfit.length === 0) return undefined;
  const explained = (text: string, facts: Record<string, unknown>): Cause => ['no_agent_offers', text, facts];
  if (pinnedTo !== undefined && !unfit.some(({ release }) => release === pinnedTo)) {
    const ways = commandText(
      snapshot,
      `; start an agent of that release, or move its work with 'muster release move ${pinnedTo}'`,
    );
    return explained(`it stays on release '${pinnedTo}', which has no agent for '${capability}'${ways}`, {
      release: pinnedTo,
    });
  }
  const held = unfit.find(({ tags }) => requires.every((tag) => tags.includes(tag)))?.release;
  if (pinnedTo === undefined && held !== undefined) {
    const ways = commandText(snapshot, `; start an agent of another release, or run 'muster release promote ${held}'`);
    return explained(`release '${held}' could run it, but takes no new work${ways}`, { release: held });
  }
  const missing = missingTags(needs, unfit);
  const tags = (names: readonly string[]): string =>
    `the tag${names.length === 1 ? '' : 's'} ${list(
      names.map((tag) => `'${tag}'`),
      8,
    )}`;
  const among = `${count(unfit.length, 'agent')} offer${unfit.length === 1 ? 's' : ''} '${capability}'`;
  const none = pinnedTo === undefined ? 'none' : `none of release '${pinnedTo}'`;
  const lack = missing.length === 0 ? `${tags(requires)} together` : tags(missing);
  const text =
    unfit.length === 0
      ? `no agent offers '${capability}', and it requires ${tags(requires)}`
      : assignee === undefined
        ? `${among}, and ${none} has ${lack}`
        : `only agent '${assignee}' may run it, and that agent lacks ${lack}`;
  return explained(`${text}; the task waits until an agent fits`, {
    requires,
    missing_tags: missing,
    release: pinnedTo,
  });
}
