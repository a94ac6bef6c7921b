// Calls the HTTP API with the signed-in user's key.

import { signal } from '@preact/signals';
import type { CallerInfo, Role } from '../../core/access/contract.js';
import { saved } from './saved.js';
import { refusalText } from './sign-in/refusal.js';

/** An error response from the API, or a failure to reach it. The message is shown to the user. */
export class Problem extends Error {
  readonly status: number;
  readonly code: string;

  constructor(status: number, code: string, message: string) {
    super(message);
    this.status = status;
    this.code = code;
  }
}

/** The code for an unreachable API. */
export const API_UNREACHABLE = 'API_AWAY';

const STORED = 'muster.key';
// An exported file has no server and, in some browsers, no storage.
const storage = saved === undefined ? sessionStorage : undefined;

/** Why the API requires authentication. While this is set, the dashboard shows the sign-in form. */
export const signInReason = signal<string | undefined>(undefined);

/** Stored only for the lifetime of this tab. */
export const key = signal(storage?.getItem(STORED) ?? undefined);

/** The user's identity according to the API; undefined until it is known. */
export const caller = signal<CallerInfo | undefined>(undefined);

/** How other programs reach this API. */
export const thisApi = () => ({ origin: location.origin, needsKey: key.value !== undefined });

/** Each role includes those before it. The dashboard cannot import this list, whose module loads zod. */
const RANKS: Readonly<Record<Role, number>> = { guest: 0, viewer: 1, agent: 2, operator: 3, admin: 4 };

/** An exported file has no user, and so no role. */
export const hasRole = (role: Role): boolean => caller.value !== undefined && RANKS[caller.value.role] >= RANKS[role];

/** Whether the user may change anything. */
export const mayOperate = (): boolean => hasRole('operator');

export function signIn(given: string): void {
  storage?.setItem(STORED, given);
  key.value = given;
  signInReason.value = undefined;
}

/** Shows the sign-in form. The API's reason helps only if there were credentials to reject. */
export function requireSignIn(reason: string): void {
  // The next credentials may have another scope.
  caller.value = undefined;
  signInReason.value ??= key.value === undefined ? 'This installation requires you to sign in.' : refusalText(reason);
}

export function signOut(): void {
  storage?.removeItem(STORED);
  key.value = undefined;
  caller.value = undefined;
  signInReason.value = 'You signed out.';
}

export async function get<T>(path: string): Promise<T> {
  if (saved === undefined) return call('GET', path);
  if (path in saved.answers) return saved.answers[path] as T;
  throw new Problem(404, 'NOT_SAVED', 'This is not included in the exported file.');
}

/** Without a response, or after a timeout or an error of the server or a proxy, a request may have had its effect. */
export const isUncertain = (status: number): boolean => status === 0 || status === 408 || status >= 500;

/** The idempotency keys of the requests whose outcome is unknown. The same request gets the same key until it is known. */
const unanswered = new Map<string, string>();

/** Rejects with a Problem if the API returns an error or is unreachable. */
export async function call<T>(method: string, path: string, body?: unknown): Promise<T> {
  const request = JSON.stringify([method, path, body]);
  const isKeyed = method === 'POST' && !['id', 'idempotency_key'].some((name) => name in Object(body));
  if (isKeyed && !unanswered.has(request))
    unanswered.set(request, crypto.getRandomValues(new Uint32Array(4)).join('-'));
  const response = await send(method, path, body, unanswered.get(request));
  const text = await response.text().catch(() => Promise.reject(unreachable(method)));
  if (!isUncertain(response.status)) unanswered.delete(request);
  if (response.ok) return (text === '' ? undefined : JSON.parse(text)) as T;
  const problem = readProblem(response.status, text);
  if (problem.status === 401) requireSignIn(problem.message);
  throw problem;
}

/** Downloads a file. A plain link would not send the key. */
export async function save(path: string, name: string): Promise<void> {
  const response = await send('GET', path, undefined);
  if (!response.ok) throw readProblem(response.status, await response.text());
  const link = document.createElement('a');
  link.href = URL.createObjectURL(await response.blob());
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

let prepare: (() => Promise<void> | undefined) | undefined;

/** Each request waits for `hook`, which may replace the key. */
export function beforeRequests(hook: typeof prepare): void {
  prepare = hook;
}

async function send(method: string, path: string, body: unknown, idempotencyKey?: string): Promise<Response> {
  await prepare?.();
  const headers = {
    ...(key.value === undefined ? {} : { authorization: `Bearer ${key.value}` }),
    ...(body === undefined ? {} : { 'content-type': 'application/json' }),
    ...(idempotencyKey === undefined ? {} : { 'idempotency-key': idempotencyKey }),
  };
  return fetch(path, { method, headers, body: JSON.stringify(body) }).catch(() => Promise.reject(unreachable(method)));
}

function unreachable(method: string): Problem {
  const next =
    method === 'GET'
      ? 'The dashboard will reconnect automatically.'
      : 'The request may have arrived. A submission or a decision counts once if you repeat it, but a restore or a replay runs again.';
  return new Problem(0, API_UNREACHABLE, `The Muster API is not responding. ${next}`);
}

function readProblem(status: number, text: string): Problem {
  try {
    const { code, detail } = JSON.parse(text) as { code: string; detail: string };
    return new Problem(status, code, detail);
  } catch {
    return new Problem(status, 'UNREADABLE', `The server sent an unexpected response with status ${status}.`);
  }
}
