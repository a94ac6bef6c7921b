// A claimed task, as returned to an HTTP agent in the claim response.

import { splitTaskId } from '../../base/names.js';
import { type Priority, toPriority } from '../../base/priority.js';
import type { Instance } from '../../features/instance.js';
import { discardUnfinished } from '../../features/output/discard.js';
import { byOrder } from '../../features/output/segments.js';
import type { ClaimedTask } from '../../features/tasks/attempts/claim.js';
import { failureOf } from '../../features/tasks/attempts/settle.js';
import { heldAttempt, settleFor, settleForDeps } from '../../features/tasks/attempts/settle-on-behalf.js';
import { withInputLoaded } from '../../features/tasks/large-input.js';
import type { Untrusted } from '../../features/tasks/untrusted/contract.js';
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
  readonly root?: string;
  readonly parent?: string;
  readonly step?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly untrusted?: Untrusted | undefined;
  readonly passages?: Passage[] | undefined;
}

type Claimed = Omit<ClaimedTask, 'root' | 'hops'>;

/** Discards the chunks of earlier attempts that do not count, and resolves to the passages of this capability. */
export async function resumeStream({ ports }: Instance, { grant, message }: Claimed): Promise<Passage[] | undefined> {
  if (grant.emitted !== true) return undefined;
  const kept = await discardUnfinished(ports.output, grant);
  const own = kept.filter(({ note }) => note?.capability === message.capability).sort(byOrder);
  return own.length === 0
    ? undefined
    : own.map(({ segment, note }) => ({ segment, count: note!.count!, crc: note!.crc! }));
}

/**
 * The task with its input. If the input cannot be loaded or is invalid, ends the attempt as an SDK agent would, and
 * resolves to undefined.
 */
export async function deliverable(
  instance: Instance,
  holder: string,
  claimed: Claimed,
  check?: InputCheck,
  passages?: Passage[],
): Promise<HttpTask | undefined> {
  const { grant, message } = claimed;
  const { ports, values } = instance;
  try {
    const loaded = message.parameters_blob === undefined ? message : await withInputLoaded(values, grant.id, message);
    const task = toHttpTask({ ...claimed, message: loaded });
    check?.(task.capability, task.parameters);
    return passages === undefined ? task : { ...task, passages };
  } catch (error) {
    const task = await ports.tasks.find(grant.id);
    if (task === undefined) return undefined;
    const held = await heldAttempt(ports.tasks, task, holder, grant);
    await settleFor(await settleForDeps(instance), held, failureOf(error, ports.clock.now()));
    return undefined;
  }
}

function toHttpTask({ grant, message, traceparent }: Claimed): HttpTask {
  const { id, attempt, maxAttempts: max_attempts, token, deadlineAt } = grant;
  const { capability, priority, parameters, constraints, root, parent, step, labels } = message;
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
    ...(deadlineAt === undefined ? {} : { deadline_at: new Date(deadlineAt).toISOString() }),
    traceparent,
    root,
    parent,
    step,
    labels,
    untrusted: grant.untrusted ?? message.untrusted,
  };
}
