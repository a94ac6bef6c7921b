// What the application's `authorize` is asked and answers, and the conversation that its answer selects.
import { hash } from 'node:crypto';
import { z } from 'zod';
import { identity, limitKey } from '../../../base/names.js';
import { validate } from '../../../base/validation/validate.js';
import type { SubmitOptions } from '../../../core/tasks/client.js';
import type { ConversationName } from '../conversations/store.js';
import type { ChatApproval } from '../protocol.js';

export interface ChatRequest {
  /** The id that the page has given to the conversation. */
  readonly id: string;
  /** 'send' includes editing and regenerating. 'decide' is approving or refusing. */
  readonly action: 'read' | 'send' | 'stop' | 'decide';
  /** The `body` of sendMessage() or regenerate(). It comes from the browser, so validate it. */
  readonly body: unknown;
}

export interface ChatAccess extends Pick<SubmitOptions, 'tenant' | 'labels' | 'budget' | 'priority' | 'limits'> {
  /** The end user, as the journal names them. */
  readonly user: string;
  /** Users with the same owner and tenant share their conversations. Default: the user. */
  readonly owner?: string;
  /** JSON for the agent's code in this turn. */
  readonly data?: unknown;
  /** Whether this user may approve or refuse a tool call. Default: no, so an operator decides. */
  readonly mayDecide?: (approval: ChatApproval) => boolean | Promise<boolean>;
}

/** submit() validates the options of the task. */
const access = z.strictObject({
  user: identity,
  owner: identity.optional(),
  tenant: limitKey.optional(),
  mayDecide: z.custom((value) => typeof value === 'function', 'it is not a function').optional(),
  data: z.unknown().optional(),
  labels: z.unknown().optional(),
  budget: z.unknown().optional(),
  priority: z.unknown().optional(),
  limits: z.unknown().optional(),
});

/** Lower-case hexadecimal, since a command would take an id that begins with '-' for an option. */
export const idOf = (...parts: readonly unknown[]): string => hash('sha256', JSON.stringify(parts)).slice(0, 24);

/** The tenant and the owner are part of the id, so no key that a page sends can reach another owner's conversation. */
export function conversationOf(chat: string, key: string, given: ChatAccess): ConversationName {
  const { user, owner = user, tenant } = validate(access, given, "The result of 'authorize'");
  return { id: idOf(chat, tenant, owner, key), chat, owner, key, ...(tenant !== undefined && { tenant }) };
}
