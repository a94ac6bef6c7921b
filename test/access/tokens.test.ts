// Token authentication against a real issuer on loopback: valid tokens, and invalid tokens of every kind.

import { ManualClock } from '../../src/base/time/manual-clock.js';
import { Access } from '../../src/core/access/authenticator.js';
import { Issuer } from '../../src/core/access/issuer.js';
import type { KeyStore } from '../../src/core/access/store.js';
import { Tokens } from '../../src/core/access/tokens.js';
import { eventually } from '../support/eventually.js';
import { ec, hmac, IssuerServer, inSeconds, type Recipe, rsa, type Signer, tokenOf } from './issuer-server.js';

const nobody: KeyStore = {
  find: async () => undefined,
  list: async () => [],
  replace: async () => false,
};
const KNOWN = rsa('known');
const STRANGER = rsa('stranger');

let server: IssuerServer;
let clock: ManualClock;
let access: Access;
beforeEach(async () => {
  server = await IssuerServer.start();
  server.published = [KNOWN];
  clock = new ManualClock();
  access = open();
});
afterEach(() => server.stop());

function open(issuer = server.url): Access {
  const rules = {
    issuer,
    audience: 'muster',
    rolesClaim: 'roles',
    agentClaim: 'agent_id',
    capabilitiesClaim: 'capabilities',
  };
  return new Access({ keys: nobody, tokens: new Tokens(rules, new Issuer({ issuer, clock })), clock, open: false });
}
const show = (token: string, address = '10.0.0.1') =>
  access.authenticate({ headers: { authorization: `Bearer ${token}` }, address });
const token = (recipe?: Recipe, signer: Signer = KNOWN) => tokenOf(server.url, signer, recipe);
const prefixed = (prefix: string, claims: object) =>
  Object.fromEntries(Object.entries(claims).map(([name, value]) => [prefix + name, value]));

describe('a valid token', () => {
  it('identifies the caller, roles and agent', async () => {
    expect(await show(token({ claims: { roles: ['agent', 'something-else'], agent_id: 'reviewer' } }))).toEqual({
      id: 'ann',
      kind: 'token',
      roles: ['agent'],
      agent: 'reviewer',
      capabilities: [],
      scope: { capabilities: [], isImplied: true },
      expiresAt: expect.any(Number),
    });
  });

  it('names the user by the first claim that can be shown', async () => {
    const claims = { preferred_username: 'a\u202eb', email: 'ann@example.org', name: 'Ann' };
    expect(await show(token({ claims }))).toMatchObject({ id: 'ann', label: 'ann@example.org' });
  });

  it('can have its roles as a string, in a custom claim, or not at all', async () => {
    const rules = { issuer: server.url, audience: 'muster', agentClaim: 'agent_id', capabilitiesClaim: 'capabilities' };
    const of = async (rolesClaim: string, claims: Record<string, unknown>) =>
      (
        await new Tokens({ ...rules, rolesClaim }, new Issuer({ issuer: server.url, clock })).principal(
          token({ claims }),
        )
      ).roles;
    expect(await of('scope', { scope: 'openid muster:viewer' })).toEqual(['viewer']);
    expect(await of('realm_access.roles', { realm_access: { roles: ['muster:admin'] } })).toEqual(['admin']);
    expect(await of('nowhere.to.be.found', {})).toEqual([]);
    expect(await of('__proto__.roles', {})).toEqual([]);
  });

  it.each([
    ['https://example.com/', (claims: object) => prefixed('https://example.com/', claims)],
    [
      'resource_access.muster.example.com.',
      (claims: object) => ({ resource_access: { 'muster.example.com': claims } }),
    ],
    ['https://example.com/app.', (claims: object) => ({ 'https://example.com/app': claims })],
    ['app.', (claims: object) => ({ ...prefixed('app.', claims), app: { roles: ['admin'], capabilities: ['*'] } })],
  ])('may have claims whose names contain dots: %s', async (prefix, place) => {
    const rules = {
      issuer: server.url,
      audience: 'muster',
      rolesClaim: `${prefix}roles`,
      agentClaim: `${prefix}agent`,
      capabilitiesClaim: `${prefix}capabilities`,
    };
    const claims = place({ roles: ['agent'], agent: 'ann', capabilities: ['review'] });
    const tokens = new Tokens(rules, new Issuer({ issuer: server.url, clock }));
    expect(await tokens.principal(token({ claims }))).toMatchObject({
      roles: ['agent'],
      agent: 'ann',
      capabilities: ['review'],
    });
  });

  it.each([
    ['nothing of capabilities', {}, []],
    ['a list of them', { capabilities: ['mill', 'bake'] }, ['mill', 'bake']],
    ['a text with spaces', { capabilities: 'mill bake' }, ['mill', 'bake']],
    ['any', { capabilities: ['*'] }, undefined],
    ['what is no list', { capabilities: 7 }, []],
  ])('that specifies %s restricts its agent accordingly', async (_, claims, bound) => {
    const principal = await show(token({ claims: { roles: ['agent'], agent_id: 'reviewer', ...claims } }));
    expect(principal.capabilities).toEqual(bound);
  });

  it('may be signed with an elliptic curve, and have several audiences', async () => {
    const curve = ec('curve');
    server.published = [curve];
    expect(await show(token({ claims: { aud: ['other', 'muster'] } }, curve))).toMatchObject({ id: 'ann' });
  });
});

describe('a token without a key id', () => {
  const bare = (signer?: Signer) => token({ header: { kid: undefined } }, signer);
  const unnamed: Signer = { ...KNOWN, kid: undefined };
  const curve = ec('curve');

  it.each([
    ['its issuer has one key', [KNOWN]],
    ['its issuer has one key without a name', [unnamed]],
    ['its issuer has a key of another kind too', [curve, KNOWN]],
    ['its issuer has several of that kind', [STRANGER, KNOWN]],
  ])('is accepted when %s', async (_, published) => {
    server.published = published;
    expect(await show(bare())).toMatchObject({ id: 'ann' });
  });

  it('is accepted after the issuer rotates its key', async () => {
    await show(bare());
    server.published = [STRANGER];
    clock.advance(31_000);
    expect(await show(bare(STRANGER))).toMatchObject({ id: 'ann' });
  });

  it('is rejected with a reason if no key verifies it', async () => {
    await expect(show(bare(STRANGER))).rejects.toThrow(
      'has no key id (kid), and no key of its issuer matches its signature',
    );
  });
});

describe('rejects', () => {
  const pem = KNOWN.publicKey.export({ type: 'spki', format: 'pem' });
  const der = KNOWN.publicKey.export({ type: 'spki', format: 'der' });
  const attacks: readonly [string, Recipe, Signer?][] = [
    ['with no algorithm', { header: { alg: 'none' }, signature: () => '' }],
    ['with no algorithm, oddly written', { header: { alg: 'NoNe' }, signature: () => '' }],
    ['with no algorithm, and the signature of another', { header: { alg: 'none' } }],
    ['with its signature left out', { signature: () => '' }],
    ['with another signature', { signature: () => Buffer.alloc(256, 7).toString('base64url') }],
    ['signed with the public key taken for a secret (PEM)', { header: { alg: 'HS256' }, signature: hmac(pem) }],
    ['signed with the public key taken for a secret (DER)', { header: { alg: 'HS256' }, signature: hmac(der) }],
    ['signed with an empty secret', { header: { alg: 'HS256' }, signature: hmac('') }],
    ['said to be signed in a way its key is not for', { header: { alg: 'ES256' } }],
    ["signed by a stranger in the name of the issuer's key", { header: { kid: 'known' } }, STRANGER],
    ['signed by a stranger under a key of his own', {}, STRANGER],
    [
      'with the key of a stranger in its header',
      { header: { jwk: STRANGER.publicKey.export({ format: 'jwk' }) } },
      STRANGER,
    ],
    ["with the address of a stranger's keys in its header", { header: { jku: 'http://127.0.0.1:1/keys' } }, STRANGER],
    ['with a path for a key id', { header: { kid: '../../../../dev/null' }, signature: hmac('') }],
    ['with SQL for a key id', { header: { kid: "x' UNION SELECT 'secret" }, signature: hmac('secret') }],
    ['with the name of a member of every object for a key id', { header: { kid: '__proto__' } }],
    ['with a key id that is no text', { header: { kid: ['known'] } }],
    ['without a key id, signed by a stranger', { header: { kid: undefined } }, STRANGER],
    ['without a key id, with no algorithm', { header: { kid: undefined, alg: 'none' }, signature: () => '' }],
    [
      'without a key id, signed with the public key taken for a secret',
      { header: { kid: undefined, alg: 'HS256' }, signature: hmac(pem) },
    ],
    ['without a key id, expired', { header: { kid: undefined }, claims: { exp: inSeconds(-120) } }],
    ['with a critical header nobody knows', { header: { crit: ['exp2'], exp2: 1 } }],
    ['for another audience', { claims: { aud: 'somebody-else' } }],
    ['for an audience that only begins like ours', { claims: { aud: 'muster-dev' } }],
    ['without an audience', { claims: { aud: undefined } }],
    ['of another issuer', { claims: { iss: 'https://evil.example' } }],
    ['of no issuer', { claims: { iss: undefined } }],
    ['expired', { claims: { exp: inSeconds(-120) } }],
    ['that never expires', { claims: { exp: undefined } }],
    ['that expires in words', { claims: { exp: 'never' } }],
    ['not valid yet', { claims: { nbf: inSeconds(120) } }],
    ['of nobody', { claims: { sub: undefined } }],
    ['of an object', { claims: { sub: { toString: 'ann' } } }],
  ];
  // Not an it.each table, which formats every row and is very slow for keys.
  const named = new Map(attacks.map(([what, ...attack]) => [what, attack]));
  it.each([...named.keys()])('a token %s', async (what) => {
    const [recipe, signer] = named.get(what)!;
    await expect(show(token(recipe, signer))).rejects.toMatchObject({ code: 'UNAUTHENTICATED', status: 401 });
  });

  it('a token modified after signing', async () => {
    const [head, , signature] = token().split('.');
    const claims = { iss: server.url, aud: 'muster', sub: 'root', exp: inSeconds(300), roles: ['admin'] };
    const body = Buffer.from(JSON.stringify(claims)).toString('base64url');
    await expect(show(`${head}.${body}.${signature}`)).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
  });

  it.each([
    ['nothing', ''],
    ['one dot', 'a.b'],
    ['a long one', `${'a'.repeat(50_000)}.b.c`],
    ['no JSON', 'YQ.YQ.YQ'],
  ])('a malformed token: %s', async (_, text) => {
    await expect(show(text)).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
  });

  it('a token without repeating it in the error', async () => {
    const secret = token({}, STRANGER);
    const error = (await show(secret).catch((thrown) => thrown)) as Error;
    const told = JSON.stringify({ message: error.message, json: error, cause: String(error.cause) });
    for (const part of secret.split('.')) expect(told).not.toContain(part);
  });
});

describe("the issuer's keys", () => {
  it('are fetched once for any number of concurrent tokens', async () => {
    await Promise.all(Array.from({ length: 20 }, () => show(token())));
    expect(server.asked).toEqual(['/.well-known/openid-configuration', '/keys']);
  });

  it('are refetched for a new key id, but not for every unknown id', async () => {
    await show(token());
    const later = rsa('later');
    server.published = [KNOWN, later];
    clock.advance(31_000);
    expect(await show(token({}, later))).toMatchObject({ id: 'ann' });
    expect(server.asked).toHaveLength(4);
    for (let i = 0; i < 9; i++)
      await expect(show(token({ header: { kid: `invented-${i}` } }), `10.0.1.${i}`)).rejects.toMatchObject({
        code: 'UNAUTHENTICATED',
      });
    expect(server.asked).toHaveLength(4);
  });

  it('stay in use while the issuer is down, and a withdrawn key is dropped once it is back', async () => {
    await show(token());
    server.broken = 503;
    clock.advance(700_000);
    expect(await show(token())).toMatchObject({ id: 'ann' });
    server.broken = undefined;
    server.published = [rsa('other')];
    clock.advance(31_000);
    // The refresh runs in the background, and the old keys apply until it completes.
    const answers = () => show(token()).catch((error) => error.code);
    expect(await eventually(answers, (answer) => answer === 'UNAUTHENTICATED')).toBe('UNAUTHENTICATED');
  });

  it.each<[string, Partial<Pick<IssuerServer, 'broken' | 'document'>>]>([
    ['it answers 500', { broken: 500 }],
    ['it never stops answering', { broken: 'endless' }],
    ['its document speaks for another', { document: { issuer: 'https://evil.example' } }],
    ['its keys are elsewhere, without TLS', { document: { jwks_uri: 'http://10.255.255.1/keys' } }],
    ['its keys are a file', { document: { jwks_uri: 'file:///etc/passwd' } }],
  ])('cannot be fetched: %s', async (_, how) => {
    Object.assign(server, how);
    await expect(show(token())).rejects.toMatchObject({ code: 'ISSUER_UNAVAILABLE', status: 503, retryable: true });
  });

  it('are ignored if they are weak', async () => {
    const short = rsa('short', 1024);
    server.published = [KNOWN, short];
    await expect(show(token({}, short))).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
  });
});
