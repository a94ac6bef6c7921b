// Reports the work that waits for a release which no agent has. Pure functions.

import { count } from '../../../base/wording.js';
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
