// PLACEHOLDER: replace this with your login. Read the session from the request's cookies or headers, and return
// `{ user, tenant }`, or nothing to refuse the request. Each user can reach only their own conversations.
import type { ChatAccess } from 'muster/chat';

export function authorize(_request: Request): ChatAccess | Response {
  // `mayDecide` lets Ann approve her own refunds, so that you can try the chat alone. Without it, your staff decide.
  if (process.env.NODE_ENV === 'development') return { user: 'ann', tenant: 'acme', mayDecide: () => true };
  const message = 'This chat has no login yet. Replace the placeholder in lib/login.ts.';
  return Response.json({ code: 'NO_LOGIN', message }, { status: 403 });
}

/** The page shows this. Delete it with the placeholder. */
export const LOGIN_NOTICE = 'Placeholder login: in development, everybody is Ann. Replace it in lib/login.ts.';
