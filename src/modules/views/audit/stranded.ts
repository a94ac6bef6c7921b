// Finds stranded workflows for the audit: those whose task is lost, or has missed the wake-up that it is waiting for.

import { inBatches } from '../../../base/in-batches.js';
import { splitTaskId } from '../../../base/names.js';
import { sleep } from '../../../base/time/clock.js';
import { arrivedFor, isMessage } from '../../../core/workflows/histories/missed-wakeups.js';
import { canOutliveTask } from '../../../core/workflows/histories/ownership.js';
import { readProgress } from '../../../core/workflows/histories/read-progress.js';
import { isRecoverable, isUnfinished } from '../../../core/workflows/histories/recovery.js';
import type { WorkflowQuery } from '../../../core/workflows/histories/store.js';
import { type Finding, RULES } from '../audit/rules/invariants.js';
import type { WorkflowAudit } from './deps.js';
import type { AuditHost } from './ports.js';

const PAGE = 100;
/** A sender wakes the task right after it has written to the history. */
const RECHECK_MS = 600;

export function strandedWorkflows(instance: AuditHost): WorkflowAudit {
  const checkAll = async (ids: readonly string[]): Promise<Finding[]> =>
    (await Promise.all(ids.map((id) => check(instance, id)))).flatMap((finding) => finding ?? []);
  return {
    async *findings(run, suspended) {
      for await (const ids of candidates(instance, suspended)) {
        const suspects = await checkAll(ids.filter((id) => run === undefined || splitTaskId(id).run === run));
        if (suspects.length === 0) continue;
        await sleep(instance.ports.clock, RECHECK_MS);
        const again = await checkAll(suspects.map(({ subject }) => subject));
        yield again.filter(({ subject, what }) => suspects.some((it) => it.subject === subject && it.what === what));
      }
    },
    check: (id) => check(instance, id),
    recover: async (id) => (await instance.backup?.recover(id)) === true,
  };
}

/**
 * Workflows that are unfinished according to their history or their task. Redis may have an older state than the
 * history.
 */
async function* candidates(instance: AuditHost, suspended: ReadonlySet<string>): AsyncIterable<readonly string[]> {
  const others = new Set([...suspended].filter((id) => canOutliveTask(instance, id)));
  for await (const ids of unfinished(instance)) {
    for (const id of ids) others.delete(id);
    yield ids;
  }
  yield* inBatches([...others], PAGE);
}

async function* unfinished({ backup, ports }: AuditHost): AsyncIterable<readonly string[]> {
  if (backup !== undefined) return yield* backup.unfinished();
  let after: WorkflowQuery['after'];
  do {
    const page = await ports.workflows.list({ limit: PAGE, ...(after && { after }) });
    yield page.found.filter(isUnfinished).map(({ id }) => id);
    after = page.next;
  } while (after !== undefined);
}

async function check(instance: AuditHost, id: string): Promise<Finding | undefined> {
  const { ports } = instance;
  // Read the task first, so that the history includes everything that the task has reacted to.
  const task = await ports.tasks.find(id);
  if (task !== undefined && task.status !== 'suspended') return undefined;
  const history = await ports.workflows.find(id);
  if (history === undefined) return undefined;
  const about = { subject: id, kind: 'task', harm: RULES.workflow.harm } as const;
  const wake = (what: string): Finding => ({
    ...about,
    rule: 'wake',
    harm: RULES.wake.harm,
    what,
    repair: { do: 'wake', id },
  });
  if (task !== undefined && history.ended !== undefined && history.owner === Date.parse(task.submitted_at))
    return wake(
      `attempt ${task.attempt} is suspended, but its history shows that the workflow has ended as ${history.ended.as}`,
    );
  if (!isUnfinished(history)) return undefined;
  if (task === undefined) {
    const lost = {
      ...about,
      rule: 'workflow',
      what: `workflow '${history.type}' is unfinished, and has no task`,
    } as const;
    if (await isRecoverable(instance, history)) return { ...lost, repair: { do: 'recover', id } };
    const { tasksMs } = await ports.retention.policy();
    const hasExpired = (history.ended?.at ?? Number.POSITIVE_INFINITY) + tasksMs <= ports.clock.now();
    if (history.isHidden === true || hasExpired) return undefined;
    const again = canOutliveTask(instance, id) ? 'under the same id or idempotency key continues' : 'repeats';
    return { ...lost, next: `'muster workflow show ${id}' lists its steps. Submitting it again ${again} them.` };
  }
  if (!task.waiting_for.some(isMessage)) return undefined;
  const arrived = arrivedFor(task, history, await readProgress(ports.workflows, history));
  if (arrived === undefined) return undefined;
  return wake(`attempt ${task.attempt} was suspended for '${arrived}', which is in its history`);
}
