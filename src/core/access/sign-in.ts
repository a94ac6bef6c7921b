// Rules of signing in to the dashboard with an OpenID Connect provider. Pure functions.

/** The name of the page's <meta> element that holds the settings as JSON. */
export const SETTINGS_ELEMENT = 'sign-in';
/** The provider redirects here. */
export const CALLBACK_PATH = '/ui/signed-in';

export interface SignInSettings {
  readonly issuer: string;
  readonly clientId: string;
  readonly audience: string;
  readonly scope: string;
  /** The origin of the token and revocation endpoints, if it is not the issuer's. */
  readonly tokenOrigin?: string | undefined;
}

/** The origins of the provider that the dashboard may connect to. */
export const providerOrigins = ({ issuer, tokenOrigin = issuer }: SignInSettings): string[] => [
  ...new Set([issuer, tokenOrigin].map((url) => new URL(url).origin)),
];

/** `wanted` if it is a screen of the dashboard, otherwise the first screen. The result never names another origin. */
export function returnPath(wanted: string): string {
  const base = 'http://dashboard';
  const url = URL.canParse(wanted, base) ? new URL(wanted, base) : undefined;
  const isScreen = url?.origin === base && /^\/ui(\/|$)/.test(url.pathname) && url.pathname !== CALLBACK_PATH;
  return isScreen ? url.pathname + url.search : '/ui';
}

/** A token is renewed a minute before it expires, or after three quarters of a short lifetime. */
export const renewalDelayMs = (lifetimeMs: number): number => Math.max(1000, lifetimeMs * 0.75, lifetimeMs - 60_000);
