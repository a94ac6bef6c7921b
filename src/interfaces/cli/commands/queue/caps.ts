// `muster queue cap|uncap|caps`: caps the backlog of a capability or a tenant.

import { count } from '../../../../base/wording.js';
import { describeTotals } from '../../../../core/policies/backlog/waitlist/store.js';
import { readCaps, removeCap, setCap } from '../../../operations/caps.js';
import { checked } from '../../../operations/operation.js';
import { asInteger } from '../../input/option-values.js';
import { type Output, table } from '../../output/output.js';
import type { Args } from '../../program/command.js';
import { invoke } from '../../runtime/caller.js';
import { withStores } from '../../runtime/connections.js';

export async function queueCap(output: Output, [name, max = '']: Args): Promise<void> {
  const given = checked(setCap, { name, max: asInteger(max) }, 'The cap');
  const cap = await invoke(setCap, given);
  output.result(
    cap,
    () => `${cap.name} refuses new work from ${count(cap.max, 'waiting task')}, and has ${cap.waiting} now`,
  );
}

export async function queueUncap(output: Output, [name]: Args): Promise<void> {
  const given = checked(removeCap, { name }, 'The cap');
  const removed = await invoke(removeCap, given);
  output.result(removed, () => (removed.existed ? `${name} no longer has a cap` : `${name} had no cap`));
}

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
