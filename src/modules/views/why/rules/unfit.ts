// Explains why a ready task waits although agents offer its capability: none has its tags, or its release. Part of
// why.ts.

import { count, list } from '../../../../base/wording.js';
import type { AgentRecord } from '../../../../core/queue/registry/contract.js';
import { isProcessOf } from '../../../../core/queue/registry/contract.js';
import { missingTags, requirementsOf } from '../../../../core/queue/routes/fitting.js';
import { commandText, durationSince, type Explained, msSince, type StoredTaskSnapshot } from './snapshot.js';

/** Returns undefined if an agent fits the task. An offline one counts, unless the task is pinned. */
export function explainUnfit(snapshot: StoredTaskSnapshot): Explained | undefined {
  const { task, agents, nowMs } = snapshot;
  const { assigned_to: assignee } = task;
  const isMeant = (agent: AgentRecord): boolean => assignee === undefined || isProcessOf(agent, assignee);
  const unfit = snapshot.unfit?.filter(isMeant) ?? [];
  const needs = requirementsOf(task);
  const { capability, requires = [], pinnedTo } = needs;
  const offering = agents.filter(({ capabilities }) => capabilities.some(({ name }) => name === capability));
  const counts = (agent: AgentRecord): boolean => pinnedTo === undefined || agent.status !== 'offline';
  if (offering.filter(counts).some(isMeant) || (pinnedTo === undefined && requires.length + unfit.length === 0))
    return undefined;
  if (assignee !== undefined && unfit.length === 0) return undefined;
  const from = task.ready_at ?? task.submitted_at;
  const explained = (text: string, facts: object): Explained => ({
    reason: 'no_agent_offers',
    sentence: `Queued for ${durationSince(from, nowMs)}: ${text}`,
    facts: { waited_ms: msSince(from, nowMs), capability, ...facts },
  });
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
