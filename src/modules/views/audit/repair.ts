// Repairs audit findings where that is safe. Each repair is a script that rechecks before it writes, and the result is
// verified afterwards.

import { rescueAll } from '../../../core/queue/attempt/rescue.js';
import { handBack } from '../../../core/queue/attempt/settle.js';
import type { AuditDeps, AuditFinding } from './deps.js';
import { queueOf } from './queues.js';
import type { Finding, Repair } from './rules/invariants.js';
import { expectedLetter } from './rules/letter.js';
import { checkRun } from './rules/run.js';
import { checkTask } from './rules/task.js';

/** How many times a run is recounted if its members finish during the count. */
const COUNT_TRIES = 5;

export async function repairAll(
  deps: AuditDeps,
  findings: readonly Finding[],
  onRepaired: (count: number) => void,
): Promise<readonly AuditFinding[]> {
  const audited: AuditFinding[] = [];
  for (const finding of findings) {
    if (finding.repair === undefined) {
      audited.push(finding);
      continue;
    }
    const done = await repairOne(deps, finding.repair);
    const mended = await isRepaired(deps, finding);
    if (mended) deps.emitter.emit('audit.mended', { rule: finding.rule, subject: finding.subject, what: done });
    audited.push({ ...finding, mended });
    onRepaired(audited.length);
  }
  return audited;
}

/** Resolves to a description of what was done. */
async function repairOne(deps: AuditDeps, repair: Repair): Promise<string> {
  switch (repair.do) {
    case 'mend':
      return repairTask(deps, repair);
    case 'rescue':
      return `${await rescueAll(deps, repair.holder, 'lease_expired')} rescued from ${repair.holder}`;
    case 'hand_back':
      await handBack({ ...deps, ports: deps }, repair);
      return `taken from ${repair.holder}`;
    case 'recover':
      return (await deps.workflows.recover(repair.id)) ? 'restored' : 'it can no longer be restored';
    case 'wake':
      deps.taskCommands.release(await deps.tasks.wake(repair.id));
      return 'resumed';
    case 'recount':
      return recount(deps, repair.run);
    case 'redispatch':
      return redispatch(deps, repair.queue);
    case 'sweep':
      await deps.repairLetterQueue(repair.queue);
      return 'swept';
  }
}

async function repairTask(
  { tasks, taskCommands }: AuditDeps,
  repair: Extract<Repair, { do: 'mend' }>,
): Promise<string> {
  const { done, ready } = await tasks.repair(repair);
  taskCommands.release(ready);
  if (done.includes('releasing') || done.includes('dependents'))
    await taskCommands.dispatchReleased(await tasks.release(250));
  return done.length === 0 ? 'already repaired' : done.join(', ');
}

async function recount({ store, tasks }: AuditDeps, run: string): Promise<string> {
  for (let tries = 0; tries < COUNT_TRIES; tries++) {
    const seen = await store.readRun(run);
    if (seen === undefined || seen.status === undefined || seen.stored < seen.members) break;
    const { total, done, failed, members, over, finishedFailed } = seen;
    const counted = { total: members, done: over, failed: finishedFailed };
    if ((await tasks.recount({ run, seen: { total, done, failed }, counted })) === 'counted')
      return `${over} of ${members} finished, ${finishedFailed} failed`;
  }
  return 'it kept changing during the count';
}

async function redispatch({ store, tasks, prefix }: AuditDeps, queue: string): Promise<string> {
  let sent = 0;
  for await (const page of store.unclaimed()) {
    const gone = page.filter((task) => queueOf(task, prefix) === queue);
    await Promise.all(gone.map(({ id }) => tasks.repair({ id, redispatch: true })));
    sent += gone.length;
  }
  return `${sent} dispatched again`;
}

async function isRepaired({ store, workflows }: AuditDeps, { rule, subject, kind, repair }: Finding): Promise<boolean> {
  // The messages were sent again; the next audit counts them.
  if (kind === 'queue') return true;
  if (rule === 'workflow' || rule === 'wake') return (await workflows.check(subject))?.rule !== rule;
  if (kind === 'run') {
    const seen = await store.readRun(subject);
    return seen !== undefined && !checkRun(seen).some((finding) => finding.rule === rule);
  }
  // The repair names the sets that referenced the task, so that they are read again.
  const hints = repair?.do === 'mend' ? repair : {};
  const [seen] = await store.readTasks([{ task: subject, ...hints }], 'again');
  // The dead letter is published later, so it is enough that the task is listed for publication.
  if (rule === 'letter') return expectedLetter(seen!) === undefined;
  return !checkTask(seen!).some((finding) => finding.rule === rule);
}
