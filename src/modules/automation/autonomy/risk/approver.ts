// Approves tasks whose risk a rule allows, and adapts the rule to their outcomes. Runs in every manager; each approval
// and each outcome counts once.

import { repeat, type Service } from '../../../../base/async/service.js';
import { errorRecord } from '../../../../base/errors/record.js';
import { whenPending } from '../../../../core/pending-work.js';
import { RULE } from '../../../../core/ports/reserved-names.js';
import { APPROVAL } from '../../../../core/queue/task/rules/reserved-keys.js';
import type { GivenApproval } from '../../../../core/tasks/approvals/contract.js';
import type { Task } from '../../../../core/tasks/contract.js';
import type { WaitingForApproval } from '../../../../core/tasks/queries/store.js';
import type { AutonomyHost } from '../ports.js';
import type { RiskRule } from './contract.js';
import { allows, approvalReason, give, learn, nextCheckDelay, riskOf } from './rules.js';

const INTERVAL_MS = 500;
/** Each iteration rescans the tasks that began waiting within this period, to allow for clock skew and late writes. */
const OVERLAP_MS = 20_000;
/**
 * A manager that records an approval but does not grant it within this time is presumed dead, and another takes over.
 */
const GRANT_TIMEOUT_MS = 5000;
/**
 * The interval of full scans, in case a threshold has risen. A rule change by an operator triggers a scan immediately.
 */
const FULL_SCAN_MS = 60_000;
/** Without any rules, outcomes are checked only on every Nth iteration. */
const IDLE_ITERATIONS = 20;
const PAGE = 200;

export function riskApprover(instance: AutonomyHost): Service {
  const { ports, emitter } = instance;
  let known = '';
  let allAt = 0;
  let turns = 0;
  const turn = async (signal: AbortSignal): Promise<void> => {
    const rules = await ports.risks.rules();
    // Tasks that a rule approved may still run after it was removed.
    if (rules.size > 0 || turns % IDLE_ITERATIONS === 0) await processOutcomes(instance, signal);
    turns += 1;
    if (rules.size === 0) return;
    const now = await ports.schedules.now();
    const terms = JSON.stringify([...rules.values()].map(({ capability, set_at }) => [capability, set_at]));
    const isAll = terms !== known || now - allAt >= FULL_SCAN_MS;
    await approveAllowed(instance, rules, isAll ? undefined : now - OVERLAP_MS, signal);
    if (isAll) [known, allAt] = [terms, now];
  };
  const iteration = whenPending(ports.pendingWork, 'risks', turn);
  return repeat('risk rules', iteration, { clock: ports.clock, emitter, everyMs: INTERVAL_MS });
}

/** With `since`, considers only tasks that began waiting at or after that time. */
async function approveAllowed(
  instance: AutonomyHost,
  rules: ReadonlyMap<string, RiskRule>,
  since: number | undefined,
  signal: AbortSignal,
): Promise<void> {
  // The list is sorted by the time at which each task began waiting.
  let from = since === undefined ? undefined : String(since).padStart(13, '0');
  do {
    const { tasks, next } = await instance.ports.tasks.approvals(PAGE, from);
    for (const task of tasks)
      if (task.risks !== undefined && rules.has(task.capability)) await approve(instance, task, task.risks);
    from = next;
  } while (from !== undefined && !signal.aborted);
}

async function approve(
  { ports, taskCommands }: AutonomyHost,
  { id, capability }: WaitingForApproval,
  risks: Readonly<Record<string, number>>,
): Promise<void> {
  const { risks: store } = ports;
  for (const [key, risk] of Object.entries(risks)) {
    // Reread the rule each time: the outcomes of other tasks may have lowered the threshold.
    const [rule, before, now] = await Promise.all([store.rule(capability), store.given(id), ports.schedules.now()]);
    if (rule === undefined || !allows(rule, risk)) continue;
    // The submitter has declared the risk of the approval without a key.
    if (key === '' && rule.trusts_submitters !== true) continue;
    const isOfKey = ({ approval = '', outcome }: GivenApproval): boolean => approval === key && outcome === 'waiting';
    const recorded = before?.findLast(isOfKey);
    if (recorded !== undefined && now - Date.parse(recorded.at) < GRANT_TIMEOUT_MS) continue;
    const { threshold } = rule;
    const one: GivenApproval = {
      rule: capability,
      ...(key !== '' && { approval: key }),
      risk,
      threshold,
      at: new Date(now).toISOString(),
      outcome: 'waiting',
    };
    const after = give(before, one);
    const step = { capability, rule: { from: rule, to: rule }, task: id, checkAt: now + nextCheckDelay(0) };
    // Record the approval before granting it, so that its reason and outcome are tracked even if this process dies.
    if (!(await store.change({ ...step, given: { from: before, to: after } }))) continue;
    const by = RULE + capability;
    const note = approvalReason(one);
    const answer = { by, note, key: key || APPROVAL, risk, details: { threshold } };
    const isGiven = await taskCommands.approvals.approve(id, answer).catch((error) => {
      // The approval requires data, which only a person can supply.
      if (errorRecord(error).code === 'INVALID_INPUT') return false;
      throw error;
    });
    if (!isGiven) {
      // The approval was not granted, usually because it was decided in the meantime. Undo the record.
      const checkAt = before === undefined ? undefined : step.checkAt;
      await store.change({ ...step, given: { from: after, to: before }, checkAt });
    }
  }
}

async function processOutcomes({ ports, emitter }: AutonomyHost, signal: AbortSignal): Promise<void> {
  const { risks, tasks, schedules } = ports;
  const now = await schedules.now();
  const due = await risks.trials(now, PAGE);
  for (const id of due) {
    if (signal.aborted) return;
    const [task, given = []] = await Promise.all([tasks.find(id), risks.given(id)]);
    const outcome = outcomeOf(task);
    const [{ rule: capability = '', at = '' } = {}] = given.slice(-1);
    if (outcome === 'waiting') {
      await risks.postpone(id, now + nextCheckDelay(now - Date.parse(at)));
      continue;
    }
    const rule = await risks.rule(capability);
    const risk = riskOf(given);
    const learns = rule !== undefined && risk !== undefined && outcome !== 'unknown';
    const next = learns ? learn(rule, outcome, risk) : rule;
    const closed = given.map((one) => (one.outcome === 'waiting' ? { ...one, outcome } : one));
    const isDone = await risks.change({
      capability,
      rule: { from: rule, to: next },
      task: id,
      given: given.length === 0 ? { from: undefined, to: undefined } : { from: given, to: closed },
    });
    // If the swap failed, another manager recorded the outcome, or the next iteration will.
    if (isDone && learns)
      emitter.emit('autonomy.learned', {
        capability,
        task: id,
        outcome,
        threshold: next!.threshold,
        before: rule.threshold,
      });
  }
}

function outcomeOf(task: Task | undefined): 'waiting' | 'succeeded' | 'failed' | 'unknown' {
  if (task === undefined || task.status === 'cancelled') return 'unknown';
  if (task.status === 'completed') return 'succeeded';
  return task.status === 'dead' ? 'failed' : 'waiting';
}
