// An OpenID Connect provider on loopback that signs in everyone as Ann. It requires PKCE, and each code and refresh
// token is valid once.
import { createHash, randomUUID } from 'node:crypto';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { ec, tokenOf } from '../../access/issuer-server.js';

export const CLIENT_ID = 'dashboard';

export class Provider {
  url = '';
  /** Replaces parameters of the redirect to the dashboard. */
  redirect: Record<string, string> = {};
  /** Replaces claims of the ID token. */
  idClaims: Record<string, unknown> = {};
  expiresIn = 300;
  /** Requests to the token endpoint get this status. */
  outage: number | undefined;
  readonly refreshTokens = new Set<string>();
  readonly accessTokens: string[] = [];
  readonly asked: string[] = [];
  readonly #codes = new Map<string, URLSearchParams>();
  readonly #signer = ec('one');
  readonly #server = createServer((request, response) => void this.#handle(request, response));

  async start(): Promise<this> {
    await new Promise<void>((resolve) => this.#server.listen(0, '127.0.0.1', resolve));
    this.url = `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
    return this;
  }

  stop(): Promise<void> {
    this.#server.closeAllConnections();
    return new Promise((resolve) => this.#server.close(() => resolve()));
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
    const { pathname, searchParams: query } = new URL(request.url!, this.url);
    const form = new URLSearchParams(await text(request));
    this.asked.push(pathname);
    const json = (body: object, status = 200) =>
      response
        .writeHead(status, { 'content-type': 'application/json', 'access-control-allow-origin': '*' })
        .end(JSON.stringify(body));
    const redirect = (location: string) => response.writeHead(302, { location }).end();
    switch (pathname) {
      case '/keys':
        return json({ keys: [{ ...this.#signer.publicKey.export({ format: 'jwk' }), kid: this.#signer.kid }] });
      case '/authorize': {
        const code = randomUUID();
        this.#codes.set(code, query);
        const back = new URLSearchParams({ code, state: query.get('state')!, ...this.redirect });
        return redirect(`${query.get('redirect_uri')}?${back}`);
      }
      case '/token': {
        if (this.outage !== undefined) return json({}, this.outage);
        const tokens = this.#grant(form);
        return tokens === undefined ? json({ error: 'invalid_grant' }, 400) : json(tokens);
      }
      case '/revoke':
        this.refreshTokens.delete(form.get('token')!);
        return json({});
      case '/logout':
        return redirect(query.get('post_logout_redirect_uri')!);
      default:
        return json({
          issuer: this.url,
          jwks_uri: `${this.url}/keys`,
          authorization_endpoint: `${this.url}/authorize`,
          token_endpoint: `${this.url}/token`,
          revocation_endpoint: `${this.url}/revoke`,
          end_session_endpoint: `${this.url}/logout`,
          id_token_signing_alg_values_supported: ['ES256'],
        });
    }
  }

  #grant(form: URLSearchParams): object | undefined {
    if (form.get('client_id') !== CLIENT_ID) return undefined;
    if (form.get('grant_type') === 'refresh_token')
      return this.refreshTokens.delete(form.get('refresh_token')!) ? this.#tokens() : undefined;
    const asked = this.#codes.get(form.get('code')!);
    this.#codes.delete(form.get('code')!);
    const challenge = createHash('sha256')
      .update(String(form.get('code_verifier')))
      .digest('base64url');
    if (asked?.get('code_challenge') !== challenge || asked.get('redirect_uri') !== form.get('redirect_uri'))
      return undefined;
    const claims = { aud: CLIENT_ID, nonce: asked.get('nonce'), ...this.idClaims };
    return { ...this.#tokens(), id_token: tokenOf(this.url, this.#signer, { claims }) };
  }

  #tokens(): object {
    const [access_token, refresh_token] = [tokenOf(this.url, this.#signer), randomUUID()];
    this.accessTokens.push(access_token);
    this.refreshTokens.add(refresh_token);
    return { token_type: 'Bearer', access_token, refresh_token, expires_in: this.expiresIn };
  }
}
