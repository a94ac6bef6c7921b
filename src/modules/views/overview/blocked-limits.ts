// Reports the limits that have waiting tasks and let none of them start. Pure functions.

import { shellQuote } from '../../../base/shell-quote.js';
import { count } from '../../../base/wording.js';
import { blockingLimits } from '../../../core/policies/limits/backlog.js';
import type { LimitBacklog } from '../../../core/policies/limits/store.js';
import type { Need } from './contract.js';

export function blockedLimitNeeds(backlog: LimitBacklog, nowMs: number): Need[] {
  return blockingLimits(backlog).map(({ name, pausedMs, tasks }): Need => {
    const waiting = `${backlog.isMore ? 'at least ' : ''}${count(tasks, 'task')} ${tasks === 1 ? 'is' : 'are'} waiting`;
    const need = {
      kind: 'limit_blocked',
      count: tasks,
      ...(backlog.isMore && { count_is_more: true as const }),
      limit: name,
    } as const;
    if (pausedMs === undefined)
      return {
        ...need,
        title: `The limit ${name} has a concurrency of 0, ${waiting}`,
        note: 'Raise its concurrency. If the limit also has a rate, pass that again.',
        command: `muster limit set ${shellQuote(name)} --concurrency N`,
      };
    return {
      ...need,
      title: `The limit ${name} is paused, ${waiting}`,
      note: 'They start when the pause ends.',
      until: new Date(nowMs + pausedMs).toISOString(),
      command: `muster limit resume ${shellQuote(name)}`,
    };
  });
}
