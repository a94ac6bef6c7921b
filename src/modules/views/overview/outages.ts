// Reports the tasks that wait for the end of an outage. A few of them open no breaker. Pure functions.

import { count } from '../../../base/wording.js';
import { OUTAGE_WAIT } from '../../../core/queue/attempt/rules/verdict.js';
import { errorLine } from '../../../core/tasks/rules/error-line.js';
import type { Need } from './contract.js';
import type { Deferred } from './deferred.js';

/** `ofBreakers`: the open breakers. One that holds back tasks of a capability already reports its outage. */
export function outageNeeds({ groups, isMore }: Deferred, ofBreakers: readonly Need[]): Need[] {
  const blocked = new Set(ofBreakers.filter((need) => need.count > 0).map(({ capability }) => capability));
  return groups
    .filter(({ capability, error }) => error.code === OUTAGE_WAIT && !blocked.has(capability))
    .map(({ capability, count: tasks, example, error }) => ({
      kind: 'outage',
      title: `${isMore ? 'At least ' : ''}${count(tasks, 'task')} of ${capability} ${tasks === 1 ? 'is' : 'are'} waiting for the end of an outage`,
      detail: errorLine(error.message),
      note: 'Muster retries automatically. These failures use no attempts until max_outage_ms has passed.',
      count: tasks,
      ...(isMore && { count_is_more: true }),
      capability,
      task: example,
      command: `muster task why ${example}`,
    }));
}
