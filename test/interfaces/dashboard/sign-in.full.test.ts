// Signing in to the dashboard by redirect, in a real browser and against a provider on loopback.
import type { Browser } from 'playwright-core';
import type { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import { loadConfig } from '../../../src/base/process/config.js';
import { returnPath } from '../../../src/core/access/sign-in.js';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../../support/browser.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { CLIENT_ID, Provider } from './provider.js';

it('returns only to a screen of the dashboard', () => {
  expect(returnPath('/ui/charts?range=day')).toBe('/ui/charts?range=day');
  for (const other of [
    '',
    '//a.invalid/ui',
    '/\\a.invalid/ui/x',
    '/ui/../api',
    '/uix',
    '/ui/signed-in?code=1',
    'http://',
  ])
    expect(returnPath(other)).toBe('/ui');
});

it('refuses a client id without an issuer, and a scope without openid', () => {
  expect(() => loadConfig({ MUSTER_OIDC_CLIENT_ID: 'a' })).toThrow('requires MUSTER_OIDC_ISSUER');
  expect(() => loadConfig({ MUSTER_OIDC_SCOPE: 'email' })).toThrow("must include 'openid'");
});

describeInBrowser('signing in with a provider', () => {
  let browser: Browser;
  let provider: Provider;
  let client: Client;
  let http: Caller;
  beforeAll(async () => {
    browser = await openBrowser();
  });
  afterAll(() => browser?.close());
  beforeEach(async () => {
    provider = await new Provider().start();
    client = await connect({
      memory: true,
      settings: {
        MUSTER_LOG_LEVEL: 'silent',
        MUSTER_AUTH: 'required',
        MUSTER_OIDC_ISSUER: provider.url,
        MUSTER_OIDC_AUDIENCE: 'muster',
        MUSTER_OIDC_CLIENT_ID: CLIENT_ID,
      },
    });
    http = await serving(client);
  });
  afterEach(async () => {
    await Promise.all([http.stop(), provider.stop()]);
    await client.close();
  });

  async function open() {
    const { page } = await visit(browser, `${http.api.url}/ui/charts?range=day`);
    return {
      page,
      button: page.getByRole('button', { name: /^Continue with 127\.0\.0\.1/ }),
      user: page.getByText(/ann, operator/),
    };
  }

  it('returns to the requested URL, survives a reload, and signs out of the provider', async () => {
    const policy = (await http.ask('GET /ui')).headers.get('content-security-policy');
    expect(policy!.split('; ')).toContain(`connect-src 'self' ${provider.url}`);
    const { page, button, user } = await open();
    await button.waitFor();
    expect(await inaccessible(page)).toEqual([]);
    await button.click();
    await user.waitFor();
    expect(page.url()).toBe(`${http.api.url}/ui/charts?range=day`);
    await page.reload();
    await page.getByRole('button', { name: 'Sign out' }).click();
    await page.waitForURL(`${http.api.url}/ui`);
    await button.waitFor();
    expect([provider.refreshTokens.size, provider.asked.includes('/logout')]).toEqual([0, true]);
    expect(await page.evaluate('sessionStorage.length')).toBe(0);
  });

  it('renews the token, outlasts an outage of the provider, and ends when the provider declines', async () => {
    provider.expiresIn = 1;
    const { page, button, user } = await open();
    await button.click();
    await user.waitFor();
    await page.waitForRequest(
      (request) => provider.accessTokens.indexOf(request.headers().authorization?.slice(7) ?? '') > 0,
    );
    provider.outage = 503;
    await page.waitForResponse((response) => response.status() === 503);
    const issued = provider.accessTokens.length;
    provider.outage = undefined;
    await eventually(
      async () => provider.accessTokens.length,
      (now) => now > issued,
    );
    await user.waitFor();
    provider.refreshTokens.clear();
    await page.getByText('Your session has ended.').waitFor();
    await page.getByText('the provider responded with invalid_grant').waitFor();
  });

  it('explains a refusal, and rejects a response that belongs to another sign-in', async () => {
    const { page, button } = await open();
    const fails = async (reason: string | RegExp) => {
      await button.click();
      await page.getByRole('alert').getByText(reason).waitFor();
      expect(await page.evaluate('sessionStorage.length')).toBe(0);
    };
    provider.redirect = { error: 'access_denied', error_description: '<b>not in the group</b>' };
    await fails('access_denied (<b>not in the group</b>)');
    provider.redirect = { state: 'another' };
    await fails(/"state"/);
    provider.redirect = {};
    provider.idClaims = { nonce: 'another' };
    await fails(/"nonce"/);
    await page.goto(`${http.api.url}/ui/signed-in?code=a&state=b`);
    await page.getByText('it was not started in this tab').waitFor();
    await provider.stop();
    await fails('the provider is unreachable');
  });
});
