// Reports the work that waits for a release, or for tags, which no agent has. Pure functions.

import { count, list } from '../../../base/wording.js';
import type { AgentRecord } from '../../../core/queue/registry/contract.js';
import type { WaitingRoute } from '../../../core/queue/releases/store.js';
import type { Release } from '../../automation/releases/contract.js';
import { rowsOf } from '../../automation/releases/text.js';
import type { Need } from './contract.js';

const tasksWait = (tasks: number): string => `${count(tasks, 'task')} ${tasks === 1 ? 'waits' : 'wait'}`;

export function releaseNeeds(releases: readonly Release[]): Need[] {
  return releases
    .flatMap(rowsOf)
    .filter(({ status }) => status === 'stranded')
    .map(({ name, pinned }) => ({
      kind: 'release_stranded',
      title: `Release ${name} has no agent, and ${tasksWait(pinned)} for it`,
      note: `Start an agent with MUSTER_RELEASE=${name}, or move the tasks that fit the current release. For the others, 'muster release move ${name} --force REASON' skips the check, and 'muster workflow list --release ${name}' shows what to cancel. Compensation needs the code that ran the steps.`,
      count: pinned,
      release: name,
      command: `muster release move ${name}`,
    }));
}

/** A capability or release without any agent has its own report. */
export function tagNeeds(routes: readonly WaitingRoute[], agents: readonly AgentRecord[]): Need[] {
  return routes.flatMap(({ capability, requires, release, count: tasks }): Need[] => {
    const offering = agents.filter(
      (agent) =>
        agent.status !== 'offline' &&
        (release === undefined || agent.release === release) &&
        agent.capabilities.some(({ name }) => name === capability),
    );
    if (offering.length === 0 || offering.some(({ tags }) => requires.every((tag) => tags.includes(tag)))) return [];
    const unknown = requires.filter((tag) => !offering.some(({ tags }) => tags.includes(tag)));
    const missing = unknown.length > 0 ? unknown : requires;
    const which = `${missing.length === 1 ? 'the tag' : 'the tags'} ${list(missing, missing.length)}`;
    return [
      {
        kind: 'tags_missing',
        title: `No agent of ${capability}${release === undefined ? '' : ` in release ${release}`} has ${which}, and ${tasksWait(tasks)}`,
        note: `Start an agent whose option 'tags' has ${list(requires, requires.length)}, or cancel the tasks. Other tasks are not delayed.`,
        count: tasks,
        capability,
        ...(release !== undefined && { release }),
        command: `muster agent list --capability ${capability}`,
      },
    ];
  });
}
