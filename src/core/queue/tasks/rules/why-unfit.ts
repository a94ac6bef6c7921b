// Explains why a ready task waits although agents offer its capability: none has its tags, or its release. Part of
// why.ts.

import { missingTags, requirementsOf } from '../../routes/fitting.js';
import {
  commandText,
  count,
  durationSince,
  type Explained,
  list,
  msSince,
  type StoredTaskSnapshot,
} from './why-snapshot.js';

/** Returns undefined if an agent fits the task, whatever its state. */
export function explainUnfit(snapshot: StoredTaskSnapshot): Explained | undefined {
  const { task, agents, unfit = [], nowMs } = snapshot;
  const needs = requirementsOf(task);
  const { capability, requires = [], pinnedTo } = needs;
  const offering = agents.filter(({ capabilities }) => capabilities.some(({ name }) => name === capability));
  if (offering.length > 0 || (pinnedTo === undefined && requires.length === 0)) return undefined;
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
      : `${among}, and ${none} has ${lack}`;
  return explained(`${text}; the task waits until an agent fits`, {
    requires,
    missing_tags: missing,
    release: pinnedTo,
  });
}
