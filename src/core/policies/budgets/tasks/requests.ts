// Who pays for the model calls that an agent makes while it serves a request.
import { hash } from 'node:crypto';
import type { CoreInstance } from '../../../instance.js';
import type { Sponsor } from '../../../messaging/requests/chain.js';
import { isGuestMark } from '../../../ports/exposure/contract.js';
import type { Untrusted } from '../../../queue/task/untrusted/contract.js';
import { dayOf, type Spender, spenderOf } from '../../costs/rules.js';
import type { BudgetedAttempt } from './question.js';
import { requireCreated } from './unknown-tenants.js';

/** How long after the timeout of a request its handler may still report usage. */
const GRACE_MS = 10_000;

export interface ServedRequest extends Sponsor {
  readonly action: string;
  /** When its caller stops waiting, in Unix ms. */
  readonly deadline: number;
  /** Its mark, which shows whether it stems from an outside caller. */
  readonly untrusted?: Untrusted | undefined;
}

export interface RequestAccount {
  readonly spender: Spender;
  readonly attempt: BudgetedAttempt;
  /** When its reservations end. */
  readonly until: number;
}

/** The task for which the request was sent pays. Other requests share one root per day, tenant and action. */
export async function accountOfRequest({ ports }: CoreInstance, request: ServedRequest): Promise<RequestAccount> {
  const { payer, tenant, action, deadline, untrusted } = request;
  const task = payer === undefined ? undefined : await ports.tasks.find(payer);
  if (tenant !== undefined && task?.tenant !== tenant) await requireCreated(ports, tenant, isGuestMark(untrusted));
  const shared = `requests-${hash('sha256', JSON.stringify([dayOf(deadline), tenant, action]), 'hex').slice(0, 24)}`;
  const spender =
    task !== undefined && task.tenant === tenant
      ? { ...spenderOf(task), innerStep: `request ${action}` }
      : { root: shared, task: shared, capability: action, tenant };
  return { spender, attempt: { id: spender.task, token: 0, root: spender.root, tenant }, until: deadline + GRACE_MS };
}
