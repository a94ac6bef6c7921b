// The tests that guard each guarantee and promise of docs/operations/guarantees.md, as files or folders below test/, in which
// * stands for any text. CI runs all of them. guarded.test.ts checks that, and `npm run test:planted` that they find a bug.
const TASK_STORE = ['core/tasks/redis-store.live.test.ts', 'core/tasks/both-servers.live.test.ts'];
const PROMISE_SAMPLE = 'promises/sample.live.test.ts';

const GUARANTEES = {
  G1: [
    'faults/brokers-restarted.live.test.ts',
    'faults/crash-points.live.test.ts',
    'faults/lossy-servers.live.test.ts',
    'faults/lost-answers.live.test.ts',
    'faults/power-failure.live.test.ts',
    'faults/store-rewound.live.test.ts',
    ...TASK_STORE,
  ],
  G2: ['core/tasks/full-redis.live.test.ts', ...TASK_STORE],
  G3: TASK_STORE,
  G4: ['faults/two-managers.live.test.ts', 'core/schedules/redis-store.live.test.ts'],
  G5: ['core/tasks/model.slow.test.ts', ...TASK_STORE],
  G6: ['core/tasks/cancelling.live.test.ts', ...TASK_STORE],
  G7: [
    'sim/locks.slow.test.ts',
    'core/policies/locks/redis-store.live.test.ts',
    'core/policies/locks/locks.live.test.ts',
    'faults/locks-rewound.live.test.ts',
  ],
  G8: [
    'e2e/stalls.live.test.ts',
    'core/queue/deliver/rules.live.test.ts',
    'core/queue/deliver/combinations.slow.test.ts',
    'core/queue/deliver/combinations.live.test.ts',
    'core/tasks/backlog.slow.test.ts',
    'core/policies/releases/releases.slow.test.ts',
    'core/policies/releases/releases.live.test.ts',
    'sim/lost-messages.slow.test.ts',
    'faults/agent-lost.live.test.ts',
    'core/registry/redis-store.live.test.ts',
    'core/registry/both-stores.live.test.ts',
  ],
  G9: ['core/tasks/bad-input.live.test.ts', 'faults/poison.live.test.ts'],
  G10: ['faults/broker-alarms.live.test.ts'],
  G11: ['modules/collaboration/votes/rules.test.ts', 'modules/collaboration/votes/redis-store.live.test.ts'],
  G12: [
    'upgrade/*.live.test.ts',
    'upgrade/fixtures.test.ts',
    'contracts/surface.test.ts',
    'contracts/versions.test.ts',
    'python/api.live.test.ts',
    'access/keys.live.test.ts',
  ],
  G13: [
    'modules/views/audit/audit.live.test.ts',
    'modules/views/audit/dead-letters.test.ts',
    'modules/views/audit/rules.slow.test.ts',
  ],
  G14: [
    'core/queue/deliver/all-clear.slow.test.ts',
    'modules/views/backlog/hung.slow.test.ts',
    'faults/broker-alarms.live.test.ts',
  ],

  Once: [PROMISE_SAMPLE, ...TASK_STORE],
  Consent: [PROMISE_SAMPLE, ...TASK_STORE],
  Own: [PROMISE_SAMPLE, 'access/scopes.live.test.ts'],
  Cap: [
    PROMISE_SAMPLE,
    'core/policies/budgets/store.live.test.ts',
    'modules/tenancy/tenants/store.live.test.ts',
    'modules/tenancy/tenants/tenants.live.test.ts',
    'modules/tenancy/tenants/tenants.test.ts',
  ],
  Truth: [PROMISE_SAMPLE, 'core/policies/costs/redis-store.live.test.ts'],

  Messages: ['promises/messages/messages.live.test.ts'],
  Recovery: [
    'modules/storage/recovery/recovery.live.test.ts',
    'modules/storage/configuration/configuration.live.test.ts',
    'faults/workflows-redis-lost.live.test.ts',
    'faults/releases-redis-lost.live.test.ts',
    '*/postgres-store.live.test.ts',
  ],
  Erasure: ['modules/tenancy/tenants/erase.live.test.ts', 'modules/storage/erasure/erase.live.test.ts'],
};

module.exports = { GUARANTEES };
