// A session with an OpenID Connect provider: signing in by redirect, renewing the token, and signing out. Tokens are
// stored only for the lifetime of the tab.
import { signal } from '@preact/signals';
import {
  CALLBACK_PATH,
  renewalDelayMs,
  returnPath,
  SETTINGS_ELEMENT,
  type SignInSettings,
} from '../../../core/access/sign-in.js';
import { beforeRequests, signIn, signInReason, signOut } from '../api.js';
import { disconnect, reconnect } from '../live.js';
import { go } from '../router.js';
import type { Attempt, Tokens } from './provider.js';

const content = document.querySelector<HTMLMetaElement>(`meta[name="${SETTINGS_ELEMENT}"]`)?.content;
/** undefined unless the API has a client id. */
export const settings = content === undefined ? undefined : (JSON.parse(content) as SignInSettings);

/** Why the last step with the provider failed. */
export const failure = signal<string | undefined>(undefined);

interface Session {
  readonly idToken: string;
  readonly refreshToken?: string | undefined;
  /** In ms since 1970, by the browser's clock. */
  readonly renewAt: number;
}

const SESSION = 'muster.session';
const ATTEMPT = 'muster.sign-in';
/** Assumed if the provider states no lifetime. */
const DEFAULT_LIFETIME_S = 300;
const RETRY_MS = 5000;
const CHECK_MS = 1000;

const stored = <T>(name: string): T | undefined => JSON.parse(sessionStorage.getItem(name) ?? 'null') ?? undefined;
const store = (name: string, value: object): void => sessionStorage.setItem(name, JSON.stringify(value));

type Library = typeof import('./provider.js');
type Provider = Awaited<ReturnType<Library['discover']>>;

/** Runs a step with the provider. If it fails, `failure` says why. */
async function step(what: string, run: (provider: Provider) => Promise<void>): Promise<'done' | 'refused' | 'failed'> {
  let library: Library | undefined;
  try {
    library = await import('./provider.js');
    await run(await library.discover(settings!));
    failure.value = undefined;
    return 'done';
  } catch (error) {
    failure.value = `${what} failed: ${library?.reasonOf(error) ?? 'the Muster API is not responding'}.`;
    return library?.isRefusal(error) ? 'refused' : 'failed';
  }
}

/** Leaves for the provider's sign-in page. */
export const redirectToProvider = (): Promise<unknown> =>
  step('Signing in', async (provider) => {
    if (!isSecureContext) throw new Error('the dashboard must be served over HTTPS');
    const { attempt, page } = await provider.begin();
    store(ATTEMPT, { ...attempt, from: location.pathname + location.search });
    location.assign(page);
  });

/** Completes a sign-in if the provider has redirected here, and keeps the token fresh. Call it before any request. */
export async function resumeSession(): Promise<void> {
  if (settings === undefined) return;
  if (location.pathname === CALLBACK_PATH) await finishSignIn();
  // Requests wait for a renewal that is due, since timers stop while a computer sleeps.
  beforeRequests(renewIfDue);
  setInterval(renewIfDue, CHECK_MS);
  await renewIfDue();
}

async function finishSignIn(): Promise<void> {
  const query = new URLSearchParams(location.search);
  const attempt = stored<Attempt & { readonly from: string }>(ATTEMPT);
  sessionStorage.removeItem(ATTEMPT);
  // Also removes the code from the browser's history.
  go(returnPath(attempt?.from ?? ''), { replace: true });
  await step('Signing in', async (provider) => {
    if (attempt === undefined) throw new Error('it was not started in this tab');
    keep(await provider.finish(query, attempt));
  });
}

function keep(tokens: Tokens, before?: Session): void {
  store(SESSION, {
    idToken: tokens.id_token ?? before?.idToken,
    refreshToken: tokens.refresh_token ?? before?.refreshToken,
    renewAt: Date.now() + renewalDelayMs((tokens.expires_in ?? DEFAULT_LIFETIME_S) * 1000),
  });
  signIn(tokens.access_token);
}

let renewing: Promise<void> | undefined;

/** One renewal runs at a time, since a refresh token may be valid only once. */
function renewIfDue(): Promise<void> | undefined {
  const session = stored<Session>(SESSION);
  if (session?.refreshToken !== undefined && Date.now() >= session.renewAt)
    renewing ??= renew(session, session.refreshToken).finally(() => {
      renewing = undefined;
    });
  return renewing;
}

async function renew(session: Session, refreshToken: string): Promise<void> {
  // The user may sign out in the meantime.
  const isCurrent = (): boolean => stored<Session>(SESSION)?.refreshToken === refreshToken;
  const outcome = await step('Renewing the session', async (provider) => {
    const tokens = await provider.renew(refreshToken);
    if (!isCurrent()) return;
    keep(tokens, session);
    // The API closes a socket when the token that opened it expires.
    reconnect();
  });
  if (!isCurrent() || outcome === 'done') return;
  if (outcome === 'failed') return store(SESSION, { ...session, renewAt: Date.now() + RETRY_MS });
  forget();
  signInReason.value = 'Your session has ended.';
}

function forget(): void {
  sessionStorage.removeItem(SESSION);
  signOut();
  disconnect();
}

/** Signs in with an API key or a pasted token, instead of the provider. */
export function signInWithKey(key: string): void {
  // The browser would refuse any other character in a header or a WebSocket protocol, and print the key.
  if (!/^[\w!#$%&'*+.^`|~-]+$/.test(key)) {
    failure.value =
      'This is not a key or token: it contains a space, a line break or a special character. Copy it again.';
    return;
  }
  sessionStorage.removeItem(SESSION);
  failure.value = undefined;
  signIn(key);
  reconnect();
}

/** Signs out of the dashboard, and of the provider if the session came from there. */
export async function endSession(): Promise<void> {
  const session = stored<Session>(SESSION);
  forget();
  if (session === undefined) return;
  await step('Signing out at the provider', async (provider) => {
    const page = provider.signOutPage(session.idToken);
    try {
      if (session.refreshToken !== undefined) await provider.revoke(session.refreshToken);
    } finally {
      if (page !== undefined) location.assign(page);
    }
  });
}
