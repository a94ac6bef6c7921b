// Reports the caps that refuse new work. Pure functions.

import { shellQuote } from '../../../base/shell-quote.js';
import { count } from '../../../base/wording.js';
import { type CapState, subjectOf } from '../../../core/policies/backlog/caps.js';
import { describeTotals, totalsByCap } from '../../../core/policies/backlog/waitlist/store.js';
import type { Need } from './contract.js';
import type { ServerProblem } from './server-rules.js';

export function fullBacklogNeeds(caps: readonly CapState[]): Need[] {
  return caps
    .filter(({ waiting, max }) => waiting >= max)
    .map(({ name, max, waiting }) => ({
      kind: 'backlog_full',
      title: `The backlog of ${name} is full: ${count(waiting, 'waiting task')}, with a cap of ${max.toLocaleString('en-US')}`,
      note: 'New work is refused until tasks start or are cancelled, or the cap is raised. Published tasks wait in RabbitMQ.',
      count: waiting,
      ...subjectOf(name),
      command: `muster queue cap ${shellQuote(name)} ${2 * waiting}`,
    }));
}

export function waitlistProblems(waitlists: ReadonlyMap<string, number>): ServerProblem[] {
  return [...totalsByCap(waitlists)].map(([cap, totals]) => ({
    check: 'backlog cap',
    cause: `The cap on ${cap} keeps ${describeTotals(totals)} in RabbitMQ`,
    effect: "a manager stores them as the cap gets room; until then, 'muster task list' omits them",
    next: "keep a manager running, and raise the cap, or repair them with 'muster task cancel' or 'muster task move'",
    command: 'muster queue caps',
  }));
}

export function overflowProblems(overflows: ReadonlyMap<string, number>): ServerProblem[] {
  return [...overflows]
    .filter(([, tasks]) => tasks > 0)
    .map(([capability, tasks]) => ({
      check: 'backlog cap',
      cause: `A cap has left published tasks of ${capability} in RabbitMQ`,
      effect: `about ${count(tasks, 'task')} cannot be listed or cancelled before an agent takes them`,
      next: "keep an agent running; to drop them instead, purge the capability's queues in RabbitMQ, and run 'muster audit --repair'",
      command: 'muster queue list',
    }));
}
