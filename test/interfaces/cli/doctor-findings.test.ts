// `doctor` findings that need no servers. test/access/doctor.suite.ts covers real servers.

import { loadConfig } from '../../../src/base/process/config.js';
import { type FleetInfo, fleetFindings, storeFindings } from '../../../src/interfaces/cli/commands/doctor/findings.js';
import { loginFindings } from '../../../src/interfaces/cli/commands/doctor/management.js';

it.each([
  ['redis://10.0.0.7', true],
  ['redis://:secret@10.0.0.7', false],
  ['redis://127.0.0.1', false],
  ['redis+sentinel://10.0.0.7:26379,10.0.0.8:26380/muster', true],
  ['rediss+sentinel://ann@localhost:26379,redis.example/muster?sentinel_password=theirs', true],
  ['redis+sentinel://ann:secret@10.0.0.7:26379,10.0.0.8/muster', false],
  ['redis+sentinel://127.0.0.1:26379,[::1]:26380/muster', false],
])('%s: allows unauthenticated access: %s', (REDIS_URL, isOpen) => {
  const found = loginFindings(loadConfig({ AMQP_URL: 'amqp://127.0.0.1', REDIS_URL, MUSTER_INSECURE: 'allow' }));
  expect(found.some(({ check }) => check === 'store login')).toBe(isOpen);
});

it('warns only about locks with a long-waiting caller', () => {
  const nowMs = Date.UTC(2026, 0, 1);
  const party = { mode: 'exclusive', instance: 'ann-aaaaaa' } as const;
  const wanted = (lock: string, minutes: number): FleetInfo['locks'][number] => ({
    lock,
    holders: [{ ...party, lock, token: 1, since: nowMs - 3_600_000 }],
    waiting: 2,
    line: [{ ...party, lock, instance: 'bob-bbbbbb', since: nowMs - minutes * 60_000 }],
  });
  const found = fleetFindings({
    nowMs,
    leaseMs: 15_000,
    heartbeatMs: 30_000,
    prefix: 'muster',
    managers: 1,
    agents: [],
    paused: [],
    parked: 0,
    deadLetters: {},
    capabilities: [],
    breakers: [],
    locks: [wanted('db:orders', 9), wanted('env:production', 11)],
  });
  expect(found.filter(({ check }) => check === 'lock')).toMatchObject([
    {
      level: 'warning',
      cause: expect.stringMatching(/^'env:production' has been held by ann for 1 ?h/),
      effect: expect.stringMatching(/^2 waiters, the first for 11 min/),
    },
  ]);
});

it('reports Valkey with its own name and version', () => {
  const info = { redis_version: '7.2.4', valkey_version: '9.1.0' };
  expect(storeFindings({ where: 'redis://cache', info, skewMs: 0 })).toEqual([
    { check: 'store', level: 'ok', cause: 'Valkey 9.1.0 at redis://cache accepts the login' },
  ]);
});

it('names Dragonfly as unsupported, although it reports a version of Redis', () => {
  const info = { redis_version: '7.4.0', dragonfly_version: 'df-v1.30.3' };
  expect(storeFindings({ where: 'redis://cache', info, skewMs: 0 })).toMatchObject([
    { level: 'warning', cause: 'Dragonfly df-v1.30.3 at redis://cache is unsupported' },
  ]);
});
