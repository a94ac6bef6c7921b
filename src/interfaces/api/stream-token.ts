// Finds the stream token of a request, and checks that it covers the requested stream.
import { Forbidden } from '../../base/errors/http-errors.js';
import { bearerOf } from '../../core/access/authenticator.js';
import type { Credentials } from '../../core/access/store.js';
import { isStreamToken } from '../../core/access/stream-tokens.js';
import { findSubject } from '../../core/data/output/ending.js';
import type { StreamFormat } from '../../integrations/ai/web/contract.js';
import type { Call } from './route.js';

/** The query may hold it because EventSource cannot set headers. No other kind of credential is accepted there. */
export function streamTokenOf(credentials: Credentials, query: unknown): string | undefined {
  const { token } = query as { readonly token?: unknown };
  if (token !== undefined) return String(token);
  const bearer = bearerOf(credentials);
  return bearer !== undefined && isStreamToken(bearer) ? bearer : undefined;
}

/** Throws FORBIDDEN if the caller holds a stream token for other output. */
export async function requireScope(
  { principal: { stream: grant }, client }: Pick<Call, 'principal' | 'client'>,
  task: string,
  tree: boolean,
  format?: StreamFormat,
): Promise<void> {
  if (grant === undefined) return;
  const refuse = (why: string) => Forbidden('Reading this stream', why);
  if (task !== grant.task) throw refuse('the stream token is for another task');
  if (tree && !grant.tree) throw refuse('the stream token is for the task alone, and not for its tree');
  if (grant.hide !== undefined && format !== 'ai-sdk')
    throw refuse("the stream token hides parts of the message, so it opens only the format 'ai-sdk'");
  if ((await findSubject(client.instance.ports.tasks, task, tree)).since !== grant.submittedAt)
    throw refuse('the stream token is for an earlier task with this id');
}
