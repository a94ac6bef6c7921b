// Reads the position of a task in its tree from its message.
import { z } from 'zod';
import { readJson } from '../../../base/json/parse.js';
import { CONVERSATION_LABEL } from '../../ports/reserved-names.js';
import { taskMessage } from '../../tasks/contract.js';
import { pathOf } from '../task/lineage.js';
import type { TreePosition } from './contract.js';

const { parent, ancestors, step, detached, detached_ancestor, labels, untrusted } = taskMessage.shape;
const fields = z.object({ parent, ancestors, step, detached, detached_ancestor, labels, untrusted });

/** Any application may use a label of this name, but only the route of a chat sets this source. */
export const conversationOfTask = ({ untrusted, labels }: z.infer<typeof fields>): string | undefined =>
  untrusted?.source.startsWith('chat:') ? labels?.[CONVERSATION_LABEL] : undefined;

/** Undefined for a task without a parent or a conversation, and for a body that is no task message. */
export function positionIn(id: string, body: Buffer | string | undefined): TreePosition | undefined {
  if (body === undefined || !(body.includes('"parent"') || body.includes(`"${CONVERSATION_LABEL}"`))) return undefined;
  const read = readJson(body);
  const message = 'problem' in read ? undefined : fields.safeParse(read.value).data;
  if (message === undefined) return undefined;
  const conversation = conversationOfTask(message);
  if (message.parent === undefined && conversation === undefined) return undefined;
  const detachedAt = message.detached === true ? id : message.detached_ancestor;
  return {
    ancestors: pathOf(message),
    ...(message.step !== undefined && { step: message.step }),
    ...(detachedAt !== undefined && { detached_at: detachedAt }),
    ...(conversation !== undefined && { conversation }),
  };
}
