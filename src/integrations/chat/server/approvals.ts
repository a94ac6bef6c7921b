// Decisions of an end user. They apply only to approvals that an open answer of the user's conversation shows.
import { reportFailure } from '../../../base/async/service.js';
import { Forbidden } from '../../../base/errors/http-errors.js';
import { sleep } from '../../../base/time/clock.js';
import type { MessagePart, Turn } from '../conversations/contract.js';
import { ApprovalClosed } from '../conversations/errors.js';
import { progressOf } from '../conversations/turns.js';
import type { ChatApproval } from '../protocol.js';
import type { Deciding } from './requests.js';
import type { Visit } from './visit.js';

/** A part is shown a moment before its task waits, and changes a moment after the decision. */
const DELAYS_MS = [20, 50, 100, 200, 400, 800, 1500];

async function approvalsOf({ deps, conversation }: Visit, turn: Turn): Promise<ChatApproval[]> {
  const { answer } = turn.state === 'open' ? await progressOf(deps, conversation.id, turn) : turn;
  return answer.parts.flatMap(({ type, data }) => (type === 'data-approval' ? [data as ChatApproval] : []));
}

const mayDecide = async ({ access }: Visit, approval: ChatApproval): Promise<boolean> =>
  (await access.mayDecide?.(approval)) === true;

/** Parts or chunks, in which each waiting approval says whether this user may decide. */
export function withRights<Part extends MessagePart>(visit: Visit, parts: readonly Part[]): Promise<Part[]> {
  const annotate = async (part: Part): Promise<Part> => {
    const approval = part.data as ChatApproval;
    if (part.type !== 'data-approval' || approval?.state !== 'waiting') return part;
    const isAllowed = await mayDecide(visit, approval).catch((error) => {
      // The conversation stays readable.
      reportFailure(visit.deps.emitter, `call mayDecide of chat ${visit.conversation.chat}`, error);
      return false;
    });
    return { ...part, data: { ...approval, mayDecide: isAllowed } };
  };
  return Promise.all(parts.map(annotate));
}

/** Repeating a decision succeeds. Rejects with FORBIDDEN or APPROVAL_CLOSED. */
export async function decide(visit: Visit, { task, key, approved, reason }: Omit<Deciding, 'id' | 'action'>) {
  const { deps, conversation, access } = visit;
  // The route's `mayDecide` is the grant.
  const client = visit.client.onBehalfOf({ traceparent: '', mayDecide: true });
  const { conversations, clock } = deps;
  const find = async (): Promise<ChatApproval | undefined> => {
    const [running] = await conversations.openTurns(conversation.id);
    const [ended] = await conversations.turns(conversation.id, { before: running?.number, limit: 1 });
    const approvals = await Promise.all([running, ended].map((turn) => (turn ? approvalsOf(visit, turn) : [])));
    return approvals.flat().findLast((approval) => approval.task === task && approval.key === key);
  };
  for (const delayMs of DELAYS_MS) {
    const approval = await find();
    if (approval === undefined) break;
    if (!(await mayDecide(visit, approval))) throw Forbidden('This decision', 'it is reserved for another approver');
    if (approval.state === (approved ? 'approved' : 'refused')) return;
    if (approval.state !== 'waiting') break;
    const by = access.user;
    const isDecided = approved
      ? await client.approve(task, { key, by, note: reason || undefined })
      : await client.refuse(task, { key, by, reason: reason || 'the user declined' });
    if (isDecided) return;
    await sleep(clock, delayMs);
  }
  throw ApprovalClosed();
}

/**
 * A user who writes instead of deciding has declined. Otherwise the message would wait until the approval expires.
 * Resolves to whether an approval was waiting for this user.
 */
export async function refuseWaiting(visit: Visit, turn: Turn): Promise<boolean> {
  const refuse = async (approval: ChatApproval): Promise<boolean> => {
    if (approval.state !== 'waiting' || !(await mayDecide(visit, approval))) return false;
    const { task, key } = approval;
    await decide(visit, { task, key, approved: false, reason: 'the user wrote a new message instead' }).catch(
      (error) => {
        // It was decided first.
        if (error?.code !== ApprovalClosed.code) throw error;
      },
    );
    return true;
  };
  return (await Promise.all((await approvalsOf(visit, turn)).map(refuse))).includes(true);
}
