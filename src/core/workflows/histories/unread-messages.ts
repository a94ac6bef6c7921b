// A workflow can end in any way while it has not read an event, or messages in its inboxes.
//
// Invariant: before its history is deleted, each such message is stored as a task of UNREAD_CAPABILITY. Managers run that
// task. It becomes a dead letter, unless the workflow was replayed and reads the message, or an operator names another.
import { z } from 'zod';
import type { Service } from '../../../base/async/service.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { type Json, json } from '../../../base/json/value.js';
import { taskId } from '../../../base/names.js';
import { newTraceparent } from '../../../base/telemetry/tracing.js';
import { validate } from '../../../base/validation/validate.js';
import type { CoreInstance } from '../../instance.js';
import { UNREAD_CAPABILITY } from '../../ports/reserved-names.js';
import type { ClaimedTask } from '../../queue/attempt/claimed.js';
import type { AttemptEnd } from '../../queue/attempt/rules/verdict.js';
import { failedWith, type SettleDeps } from '../../queue/attempt/settle.js';
import { needQueues } from '../../queue/deliver/agent-queues.js';
import { requireOwn } from '../../queue/submit/tenant-names.js';
import { withInputLoaded } from '../../queue/task/large-input.js';
import { submitTask } from '../../tasks/client.js';
import { isFinal } from '../../tasks/contract.js';
import { ManagerWorker } from '../../tasks/on-behalf/manager-worker.js';
import { MessageUnread } from './errors.js';
import { requireRepeat } from './known-event.js';
import { sendMessage } from './outside.js';
import { readProgress } from './read-progress.js';

/** No agent has such a name, and no caller of the API can choose `submitted_by`. */
const SUBMITTER = 'workflow:inbox';

/** A message waits about an hour for its replayed workflow to read it. */
const RECHECK_MS = 60_000;
const RETRY = { max_attempts: 60 };

const unreadMessage = z.object({
  /** The recipient. */
  workflow: taskId,
  to: z.enum(['event', 'inbox']),
  /** Of the event or the inbox. */
  name: z.string(),
  data: json,
  /** The workflow that accepted it, and its entry in that history. */
  accepted: z.object({ by: taskId, entry: z.int() }),
});

/** Does nothing while the workflow is unfinished. Idempotent. */
export async function keepUnreadMessages(instance: CoreInstance, id: string): Promise<void> {
  const { ports, config, values } = instance;
  const task = await ports.tasks.find(id);
  if (task !== undefined && !isFinal(task.status)) return;
  // Read after the task, so that it has every step that consumed a message.
  const history = await ports.workflows.find(id);
  if (history === undefined || (task === undefined && history.ended === undefined)) return;
  const { messages, steps } = await readProgress(ports.workflows, history);
  const unread = messages.allUnread(steps).filter(({ number }) => number > (history.unreadKeptTo ?? 0));
  if (unread.length > 0) await needQueues({ ...ports, prefix: config.MUSTER_PREFIX }, [UNREAD_CAPABILITY]);
  for (const message of unread) {
    const { to, topic: name, data, number, at, untrusted } = await values.load(message);
    const parameters = { workflow: id, to, name, data: data as Json, accepted: { by: id, entry: number } };
    const spec = { capability: UNREAD_CAPABILITY, parameters, tenant: task?.tenant, retry: RETRY };
    const traceparent = newTraceparent(ports.random, true);
    const origin = { traceparent, untrusted, isAgent: true, author: SUBMITTER, caller: SUBMITTER, isAccepted: true };
    await submitTask(instance, spec, origin, { idempotencyKey: `${id} ${number} ${at}` });
  }
  await ports.workflows.write(id, { set: { unreadKeptTo: history.entries } });
}

export function unreadMessageWorker(instance: CoreInstance, settling: SettleDeps): Service {
  return new ManagerWorker(instance, settling, {
    loop: 'unread messages',
    capability: UNREAD_CAPABILITY,
    prefetch: 1,
    isNeeded: () => instance.ports.agents.hasQueues(UNREAD_CAPABILITY),
    run: (claimed) => deliver(instance, claimed),
  });
}

async function deliver(instance: CoreInstance, { grant, message }: ClaimedTask): Promise<AttemptEnd> {
  const { ports, values } = instance;
  if (message.submitted_by !== SUBMITTER) throw InvalidInput('The message', 'only a manager can submit it');
  const { parameters } = await withInputLoaded(values, grant.id, message);
  const { workflow, to, name, data, accepted } = validate(unreadMessage, parameters, 'The message');
  const recipient = await ports.tasks.find(workflow);
  const history = await ports.workflows.find(accepted.by);
  const progress = history && (await readProgress(ports.workflows, history));
  const unread = progress?.messages.allUnread(progress.steps);
  if (unread?.every(({ number }) => number !== accepted.entry)) return readBy(accepted.by);
  // A workflow that was replayed may still read it.
  if (workflow === accepted.by) {
    const retryable = recipient !== undefined && !isFinal(recipient.status);
    return failedWith(
      MessageUnread(workflow, to === 'event' ? `the event '${name}'` : `a message of its inbox '${name}'`),
      { retryable, retryAfterMs: RECHECK_MS },
    );
  }
  // Otherwise, the right to edit one tenant's dead letters would reach the workflows of any tenant.
  requireOwn('workflow', workflow, recipient, message);
  const { untrusted } = message;
  const sent = { to, topic: name, data, agent: SUBMITTER, untrusted, key: grant.id };
  if (!(await sendMessage(instance, workflow, sent))) await requireRepeat(instance, workflow, sent);
  return readBy(workflow);
}

const readBy = (workflow: string): AttemptEnd => ({ kind: 'returned', output: JSON.stringify({ workflow }) });
