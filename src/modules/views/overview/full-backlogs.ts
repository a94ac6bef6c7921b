// Reports the caps that refuse new work. Pure functions.

import { shellQuote } from '../../../base/shell-quote.js';
import { count } from '../../../base/wording.js';
import { type CapState, subjectOf } from '../../../core/queue/backlog/caps.js';
import type { Need } from './contract.js';

export function fullBacklogNeeds(caps: readonly CapState[]): Need[] {
  return caps
    .filter(({ waiting, max }) => waiting >= max)
    .map(({ name, max, waiting }) => ({
      kind: 'backlog_full',
      title: `The backlog of ${name} is full: ${count(waiting, 'waiting task')}, with a cap of ${max.toLocaleString('en-US')}`,
      note: 'New work is refused until tasks start or are cancelled, or the cap is raised. Published tasks wait in RabbitMQ.',
      count: waiting,
      ...subjectOf(name),
      command: `muster queue cap ${shellQuote(name)} N`,
    }));
}
