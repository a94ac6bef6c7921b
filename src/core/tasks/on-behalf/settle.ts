// Settles attempts that timed out, and attempts of agents without a Redis connection. Any process can do this, because
// no state about these agents is kept in memory. Also records the results for the circuit breakers, as
// intake/open-capabilities.ts does for SDK agents.

import type { RetryPolicy } from '../../../base/async/retry.js';
import { inBackground } from '../../../base/async/service.js';
import { agentOf, BUS_ONLY, keepsStoreConnection } from '../../../base/instances.js';
import { toPriority } from '../../../base/priority.js';
import type { CoreInstance } from '../../instance.js';
import {
  breakerResult,
  type CountedAttempt,
  fatalRefusal,
  isRepeat,
  probeResult,
  sourceOf,
} from '../../policies/breakers/attempt-result.js';
import { breakerRulesWith, count, limitsOf, namesOf } from '../../policies/breakers/capability.js';
import type { AgentCapability } from '../../policies/breakers/contract.js';
import type { CountedResult } from '../../policies/breakers/counted.js';
import { excuse } from '../../policies/breakers/outage.js';
import { breakerOwner } from '../../policies/breakers/owner.js';
import { hasSingleAttempt } from '../../policies/single-attempt.js';
import { type AttemptEnd, policyOf } from '../../queue/attempt/rules/verdict.js';
import { dispatchReleased, type EndedAttempt, type SettleDeps, settleAttempt } from '../../queue/attempt/settle.js';
import type { AttemptStore, RunningAttempt, Verdict } from '../../queue/attempt/store.js';
import type { TaskLookup } from '../../queue/task/lookup.js';
import { isCompensation } from '../../queue/task/rules/of-workflow.js';
import type { Grant } from '../../queue/task/store-types.js';
import { addProcessSpan } from '../../spans.js';
import type { Task, TaskMessage } from '../contract.js';

/** Returns the retry policy that an agent declares for a capability, if the registry knows it. */
export type RetryPolicyOf = (capability: string, holder: string) => RetryPolicy | undefined;

/** Records a settled attempt of `holder` for the circuit breakers. */
export type OnSettled = (
  attempt: Omit<CountedAttempt, 'isSingle'> & {
    readonly maxAttempts: number;
    readonly capability: string;
    readonly tenant?: string | undefined;
    readonly policy?: RetryPolicy;
    readonly token: number;
    readonly isCompensation: boolean;
  },
  holder: string,
  end: AttemptEnd,
) => void;

export interface SettleForDeps extends SettleDeps {
  readonly prefix: string;
  readonly offered: RetryPolicyOf;
  readonly counted: OnSettled;
  readonly excuse: (attempt: EndedAttempt, end: AttemptEnd, verdict: Verdict) => Promise<Verdict>;
  /** The display name of an agent. */
  readonly nameOf: (agent: string) => string;
}

/** Reads the attempt that `holder` is running. `task` may have been read before the attempt began. */
export async function heldAttempt(
  tasks: AttemptStore & TaskLookup,
  task: Task,
  holder: string,
  { attempt, token }: Pick<Grant, 'attempt' | 'token'>,
): Promise<RunningAttempt> {
  const { id, capability, failed_attempts: failedAttempts, max_attempts: maxAttempts } = task;
  const body = (await tasks.body(id)) ?? '{}';
  const startedAt = attempt === task.attempt ? task.started_at : undefined;
  return {
    id,
    capability,
    attempt,
    token,
    holder,
    failedAttempts,
    maxAttempts,
    body,
    startedAt,
    submittedAt: task.suspensions ? task.submitted_at : undefined,
    root: task.root,
    pausable: task.limits ?? [],
  };
}

/** Settles an attempt on behalf of its agent. Rejects with the errors of settleAttempt(). */
export async function settleFor(
  deps: SettleForDeps,
  held: RunningAttempt,
  end: AttemptEnd,
): Promise<'settled' | 'stale'> {
  const { capability, holder, startedAt, submittedAt } = held;
  const began = startedAt === undefined ? undefined : Date.parse(startedAt);
  const message = JSON.parse(held.body) as TaskMessage;
  const ended: EndedAttempt = {
    ...held,
    agent: agentOf(holder),
    message,
    traceparent: message.traceparent,
    offered: deps.offered(capability, holder),
    durationMs: began === undefined ? 0 : Math.max(0, deps.clock.now() - began),
    assigns: deps.taskCommands.assigns,
    isWorkflow: deps.backup !== undefined && (await deps.backup.types.isWorkflow(capability)) === true,
    isOverdue: end.kind === 'timed_out',
    amend: (failed, verdict) => deps.excuse(ended, failed, verdict),
    // Retry only once: the caller is waiting for the response and will repeat its report.
    shouldRetry: (tries) => tries < 2,
  };
  const answer = await settleAttempt(deps, ended, end);
  if (answer.outcome !== 'settled') return 'stale';
  if (holder.startsWith(BUS_ONLY)) traceAttempt(deps, ended, message, end);
  // SDK agents record their own attempts, including those ended here.
  if (!keepsStoreConnection(holder)) {
    const facts = {
      tenant: message.tenant,
      durationMs: ended.durationMs,
      runMs: submittedAt === undefined ? ended.durationMs : deps.clock.now() - Date.parse(submittedAt),
      isCompensation: isCompensation(held.id, message.parameters),
      policy: policyOf(ended),
    };
    deps.counted({ ...held, ...facts }, holder, end);
  }
  await dispatchReleased(deps, answer);
  return 'settled';
}

function traceAttempt(
  { clock, nameOf, prefix }: SettleForDeps,
  ended: EndedAttempt,
  message: TaskMessage,
  end: AttemptEnd,
): void {
  const { id, capability, attempt, agent } = ended;
  const durationMs = end.kind === 'timed_out' ? (message.constraints?.timeout ?? 0) * 1000 : ended.durationMs;
  const { priority, traceparent, workflow_type: workflowType, trace_extras: extras } = message;
  const now = clock.now();
  addProcessSpan(
    prefix,
    {
      id,
      capability,
      attempt,
      priority: toPriority(priority),
      traceparent,
      extras,
      workflowType,
      labels: message.labels,
    },
    { id: agent, name: nameOf(agent) },
    { from: now - durationMs, to: now, error: 'error' in end ? end.error : undefined },
  );
}

// ---------------------------------------------------------------- with an instance

/** Builds the dependencies of settleFor(), and starts tracking the fleet's circuit breakers. */
export async function settleForDeps(instance: CoreInstance): Promise<SettleForDeps> {
  const { ports, taskCommands, emitter } = instance;
  const { tasks, clock, random } = ports;
  const registry = await instance.agents();
  void instance.breakers.start();
  return {
    tasks,
    policies: instance.policies,
    stores: ports,
    taskCommands,
    clock,
    random,
    emitter,
    values: instance.values,
    backup: instance.backup,
    offered: (capability, holder) => registry.retryPolicy(capability, holder),
    prefix: instance.config.MUSTER_PREFIX,
    nameOf: (agent) => registry.get(agent)?.agent_name ?? agent,
    excuse(attempt, end, verdict) {
      const { capability, holder, message } = attempt;
      const owner = breakerOwner(registry, holder);
      const limits = limitsOf(registry.offered(owner.agent, capability));
      const of = { ...owner, capability, tenant: message.tenant, limits, call: reportedCall(end) };
      return excuse(instance, attempt, of, end, verdict);
    },
    counted: (...attempt) => {
      // The task is already settled, so the caller need not wait.
      inBackground(emitter, 'breakers', judge(instance, ...attempt));
    },
  };
}

const reportedCall = (end: AttemptEnd) => ('error' in end ? end.breakerCall : undefined);

async function judge(instance: CoreInstance, ...[attempt, holder, end]: Parameters<OnSettled>): Promise<void> {
  const { breakers, ports } = instance;
  const { id, capability, tenant, token } = attempt;
  const of = { capability, tenant, ...breakerOwner(await instance.agents(), holder) };
  const offered = (await instance.agents()).offered(of.agent, capability);
  const limits = limitsOf(offered);
  const counted = {
    ...attempt,
    isSingle: hasSingleAttempt({ grant: attempt, message: { retry: attempt.policy } }, offered),
  };
  const call = reportedCall(end);
  const ignore = limits === false ? [] : limits.ignore;
  const judgement = fatalRefusal(counted, end, call) ?? breakerResult(end, ignore, attempt.policy);
  const [result, error] = judgement;
  if (limits !== false) breakers.latest.record(of, result, true);
  const history = result === 'failed' ? await ports.tasks.history(id) : [];
  // A compensation is no probe, and its success does not show that the workflow itself works.
  const ofProbe = probeResult(end, judgement);
  if (attempt.isCompensation ? result !== 'failed' : await wasProbe(instance, { ...of, holder, token }, ofProbe))
    return;
  if (result === 'released' || limits === false) return;
  if (error !== undefined && isRepeat(history, breakerRulesWith(breakers.rules, limits).windowMs, ignore)) return;
  count(breakers, of, limits, error, sourceOf(counted, end, call));
}

/** The name under which an attempt of an HTTP agent reserves probes, so that any process can report their result. */
export const proberOf = (holder: string, token: number): string => `${holder}#${token}`;

/** Counts the attempt as a probe if it has reserved one. */
async function wasProbe(
  { breakers }: CoreInstance,
  of: AgentCapability & { readonly holder: string; readonly token: number },
  [result, error]: CountedResult,
): Promise<boolean> {
  const { known } = breakers;
  let was = false;
  for (const name of namesOf(of)) {
    const { state, probe } = known.state(name) ?? {};
    if (state === 'half_open' && probe?.holder.startsWith(`${proberOf(of.holder, of.token)}#`) === true) {
      was = true;
      await breakers.probed(name, probe.holder, result, error);
    }
  }
  return was;
}
