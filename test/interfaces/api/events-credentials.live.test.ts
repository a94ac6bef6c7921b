// A live event listener stays connected only while its credentials are valid.
import { randomBytes } from 'node:crypto';
import type { Redis } from 'ioredis';
import { keysFor } from '../../../src/app/catalog.js';
import { StoreUnavailable } from '../../../src/base/errors/errors.js';
import { openRedis } from '../../../src/base/redis/client.js';
import { systemClock, systemNames } from '../../../src/base/time/clock.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import { ApiKeys } from '../../../src/core/access/api-keys.js';
import type { Principal } from '../../../src/core/access/contract.js';
import { IssuerUnavailable, TooManyFailures, Unauthenticated } from '../../../src/core/access/errors.js';
import { openAccess } from '../../../src/core/access/open.js';
import { RedisKeyStore } from '../../../src/core/access/redis-store.js';
import { RedisJournal } from '../../../src/core/journal/redis-store.js';
import { type Client, connect } from '../../../src/index.js';
import { whileAllowed } from '../../../src/interfaces/api/credential-recheck.js';
import { dial } from '../../support/event-socket.js';
import { type Caller, serving } from '../../support/http.js';
import { sharedRedisUrl } from '../../support/shared-servers.js';

describe('an authenticated listener', () => {
  const principal: Principal = { id: 'k', kind: 'key', roles: ['viewer'] };
  const good = async (): Promise<Principal> => principal;
  const bad = (error: Error) => async (): Promise<Principal> => {
    throw error;
  };
  let clock: ManualClock;
  let answer: () => Promise<Principal>;
  let gone: AbortController;
  beforeEach(() => {
    clock = new ManualClock();
    answer = good;
    gone = new AbortController();
  });
  const letIn = (who: Principal = principal): AbortSignal => {
    const authenticator = { authenticate: () => answer() };
    const credentials = { headers: {}, address: '10.0.0.1' };
    return whileAllowed({ authenticator, clock }, { principal: who, credentials }, 'streamEvents', gone.signal);
  };
  const pass = async (ms: number): Promise<void> => {
    clock.advance(ms);
    await new Promise((resolve) => setImmediate(resolve));
  };

  it('stays connected while its credentials are valid', async () => {
    const admitted = letIn();
    for (let i = 0; i < 10; i++) await pass(5000);
    expect(admitted.aborted).toBe(false);
  });

  it.each<[string, Error | Principal, string]>([
    ['withdrawn', Unauthenticated('the API key is revoked'), 'UNAUTHENTICATED'],
    ['withdrawn, and others of that address failed before', TooManyFailures(9), 'UNAUTHENTICATED'],
    ['of somebody without a role now', { ...principal, roles: [] }, 'FORBIDDEN'],
  ])('is disconnected within seconds when its credentials are %s', async (_, now, code) => {
    const admitted = letIn();
    answer = now instanceof Error ? bad(now) : async () => now;
    await pass(5000);
    expect(admitted.reason).toMatchObject({ code });
    expect(clock.waiting).toBe(0);
  });

  it.each([
    ['store', StoreUnavailable('it is away')],
    ['issuer', IssuerUnavailable('x', 'it is away')],
  ])('stays connected while the %s is unavailable, but not past expiry', async (_, error) => {
    const admitted = letIn({ ...principal, expiresAt: clock.now() + 7000 });
    answer = bad(error);
    await pass(5000);
    expect(admitted.aborted).toBe(false);
    await pass(2000);
    expect(admitted.reason).toMatchObject({ code: 'UNAUTHENTICATED' });
  });

  it('is disconnected as soon as its credentials expire', async () => {
    const admitted = letIn({ ...principal, expiresAt: clock.now() + 1200 });
    answer = async () => (clock.now() - Date.UTC(2026, 0, 1) < 1200 ? principal : bad(Unauthenticated('expired'))());
    await pass(1199);
    expect(admitted.aborted).toBe(false);
    await pass(1);
    expect(admitted.aborted).toBe(true);
  });

  it('is rechecked until it disconnects, even if it needed no credentials', async () => {
    letIn();
    gone.abort();
    expect(clock.waiting).toBe(0);
    gone = new AbortController();
    letIn({ ...principal, kind: 'local' });
    expect(clock.waiting).toBe(1);
  });
});

describe('open streams', () => {
  const prefix = `t-${randomBytes(6).toString('hex')}`;
  const keys = keysFor(prefix);
  let redis: Redis;
  /** The offset of the clock that expires keys. */
  let aheadMs = 0;
  const clock = { ...systemClock, now: () => systemClock.now() + aheadMs };
  let client: Client;
  let http: Caller;
  let desk: ApiKeys;
  beforeAll(async () => {
    redis = await openRedis({ url: sharedRedisUrl(), name: 'events-admission-test' });
    client = await connect({ memory: true, settings: { MUSTER_PREFIX: prefix, MUSTER_LOG_LEVEL: 'silent' } });
    const store = new RedisKeyStore(redis, keys);
    const journal = new RedisJournal(redis, keys);
    desk = new ApiKeys({ store, journal, clock: systemClock, names: systemNames, actor: 'ann@desk' });
    http = await serving(client, { authenticator: openAccess(client.instance.config, store, clock, false) });
  });
  afterAll(async () => {
    await http.stop();
    await client.close();
    await redis.unlink(keys.accessKeys, keys.journal, keys.journalHead);
    redis.disconnect();
  });
  const listen = async (key: string) => {
    const headers = { authorization: `Bearer ${key}` };
    const response = await fetch(`${http.api.url}/api/v1/events?after=0`, { headers });
    expect(response.status).toBe(200);
    return { stream: response, socket: await dial(http.api.url, '', { headers }) };
  };

  it.each([
    ['revoked', undefined],
    ['expired', 3_600_000],
  ])('end with a reason when their key is %s', async (state, expiresInMs) => {
    const { key, record } = await desk.create({ role: 'viewer', label: 'x', expiresInMs });
    const { stream, socket } = await listen(key);
    if (expiresInMs === undefined) await desk.revoke(record.id, 'it was in a log');
    else aheadMs = expiresInMs;
    const said = await stream.text();
    const [, data] = /event: ended\ndata: (.*)\n\n$/.exec(said)!;
    expect(JSON.parse(data!)).toEqual({
      event: 'ended',
      code: 'UNAUTHENTICATED',
      message: expect.stringContaining(`the API key is ${state}`),
      after: expect.stringMatching(/^\d+(-\d+)?$/),
    });
    expect(await socket.closed).toEqual({
      code: 4401,
      reason: expect.stringContaining(
        `UNAUTHENTICATED: The caller could not be authenticated: the API key is ${state}`,
      ),
    });
  });
});
