// Signing in to the dashboard through oidc-provider, a certified OpenID Connect provider, on loopback.
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { connect } from 'muster';
import { describeInBrowser, openBrowser, visit } from '../../support/browser.js';
import { type Caller, serving } from '../../support/http.js';

/** Returns its request handler. The pages for the login and the sign-out replace samples that load outside fonts. */
async function providerAt(issuer: string, dashboard: string) {
  const { default: Provider } = await import('oidc-provider');
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const resource = 'urn:muster';
  const provider = new Provider(issuer, {
    clients: [
      {
        client_id: 'dashboard',
        token_endpoint_auth_method: 'none',
        id_token_signed_response_alg: 'ES256',
        grant_types: ['authorization_code', 'refresh_token'],
        redirect_uris: [`${dashboard}/ui/signed-in`],
        post_logout_redirect_uris: [`${dashboard}/ui`],
      },
    ],
    jwks: { keys: [privateKey.export({ format: 'jwk' })] },
    cookies: { keys: ['a test'] },
    ttl: { AccessToken: 3, IdToken: 60, RefreshToken: 600, Interaction: 600, Session: 600, Grant: 600 },
    findAccount: (_, accountId) => ({ accountId, claims: () => ({ sub: accountId }) }),
    extraTokenClaims: () => ({ roles: ['operator'] }),
    issueRefreshToken: () => true,
    clientBasedCORS: (_, origin) => origin === dashboard,
    features: {
      devInteractions: { enabled: false },
      revocation: { enabled: true },
      rpInitiatedLogout: {
        logoutSource(context, form) {
          context.body = `<!doctype html>${form}<button form="op.logoutForm" name="logout" value="yes">Leave</button>`;
        },
      },
      resourceIndicators: {
        defaultResource: () => resource,
        useGrantedResource: () => true,
        getResourceServerInfo: () => ({
          scope: '',
          audience: 'muster',
          accessTokenFormat: 'jwt',
          jwt: { sign: { alg: 'ES256' } },
        }),
      },
    },
  });
  const handle = provider.callback();
  return async (...[request, response]: Parameters<typeof provider.interactionDetails>) => {
    if (!request.url!.startsWith('/interaction/')) return handle(request, response);
    if (request.method === 'GET') return void response.end('<!doctype html><form method="post"><input name="login">');
    const accountId = new URLSearchParams(await text(request)).get('login')!;
    const grant = new provider.Grant({ accountId, clientId: 'dashboard' });
    grant.addOIDCScope(String((await provider.interactionDetails(request, response)).params.scope));
    await provider.interactionFinished(request, response, {
      login: { accountId },
      consent: { grantId: await grant.save() },
    });
  };
}

describeInBrowser('a real provider', () => {
  it('signs a user in, renews the token, and signs the user out', async () => {
    const server = createServer();
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const client = await connect({
      memory: true,
      settings: {
        MUSTER_LOG_LEVEL: 'silent',
        MUSTER_AUTH: 'required',
        MUSTER_OIDC_ISSUER: issuer,
        MUSTER_OIDC_AUDIENCE: 'muster',
        MUSTER_OIDC_CLIENT_ID: 'dashboard',
      },
    });
    const browser = await openBrowser();
    let http: Caller | undefined;
    try {
      http = await serving(client);
      server.on('request', await providerAt(issuer, http.api.url));
      const task = await client.submit('deploy', {}, { requiresApproval: true });
      const { page } = await visit(browser, `${http.api.url}/ui/runs/${task.id}`);
      const signIn = page.getByRole('button', { name: /^Continue with/ });
      await signIn.click();
      await page.locator('[name=login]').fill('ann');
      const renewed = page.waitForResponse((response) => /refresh_token=/.test(response.request().postData() ?? ''));
      await page.keyboard.press('Enter');
      await page.getByText(/ann, operator/).waitFor();
      expect((await renewed).status()).toBe(200);
      await page.getByRole('button', { name: 'Approve' }).click();
      await page.getByRole('heading', { name: 'deploy queued' }).waitFor();

      await page.getByRole('button', { name: 'Sign out' }).click();
      await page.getByRole('button', { name: 'Leave' }).click();
      // The provider asks for the login again, so its own session has ended too.
      await signIn.click();
      await page.locator('[name=login]').waitFor();
    } finally {
      await Promise.all([browser.close(), http?.stop()]);
      await client.close();
      server.closeAllConnections();
      server.close();
    }
  });
});
