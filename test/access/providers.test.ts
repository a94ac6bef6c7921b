// Tokens in the shapes of common providers, with the settings that the manual gives for each, sent to the API.
import { randomUUID } from 'node:crypto';
import { connect } from '../../src/app/client/connect.js';
import { loadConfig } from '../../src/base/process/config.js';
import { serving } from '../support/http.js';
import { IssuerServer, rsa, tokenOf } from './issuer-server.js';

type Claims = Record<string, unknown>;
const SIGNER = rsa('key');
let issuer: IssuerServer;
let stops: (() => Promise<unknown>)[];
beforeEach(async () => {
  issuer = await IssuerServer.start();
  issuer.published = [SIGNER];
  stops = [() => issuer.stop()];
});
afterEach(async () => {
  for (const stop of stops.reverse()) await stop();
});

/** An API with these settings, named without their prefix. */
async function api(given: Record<string, string>) {
  const all = { ISSUER: issuer.url, AUDIENCE: 'muster', ...given };
  const settings = Object.fromEntries(Object.entries(all).map(([name, value]) => [`MUSTER_OIDC_${name}`, value]));
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', ...settings } });
  const http = await serving(client);
  stops.push(
    () => client.close(),
    () => http.stop(),
  );
  const me = async (claims: Claims) => {
    const token = tokenOf(all.ISSUER, SIGNER, { claims: { roles: undefined, ...claims } });
    const { status, body } = await http.ask('GET /api/v1/me', { headers: { authorization: `Bearer ${token}` } });
    return status === 200 ? { role: body.role, scope: body.scope } : `${status} ${body.detail}`;
  };
  return { http, me };
}

const GROUP = randomUUID();
const ZITADEL = 'urn:zitadel:iam:org:project:roles';
const PROVIDERS: [provider: string, path: string, settings: Record<string, string>, claims: Claims, tenant?: string][] =
  [
    [
      'Keycloak',
      '/realms/main',
      { ROLES_CLAIM: 'realm_access.roles', TENANTS_CLAIM: 'organization' },
      {
        aud: ['muster', 'account'],
        realm_access: { roles: ['offline_access', 'operator'] },
        organization: { acme: { id: GROUP } },
      },
      'acme',
    ],
    [
      'Entra ID',
      `/${GROUP}/v2.0`,
      { AUDIENCE: GROUP, ROLES_CLAIM: 'groups', ROLE_MAP: `operator=${GROUP}` },
      { aud: GROUP, ver: '2.0', groups: [...Array.from({ length: 199 }, () => randomUUID()), GROUP] },
    ],
    [
      'Okta',
      '/oauth2/default',
      { AUDIENCE: 'api://default', ROLES_CLAIM: 'groups', ROLE_MAP: 'viewer=Everyone; operator=CN=Fleet Ops,OU=IT;' },
      {
        aud: 'api://default',
        sub: 'ann@example.com',
        groups: ['Everyone', 'admin', 'CN=Fleet Ops,OU=IT', ...Array.from({ length: 700 }, () => randomUUID())],
      },
    ],
    [
      'Auth0',
      '/',
      { AUDIENCE: 'https://muster.example.com', ROLES_CLAIM: 'permissions', TENANTS_CLAIM: 'org_id' },
      {
        aud: ['https://muster.example.com', 'https://example.com/userinfo'],
        sub: 'auth0|64f1',
        permissions: ['muster:operator'],
        org_id: 'org_AbC123',
      },
      'org_AbC123',
    ],
    [
      'Cognito',
      '/eu-west-1_AbC',
      { AUDIENCE: '4lq9', AUDIENCE_CLAIM: 'client_id', ROLES_CLAIM: 'cognito:groups' },
      { aud: undefined, client_id: '4lq9', token_use: 'access', 'cognito:groups': ['operator'] },
    ],
    [
      'Zitadel',
      '',
      { AUDIENCE: '2231', ROLES_CLAIM: ZITADEL, TENANTS_CLAIM: 'urn:zitadel:iam:user:resourceowner:id' },
      {
        aud: ['2230@shop', '2231'],
        [ZITADEL]: { operator: { '223281939119866113': 'shop.example.com' } },
        'urn:zitadel:iam:user:resourceowner:id': '223281939119866113',
      },
      '223281939119866113',
    ],
    [
      'Google',
      '',
      { ROLES_CLAIM: 'email', ROLE_MAP: 'operator=ann@example.com', TENANTS_CLAIM: 'hd' },
      { email: 'ann@example.com', email_verified: true, hd: 'example.com' },
      'example.com',
    ],
  ];

it.each(PROVIDERS)('accepts a token of %s, and only for its audience', async (...provider) => {
  const [, path, settings, claims, tenant] = provider;
  issuer.document = { issuer: issuer.url + path };
  const { me } = await api({ ISSUER: issuer.url + path, ...settings });
  expect(await me(claims)).toEqual({ role: 'operator', scope: tenant && { tenants: [tenant] } });
  const audience = settings.AUDIENCE_CLAIM ?? 'aud';
  for (const other of ['other', [], 7]) expect(await me({ ...claims, [audience]: other })).toMatch(/^401 .*audience/);
  expect(await me({ ...claims, [audience]: undefined })).toMatch(`lacks the claim '${audience}'`);
});

it('grants no role for a value that only resembles a mapped one', async () => {
  const { me } = await api({ ROLES_CLAIM: 'email', ROLE_MAP: 'operator=ops' });
  expect(await me({ email: 'ops', email_verified: true })).toEqual({ role: 'operator' });
  expect(await me({ email: 'ops', email_verified: false })).toMatch(/^403/);
  for (const email of ['not ops', 'OPS', 'operator', { ops: false }, [['ops']]])
    expect(await me({ email, email_verified: true })).toMatch(/^403/);
});

it('says so if the provider has left out the groups', async () => {
  const { me } = await api({ ROLES_CLAIM: 'groups' });
  expect(await me({ _claim_names: { groups: 'src1' } })).toMatch(/^401 .*list is too long/);
});

it('scopes a token to what its claims name, and to nothing if they are missing or invalid', async () => {
  const { me } = await api({ TENANTS_CLAIM: 'org', SCOPE_CAPABILITIES_CLAIM: 'may', UNSCOPED: 'sre; fleet' });
  const scopeOf = async (claims: Claims) => Object(await me({ roles: ['viewer'], ...claims })).scope;
  for (const bad of [undefined, null, '', [], {}, true, 1.5, 2 ** 53, '/acme', [['*']], { '*': false }, [{ id: 'a' }]])
    expect([bad, await scopeOf({ org: bad, may: bad })]).toEqual([bad, { tenants: [], capabilities: [] }]);
  expect(await scopeOf({ org: 'Acme *', may: '*' })).toEqual({ tenants: [], any_capability: true });
  expect(await scopeOf({ org: [17, 'a', 'a', 'no tenant'], may: 'read write' })).toEqual({
    tenants: ['17', 'a'],
    capabilities: ['read', 'write'],
  });
  expect(await scopeOf({ org: ['*'], may: ['read'] })).toEqual({ capabilities: ['read'] });
  expect(await me({ roles: ['viewer'], org: '*', may: '*' })).toEqual({ role: 'viewer' });
  expect(await me({ roles: ['operator', 'fleet'], org: 'acme' })).toEqual({ role: 'operator' });
  expect(await me({ roles: ['viewer'], org: Array.from({ length: 101 }, (_, i) => i) })).toMatch(/^401 .*more tenants/);
});

it.each(['ops=operator', 'operator', 'operator=', 'operator=a;;viewer=b', 'Operator=a'])(
  'refuses the role map %s',
  (map) => {
    expect(() => loadConfig({ MUSTER_OIDC_ROLE_MAP: map })).toThrow(/MUSTER_OIDC_ROLE_MAP.*ROLE=VALUE/s);
  },
);

it('lets the dashboard connect to a token endpoint on another origin', async () => {
  const { http } = await api({ CLIENT_ID: 'dashboard', TOKEN_ORIGIN: 'https://login.example.com/' });
  const { headers } = await http.ask('GET /ui');
  expect(headers.get('content-security-policy')).toMatch(`connect-src 'self' ${issuer.url} https://login.example.com`);
});
