// Turns an event `hitl_approval_required` of a program into an approval, and publishes the decision.
//
// Invariant: the approval is stored, as a task of APPROVAL_CAPABILITY, before the event is published. Muster's own
// announcements have that name only as an alias and never pass through here, so they open none.

import type { Service } from '../../../base/async/service.js';
import { clip } from '../../../base/clip.js';
import { digestOf } from '../../../base/json/digest.js';
import { newTraceparent } from '../../../base/telemetry/tracing.js';
import type { CoreInstance } from '../../instance.js';
import { APPROVAL_REQUIRED } from '../../messaging/events/rules.js';
import type { ApprovalAsker } from '../../ports/modules.js';
import { APPROVAL_CAPABILITY } from '../../ports/reserved-names.js';
import type { ClaimedTask } from '../../queue/attempt/claimed.js';
import type { AttemptEnd } from '../../queue/attempt/rules/verdict.js';
import type { SettleDeps } from '../../queue/attempt/settle.js';
import { needQueues } from '../../queue/deliver/agent-queues.js';
import { LeaseLost } from '../../queue/task/errors.js';
import { withInputLoaded } from '../../queue/task/large-input.js';
import { APPROVAL, REFUSAL } from '../../queue/task/rules/reserved-keys.js';
import { markOfResult } from '../../queue/task/untrusted/contract.js';
import { submitTask } from '../client.js';
import { ManagerWorker } from '../on-behalf/manager-worker.js';
import type { StoredAnswer } from '../rules/approvals.js';

const APPROVAL_DECIDED = 'hitl_approval_decided';
const KEY = 'approval';
const MAX_QUESTION = 4000;

export async function openApproval(instance: CoreInstance, data: unknown, from: ApprovalAsker): Promise<void> {
  const { ports, config } = instance;
  const { id, tenant, untrusted, traceExtras, traceparent = newTraceparent(ports.random, true) } = from;
  await needQueues({ ...ports, prefix: config.MUSTER_PREFIX }, [APPROVAL_CAPABILITY]);
  const spec = { capability: APPROVAL_CAPABILITY, parameters: JSON.parse(JSON.stringify(data ?? null)), tenant };
  const origin = { traceparent, traceExtras, untrusted, isAccepted: from.root !== undefined };
  await submitTask(instance, spec, origin, id === undefined ? {} : { idempotencyKey: `${APPROVAL_REQUIRED} ${id}` });
}

export function approvalEventWorker(instance: CoreInstance, settling: SettleDeps): Service {
  return new ManagerWorker(instance, settling, {
    loop: 'approval events',
    capability: APPROVAL_CAPABILITY,
    prefetch: 8,
    isNeeded: () => instance.ports.agents.hasQueues(APPROVAL_CAPABILITY),
    run: (claimed) => ask(instance, claimed),
  });
}

async function ask({ ports, values, topics }: CoreInstance, claimed: ClaimedTask): Promise<AttemptEnd> {
  const { grant, message, traceparent } = claimed;
  const { id, token } = grant;
  const { parameters: request } = await withInputLoaded(values, id, message);
  const { reason, context } = Object(request);
  const question = clip(typeof reason === 'string' && reason !== '' ? reason : JSON.stringify(request), MAX_QUESTION);
  const keys = [`${APPROVAL}:${KEY}`, `${REFUSAL}:${KEY}`];
  const seen = await ports.tasks.observe({ id, token, keys, approvals: [{ key: KEY, question }] });
  if (seen.outcome !== 'seen') throw LeaseLost(id);
  const [approval, refusal] = seen.values;
  const answer = refusal ?? approval;
  if (answer === undefined) return { kind: 'suspended', for: [`${APPROVAL}:${KEY}`] };
  const { by = null, note: comment = null } = JSON.parse(answer) as StoredAnswer;
  const decision = { task_id: id, approved: refusal === undefined, by, comment, reason, context };
  await topics.publish(APPROVAL_DECIDED, decision, {
    id: digestOf([id, answer]),
    tenant: message.tenant,
    untrusted: markOfResult({ id, untrusted: message.untrusted }),
    traceparent,
  });
  return { kind: 'returned', output: JSON.stringify(decision) };
}
