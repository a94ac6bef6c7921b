// Decides which capabilities are exposed, who owns a task, and what its owner is told.
import { PUBLIC_CODE } from '../../../base/errors/record.js';
import { digestOf } from '../../../base/json/digest.js';
import type { Amounts } from '../../../core/policies/budgets/contract.js';
import { fittingAgents } from '../../../core/policies/releases/fitting.js';
import { type Ranked, rankedAs } from '../../../core/policies/releases/rules.js';
import {
  CALLER_LABEL,
  type Detail,
  exposure,
  GUEST_BUDGET,
  GUEST_PREFIX,
  NO_CALLER,
  PROTOCOL_LABEL,
  type Protocol,
} from '../../../core/ports/exposure/contract.js';
import { type AgentRecord, type CapabilityRecord, offeredNames } from '../../../core/registry/contract.js';
import type { Task } from '../../../core/tasks/contract.js';

/** `parameters` and `result` are JSON Schemas. */
export interface ExposedCapability
  extends Pick<CapabilityRecord, 'name' | 'description' | 'parameters' | 'result' | 'tags'> {
  readonly budget?: Amounts | undefined;
  readonly reveal?: readonly Detail[] | undefined;
}

/**
 * By name. Where agents describe a capability differently, the current release decides, and within it the agent that
 * joined last. `left`: the records of
 * agents that have stopped, which count only if no agent offers the capability.
 */
export function currentRecords(
  agents: readonly AgentRecord[],
  left: readonly CapabilityRecord[],
  releases: readonly Ranked[],
): ReadonlyMap<string, CapabilityRecord> {
  const oldestFirst = [...agents].sort((a, b) => Date.parse(a.updated_at) - Date.parse(b.updated_at));
  const records = new Map(left.map((one) => [one.name, one]));
  for (const capability of new Set(offeredNames(agents))) {
    const fitting = fittingAgents({ capability }, oldestFirst, releases);
    const rankOf = ({ release }: AgentRecord) =>
      release === undefined ? 0 : rankedAs(releases, release, capability).rank;
    const decider = fitting.sort((a, b) => rankOf(a) - rankOf(b)).at(-1);
    if (decider !== undefined) records.set(capability, decider.capabilities.find(({ name }) => name === capability)!);
  }
  return records;
}

export function exposedAs(record: CapabilityRecord, protocol: Protocol): ExposedCapability | undefined {
  // Early builds of 0.1 stored unknown fields unchecked.
  const { data } = exposure.safeParse(record.expose ?? []);
  const { protocols, budget, reveal } =
    data !== undefined && 'protocols' in data ? data : { protocols: data, budget: undefined, reveal: undefined };
  if (protocols?.includes(protocol) !== true) return undefined;
  const { name, description, parameters, result, tags } = record;
  const isLimited = budget !== undefined && Object.keys(budget).length > 0;
  return { name, description, parameters, result, tags, budget: isLimited ? budget : GUEST_BUDGET, reveal };
}

/**
 * The labels alone prove nothing: any submitter can set them, and descendants and tasks that join the run inherit them.
 * Only the caller's own task has the caller's untrusted mark at first hand, and a mark is never replaced.
 */
export function isOwnedBy({ labels, parent, untrusted }: Task, caller: string, protocol: Protocol): boolean {
  const isFirstHand = untrusted?.source === `${protocol}:${caller}` && untrusted.via === undefined;
  return (
    isFirstHand && parent === undefined && labels?.[CALLER_LABEL] === caller && labels[PROTOCOL_LABEL] === protocol
  );
}

/** The tenant and limit key of a caller's tasks, such as 'guest:key:a1b2'. A name that does not fit is hashed. */
export function guestKey(caller: string): string {
  return `${GUEST_PREFIX}${/^\w+:[\w.-]{1,48}$/.test(caller) ? caller : digestOf(caller).replace(/\W/g, '').slice(0, 32)}`;
}

const CANNOT_ASK =
  'The tool needs to ask its caller a question, which is not possible over MCP. ' +
  'Call it again with more complete input, or over A2A.';

/**
 * The error of a dead or cancelled task for its owner. Other messages may describe the fleet's internals. `called`: the
 * capability that the owner called, which a handoff may have replaced.
 */
export function publicError(task: Task, called = task.capability): { code: string; message: string } {
  const { status, reason, error } = task;
  if (status === 'cancelled')
    return { code: 'CANCELLED', message: `The task was ${reason === 'refused' ? 'refused' : 'cancelled'}.` };
  const { code = 'ERROR', message = '' } = error ?? {};
  if (code === 'NOT_SUPPORTED' && message.includes(NO_CALLER) && task.labels?.[PROTOCOL_LABEL] === 'mcp')
    return { code, message: CANNOT_ASK };
  const ownInputs = [`The input of '${called}'`, "The answer to 'caller:"];
  const isOwnInput = code === 'INVALID_INPUT' && ownInputs.some((start) => message.startsWith(start));
  return { code, message: isOwnInput || code.startsWith(PUBLIC_CODE) ? message : 'The task failed.' };
}
