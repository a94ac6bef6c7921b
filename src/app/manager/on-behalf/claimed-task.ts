// Prepares a claimed task for the response to an HTTP or bus-only agent.

import { agentOf } from '../../../base/instances.js';
import { splitTaskId } from '../../../base/names.js';
import { type Priority, toPriority } from '../../../base/priority.js';
import type { TraceExtras } from '../../../base/telemetry/trace-extras.js';
import { discardUnfinished } from '../../../core/data/output/discard.js';
import { byOrder } from '../../../core/data/output/segments.js';
import { admitAttempt, markOfClaimed } from '../../../core/policies/before-handler.js';
import { addLabelsOfInput } from '../../../core/policies/labels/add.js';
import type { ClaimedTask } from '../../../core/queue/attempt/claimed.js';
import { graceMsOf } from '../../../core/queue/attempt/grace.js';
import type { AttemptEnd } from '../../../core/queue/attempt/rules/verdict.js';
import { failureOf, unstarted } from '../../../core/queue/attempt/settle.js';
import { withInputLoaded } from '../../../core/queue/task/large-input.js';
import { levelOfTask } from '../../../core/queue/task/rules/level.js';
import type { Untrusted } from '../../../core/queue/task/untrusted/contract.js';
import { taskTraceparent } from '../../../core/spans.js';
import { heldAttempt, settleFor, settleForDeps } from '../../../core/tasks/on-behalf/settle.js';
import { hasEverFailed } from '../../../core/worker/attempt/call-records.js';
import { databaseRefusal, needsDatabase, outageRefusal } from '../../../core/workflows/histories/needs-database.js';
import type { Instance } from '../../instance.js';
import type { InputCheck } from './input-check.js';

/** Stored chunks that the code emitted outside steps, and is expected to repeat. */
interface Passage {
  readonly segment: string;
  readonly count: number;
  readonly crc: number;
}

export interface HttpTask {
  readonly id: string;
  readonly run: string;
  /** The task's name within its run. Empty if it is the only task. */
  readonly key: string;
  readonly capability: string;
  readonly priority: Priority;
  readonly attempt: number;
  readonly max_attempts: number;
  readonly token: number;
  readonly parameters: unknown;
  /** The time limit of the attempt. If absent, the attempt may run for as long as the agent sends heartbeats. */
  readonly timeout_seconds?: number;
  readonly deadline_at?: string;
  readonly traceparent: string;
  readonly trace_extras?: TraceExtras | undefined;
  readonly root?: string;
  readonly parent?: string;
  readonly is_resumed?: true;
  readonly grace_seconds?: number | undefined;
  readonly step?: string;
  readonly tenant?: string | undefined;
  readonly labels?: Readonly<Record<string, string>>;
  /** Set if its root has a budget. */
  readonly budgeted?: boolean | undefined;
  readonly locks?: readonly string[] | undefined;
  /** Its own limits and those that its capability declares. */
  readonly limits?: readonly string[] | undefined;
  readonly untrusted?: Untrusted | undefined;
  readonly defaults?: '0.3';
  readonly passages?: Passage[] | undefined;
}

type Claimed = Omit<ClaimedTask, 'hops'>;

/** Discards the chunks of earlier attempts that do not count, and resolves to the passages of this capability. */
async function resumeStream({ ports }: Instance, { grant, message }: Claimed): Promise<Passage[] | undefined> {
  if (grant.emitted !== true) return undefined;
  const kept = await discardUnfinished(ports.output, grant);
  const own = kept.filter(({ note }) => note?.capability === message.capability).sort(byOrder);
  return own.length === 0
    ? undefined
    : own.map(({ segment, note }) => ({ segment, count: note!.count!, crc: note!.crc! }));
}

async function settle(instance: Instance, holder: string, grant: Claimed['grant'], end: AttemptEnd): Promise<void> {
  const { tasks } = instance.ports;
  const task = await tasks.find(grant.id);
  if (task !== undefined)
    await settleFor(await settleForDeps(instance), await heldAttempt(tasks, task, holder, grant), end);
}

/** The cached view of the registry may still lack the agent. */
async function offeredBy(instance: Instance, agent: string, capability: string) {
  const cached = (await instance.agents()).offered(agent, capability);
  return cached ?? (await instance.ports.agents.find(agent))?.capabilities.find(({ name }) => name === capability);
}

/** false: the attempt has ended before its handler. Safe to repeat. Rejects with LEASE_LOST or STORE_UNAVAILABLE. */
export async function passesAdmission(
  instance: Instance,
  holder: string,
  claimed: Pick<Claimed, 'grant' | 'message' | 'root'>,
): Promise<boolean> {
  const { grant, message } = claimed;
  const { ports } = instance;
  const offered = await offeredBy(instance, agentOf(holder), message.capability);
  const isNeeded = ports.database !== undefined && needsDatabase(offered?.tags);
  const refusal = isNeeded ? await databaseRefusal(instance) : await outageRefusal(instance, grant);
  const admission =
    refusal === undefined
      ? await admitAttempt(instance, claimed, agentOf(holder), offered)
      : { end: unstarted(failureOf(refusal, ports.clock.now())) };
  if (!('end' in admission)) return true;
  if (admission.end !== 'cancelled') await settle(instance, holder, grant, admission.end);
  return false;
}

/**
 * Takes a claimed task through the stages that precede an SDK handler. Resolves to undefined if one of them has ended
 * the attempt. Safe to repeat. Rejects with LEASE_LOST or STORE_UNAVAILABLE.
 */
export async function deliverable(
  instance: Instance,
  holder: string,
  claimed: Claimed,
  check?: InputCheck,
): Promise<HttpTask | undefined> {
  const { grant, message } = claimed;
  const { ports, values } = instance;
  if (!(await passesAdmission(instance, holder, claimed))) return undefined;
  const passages = await resumeStream(instance, claimed);
  const stored = grant.attempt > 1 && grant.failedAttempts === 0 ? await ports.tasks.find(grant.id) : undefined;
  const isResumed = stored?.suspensions !== undefined && !hasEverFailed(stored);
  try {
    const loaded = message.parameters_blob === undefined ? message : await withInputLoaded(values, grant.id, message);
    const fields = (await offeredBy(instance, agentOf(holder), message.capability))?.label_fields;
    const labeled = fields && { ...loaded, ...(await addLabelsOfInput(ports.tasks, grant, fields, loaded)) };
    const task = {
      ...toHttpTask({ ...claimed, message: labeled ?? loaded }),
      ...(isResumed && { is_resumed: true as const }),
    };
    check?.(task.capability, task.parameters);
    return passages === undefined ? task : { ...task, passages };
  } catch (error) {
    await settle(instance, holder, grant, failureOf(error, ports.clock.now()));
    return undefined;
  }
}

function toHttpTask(claimed: Claimed): HttpTask {
  const { grant, message, traceparent } = claimed;
  const { id, attempt, maxAttempts: max_attempts, token, deadlineAt } = grant;
  const { capability, priority, parameters, constraints, root, parent, step, labels } = message;
  const graceMs = graceMsOf(grant, message);
  return {
    id,
    ...splitTaskId(id),
    capability,
    priority: toPriority(priority),
    attempt,
    max_attempts,
    token,
    parameters: parameters ?? {},
    timeout_seconds: constraints?.timeout,
    grace_seconds: graceMs && graceMs / 1000,
    ...(deadlineAt === undefined ? {} : { deadline_at: new Date(deadlineAt).toISOString() }),
    traceparent: taskTraceparent(id, traceparent),
    trace_extras: message.trace_extras,
    root,
    parent,
    step,
    tenant: message.tenant,
    labels,
    ...(message.budgeted && { budgeted: true }),
    locks: message.locks,
    limits: grant.limits ?? message.limits,
    untrusted: markOfClaimed(claimed),
    ...levelOfTask(grant, message),
  };
}
