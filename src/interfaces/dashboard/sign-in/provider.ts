// The authorization code flow with PKCE, for a public client. Loaded on demand.
import * as oauth from 'oauth4webapi';
import { CALLBACK_PATH, providerOrigins, type SignInSettings } from '../../../core/access/sign-in.js';

/** The secrets of one sign-in, kept while the user is at the provider. */
export interface Attempt {
  readonly state: string;
  readonly nonce: string;
  readonly verifier: string;
}

export type Tokens = oauth.TokenEndpointResponse;

/** The provider declined, so that repeating the request is pointless. */
export const isRefusal = (error: unknown): boolean => error instanceof oauth.ResponseBodyError && error.status < 500;

/** Why a step failed, for the user. */
export function reasonOf(error: unknown): string {
  if (error instanceof oauth.AuthorizationResponseError || error instanceof oauth.ResponseBodyError)
    return `the provider responded with ${error.error}${error.error_description ? ` (${error.error_description})` : ''}`;
  if (error instanceof TypeError || error instanceof DOMException)
    return `the provider is unreachable, or does not allow requests from ${location.origin} (CORS)`;
  return error instanceof Error ? error.message : String(error);
}

const TIMEOUT_MS = 10_000;

export async function discover(settings: SignInSettings) {
  const { issuer, clientId, audience, scope } = settings;
  const url = new URL(issuer);
  const options = {
    // The API has checked that its settings allow plain HTTP to this issuer.
    [oauth.allowInsecureRequests]: url.protocol === 'http:',
    signal: () => AbortSignal.timeout(TIMEOUT_MS),
  };
  const server = await oauth.processDiscoveryResponse(url, await oauth.discoveryRequest(url, options));
  const client = { client_id: clientId };
  const redirect = location.origin + CALLBACK_PATH;
  const { origin } = new URL(server.token_endpoint ?? issuer);
  if (!providerOrigins(settings).includes(origin))
    throw new Error(`the provider's token endpoint is on ${origin}; allow it with MUSTER_OIDC_TOKEN_ORIGIN`);

  /** A page of the provider. */
  const pageOf = (endpoint: string | undefined, parameters: Readonly<Record<string, string>>): string => {
    const page = URL.canParse(endpoint ?? '') ? new URL(endpoint!) : undefined;
    if (page === undefined || ![url.protocol, 'https:'].includes(page.protocol))
      throw new Error("the provider's discovery document lacks a valid endpoint");
    for (const [name, value] of Object.entries({ client_id: clientId, ...parameters }))
      page.searchParams.set(name, value);
    return page.href;
  };

  return {
    async begin(): Promise<{ readonly attempt: Attempt; readonly page: string }> {
      const attempt = {
        state: oauth.generateRandomState(),
        nonce: oauth.generateRandomNonce(),
        verifier: oauth.generateRandomCodeVerifier(),
      };
      const page = pageOf(server.authorization_endpoint, {
        response_type: 'code',
        redirect_uri: redirect,
        scope,
        // Some providers issue a token for an API only on request. The others ignore the parameter.
        audience,
        state: attempt.state,
        nonce: attempt.nonce,
        code_challenge: await oauth.calculatePKCECodeChallenge(attempt.verifier),
        code_challenge_method: 'S256',
      });
      return { attempt, page };
    },

    async finish(query: URLSearchParams, { state, nonce, verifier }: Attempt): Promise<Tokens> {
      const given = oauth.validateAuthResponse(server, client, query, state);
      const response = await oauth.authorizationCodeGrantRequest(
        server,
        client,
        oauth.None(),
        given,
        redirect,
        verifier,
        options,
      );
      return oauth.processAuthorizationCodeResponse(server, client, response, {
        expectedNonce: nonce,
        requireIdToken: true,
      });
    },

    async renew(refreshToken: string): Promise<Tokens> {
      const response = await oauth.refreshTokenGrantRequest(server, client, oauth.None(), refreshToken, options);
      return oauth.processRefreshTokenResponse(server, client, response);
    },

    async revoke(refreshToken: string): Promise<void> {
      if (server.revocation_endpoint === undefined) return;
      await oauth.processRevocationResponse(
        await oauth.revocationRequest(server, client, oauth.None(), refreshToken, options),
      );
    },

    /** The page that ends the provider's own session, if it has one. */
    signOutPage: (idToken: string): string | undefined =>
      server.end_session_endpoint &&
      pageOf(server.end_session_endpoint, {
        id_token_hint: idToken,
        post_logout_redirect_uri: `${location.origin}/ui`,
        // The name of that parameter at Amazon Cognito.
        logout_uri: `${location.origin}/ui`,
      }),
  };
}
