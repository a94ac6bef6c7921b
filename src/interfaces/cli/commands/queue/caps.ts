// `muster queue cap|uncap|caps`: caps the backlog of a capability or a tenant.

import { count } from '../../../../base/wording.js';
import { describeTotals } from '../../../../core/policies/backlog/waitlist/store.js';
import { readCaps, removeCap, setCap } from '../../../operations/caps.js';
import { type Output, table } from '../../output/output.js';
import { performs } from '../../program/performs.js';
import { withStores } from '../../runtime/connections.js';

export const queueCap = performs(setCap, ({ output, answer: cap }) => {
  output.result(
    cap,
    () => `${cap.name} refuses new work from ${count(cap.max, 'waiting task')}, and has ${cap.waiting} now`,
  );
});

export const queueUncap = performs(removeCap, ({ output, answer: removed, given: { name } }) => {
  output.result(removed, () => (removed.existed ? `${name} no longer has a cap` : `${name} had no cap`));
});

export async function queueCaps(output: Output): Promise<void> {
  const caps = await withStores(({ tasks }) => readCaps(tasks));
  const rows = caps.map(({ name, max, waiting, waitlisted: tasks = 0, waitlisted_runs: runs = 0 }) => [
    name,
    String(waiting),
    String(max),
    [waiting >= max && 'full', tasks + runs > 0 && `${describeTotals({ tasks, runs })} in RabbitMQ`]
      .filter(Boolean)
      .join(', '),
  ]);
  output.result(caps, () =>
    caps.length === 0
      ? "No backlog has a cap. Set one with 'muster queue cap tenant:NAME 10000'."
      : table(['name', 'waiting', 'cap', ''], rows),
  );
}
