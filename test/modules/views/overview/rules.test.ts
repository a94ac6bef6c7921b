// The fleet overview: wording, order, size limits and suggested commands.

import { joinGroups, type StoredGroup } from '../../../../src/core/policies/backlog/groups.js';
import { opened, probed, probing } from '../../../../src/core/policies/breakers/rules.js';
import type { AgentRecord } from '../../../../src/core/registry/contract.js';
import { waitsOf } from '../../../../src/modules/views/backlog/waits.js';
import { overviewOf as overviewOfSeen, type Fleet as Seen } from '../../../../src/modules/views/overview/rules.js';
import { aTrigger } from '../../automation/triggers/store.suite.js';
import { counts } from '../throughput/store.suite.js';

const AT = '2026-01-02T03:04:05.000Z';

/** `waiting` has the ready P2 tasks by capability. */
type Fleet = Omit<Seen, 'backlog' | 'waits'> & {
  readonly waiting: ReadonlyMap<string, Omit<StoredGroup, 'name'>>;
  readonly isApproximate?: boolean;
};

function overviewOf({ waiting, isApproximate = false, ...fleet }: Fleet) {
  const groups = joinGroups(
    [...waiting].map(([capability, group]) => ({ name: `${capability}?;;;; 2 ready`, ...group })),
  );
  const situation = { ...fleet, backlog: { groups, isMore: false, isOutdated: false, isApproximate } };
  return overviewOfSeen({ ...situation, waits: waitsOf(situation) });
}

const QUIET: Fleet = {
  nowMs: Date.parse(AT),
  broker: 'ready',
  servers: [],
  reserved: new Map(),
  managers: 1,
  agents: [],
  waiting: new Map(),
  limited: { groups: [], limits: [], isMore: false },
  running: { counts: new Map(), held: new Map(), quiet: [] },
  hung: [],
  crashing: [],
  ranks: [],
  paused: new Map(),
  breakers: [],
  locks: [],
  keyLabels: new Map(),
  actions: [],
  failures: [],
  failuresAreMore: false,
  successes: new Map(),
  approvals: [],
  approvalCount: 0,
  votes: [],
  stopped: [],
  notificationRules: [],
  minutes: Array.from({ length: 20 }, () => new Map()),
};
const agent = (agent_id: string, names: readonly string[], more: Partial<AgentRecord> = {}): AgentRecord =>
  ({
    agent_id,
    capabilities: names.map((name) => ({ name })),
    tags: [],
    capacity: 2,
    in_flight: 1,
    status: 'active',
    draining: false,
    ...more,
  }) as AgentRecord;
const failed = (fingerprint: string, count: number) => ({
  fingerprint,
  count,
  code: 'GATEWAY_TIMEOUT',
  message: 'no\n  answer',
  capabilities: ['charge-card'],
  isOfTasks: true,
  firstAt: '2026-01-02T03:00:00.000Z',
  lastAt: '2026-01-02T03:01:00.000Z',
});
const waits = (count: number) => ({ count, since: QUIET.nowMs, first: 'task', startedAt: 0 });

it('a quiet fleet needs no attention', () => {
  const seen = overviewOf({ ...QUIET, agents: [agent('ann', ['b', 'a']), agent('bob', ['a'], { status: 'offline' })] });
  expect(seen).toEqual({
    at: AT,
    total: 0,
    needs: [],
    more: {},
    agents: { online: 1, draining: 0 },
    slots: { total: 2, busy: 1 },
    capabilities: [],
    idle: ['a', 'b'],
  });
});

it('orders needs by urgency, then by size; approvals and votes by age', () => {
  const about = { capability: 'publish', labels: {}, approvals: [] };
  const approval = (id: string, since: string) => ({ ...about, id, since: Date.parse(since) });
  const { needs, total } = overviewOf({
    ...QUIET,
    broker: 'unreachable',
    agents: [agent('ann', ['send-mail', 'charge-card'])],
    waiting: new Map([
      ['transcribe', waits(2)],
      ['send-mail', waits(8)],
      ['charge-card', waits(5)],
    ]),
    paused: new Map([['send-mail', { by: 'ann', reason: 'the relay is full', since: 0 }]]),
    failures: [failed('0123456789ab', 1), failed('ba9876543210', 25)],
    successes: new Map([['charge-card', '2026-01-02T03:02:00.000Z']]),
    breakers: [
      {
        name: 'capability:charge-card',
        now: 0,
        state: {
          state: 'open',
          version: 1,
          since: 0,
          trips: 1,
          by: 'ann-123456',
          tryAt: 9,
          rules: { windowMs: 1, volume: 1, percent: 1, openMs: 1, maxOpenMs: 1 },
        },
      },
    ],
    approvals: [approval('r.publish', '2026-01-02T03:03:00.000Z'), approval('alone', '2026-01-02T03:00:00.000Z')],
    votes: [{ id: 'v', question: 'Merge?', people: ['eve'], openedAt: '2026-01-02T03:02:00.000Z', closesAt: AT }],
  });
  expect(needs.map(({ title }) => title)).toEqual([
    'RabbitMQ cannot be reached',
    '25 tasks of charge-card died: GATEWAY_TIMEOUT',
    '1 task of charge-card died: GATEWAY_TIMEOUT',
    'Tasks of charge-card are blocked: the circuit breaker is open, 5 tasks are waiting',
    'No agent offers transcribe, 2 tasks are waiting',
    'send-mail is paused, 8 tasks are waiting',
    'publish is waiting for approval',
    'A vote is waiting for eve',
    'publish of r is waiting for approval',
  ]);
  expect(total).toBe(9);
  expect(needs[1]).toMatchObject({
    detail: 'no answer',
    note: 'Other tasks of charge-card have completed since.',
    command: 'muster dlq replay --fingerprint ba9876543210 --canary 1',
  });
  expect(needs[5]).toMatchObject({
    detail: 'the relay is full',
    note: 'ann paused it.',
    since: new Date(0).toISOString(),
  });
});

it('reports a trigger that needs attention, and how to resume it', () => {
  const stopped = aTrigger('shop', { stoppedAt: Date.parse(AT), lastReason: 'http://shop failed', lastTask: 't3' });
  expect(overviewOf({ ...QUIET, stopped: [stopped] }).needs).toEqual([
    {
      kind: 'trigger_stopped',
      trigger: 'shop',
      task: 't3',
      count: 3,
      since: AT,
      title: 'Trigger shop stopped: its 3 tasks in an hour did not help',
      detail: 'http://shop failed',
      command: 'muster trigger resume shop',
    },
  ]);
});

it('lists at most 20 of a kind, and counts the others', () => {
  const failures = Array.from({ length: 33 }, (_, i) => failed(i.toString(16).padStart(12, '0'), i + 1));
  const { total, needs, more } = overviewOf({ ...QUIET, failures });
  expect([total, needs.length, more]).toEqual([33, 20, { failures: 13 }]);
  expect([needs[0]!.count, needs[19]!.count]).toEqual([33, 14]);
});

it('counts approvals that were not read', () => {
  const approvals = [{ id: 't', capability: 'a', since: 0, labels: {}, approvals: [] }];
  const { total, needs, more } = overviewOf({ ...QUIET, approvals, approvalCount: 1000 });
  expect([total, needs.length, more]).toEqual([1000, 1, { approval: 999 }]);
});

it('reports offline agents and similar names', () => {
  const waiting = new Map([
    ['one', waits(1)],
    ['two', waits(2)],
    ['sent-mail', waits(3)],
  ]);
  const off = { status: 'offline' } as const;
  const agents = [agent('ann', ['one', 'two'], off), agent('bob', ['two'], off), agent('cy', ['send-mail'])];
  const { needs } = overviewOf({ ...QUIET, agents, waiting });
  expect(needs.map(({ title, note }) => [title, note])).toEqual([
    ['No agent offers sent-mail, 3 tasks are waiting', 'Agents offer send-mail, which has a similar name.'],
    ['All 2 agents that offer two are offline, 2 tasks are waiting', undefined],
    ['ann is offline, the only agent that offers one, 1 task is waiting', undefined],
  ]);
});

it('quotes the name of an approval for a shell', () => {
  const keys = [["pay 5 $; it's ok"], ['pay'], ['pay', 'send'], []];
  const approvals = keys.map((of) => ({ id: 't', capability: 'a', since: 0, labels: {}, approvals: of }));
  expect(overviewOf({ ...QUIET, approvals }).needs.map(({ command }) => command)).toEqual([
    "muster task approve t --key 'pay 5 $; it'\\''s ok'",
    'muster task approve t --key pay',
    'muster task approve t --key pay',
    'muster task approve t --key "#approval"',
  ]);
});

it('lists capabilities with problems first, then the rest by name', () => {
  const { capabilities, idle } = overviewOf({
    ...QUIET,
    agents: [agent('ann', ['a', 'b', 'z', 'idle']), agent('bob', ['a'])],
    waiting: new Map([['b', waits(3)]]),
    running: { counts: new Map([['a', 2]]), held: new Map(), quiet: [] },
    paused: new Map([['z', {}]]),
  });
  expect(capabilities).toMatchObject([
    { capability: 'z', waiting: 0, paused: true, agents: 1, slots: 2, busy: 0 },
    { capability: 'a', waiting: 0, paused: false, agents: 2, slots: 4, busy: 2 },
    { capability: 'b', waiting: 3, paused: false, agents: 1, slots: 2, busy: 0 },
  ]);
  expect(idle).toEqual(['idle']);
});

it('reports recent counts, even for a capability that is no longer offered', () => {
  const minutes = QUIET.minutes.map((_, i) =>
    i < 18
      ? new Map()
      : new Map([
          ['*', counts(i, 1)],
          ['a', counts(i, 1, 0, [100])],
        ]),
  );
  const { capabilities, finished_last_minute } = overviewOf({ ...QUIET, minutes });
  const before = Array(18).fill(0);
  expect(finished_last_minute).toBe(18);
  expect(capabilities).toMatchObject([
    { capability: 'a', completed: [...before, 18, 19], dead: [...before, 1, 1], last_minute: 18 },
  ]);
  expect(capabilities[0]!.typical_ms! / 100).toBeCloseTo(1, 0);
});

describe('tasks that wait despite free slots', () => {
  const since = QUIET.nowMs - 30_000;
  const STALLED: Fleet = {
    ...QUIET,
    agents: [agent('ann', ['greet']), agent('bob', ['other'])],
    waiting: new Map([['greet', { ...waits(4), since }]]),
  };
  const stalls = (change: Partial<Fleet>) =>
    overviewOf({ ...STALLED, ...change }).needs.filter(({ kind }) => kind === 'stalled');
  const ann = (more: Partial<AgentRecord>) => ({ agents: [agent('ann', ['greet'], more)] });

  it('are reported with the agents that should take them', () => {
    expect(stalls({})).toMatchObject([
      {
        title: 'ann has free slots for greet, but 4 tasks are waiting',
        count: 4,
        since: new Date(since).toISOString(),
      },
    ]);
  });

  it.each<[string, Partial<Fleet>]>([
    ['they are recent', { waiting: new Map([['greet', { ...waits(4), since: since + 1 }]]) }],
    ['others start', { waiting: new Map([['greet', { ...waits(4), since, startedAt: since + 1 }]]) }],
    ['RabbitMQ is down', { broker: 'unreachable' }],
    ['they are paused', { paused: new Map([['greet', {}]]) }],
    ['their breaker is open', { breakers: [{ name: 'capability:greet', state: { state: 'open', since } } as never] }],
    ['the agent is full', ann({ in_flight: 2 })],
    ['the free slot is reserved for P0', { reserved: new Map([['ann', 1]]) }],
    ['the agent is offline', ann({ status: 'offline' })],
    ['the agent drains', ann({ draining: true })],
    ["the agent's breaker is open", ann({ open_breakers: ['greet'] })],
  ])('are not reported if %s', (_, change) => expect(stalls(change)).toEqual([]));
});

it('reports a lock once a caller has waited for a minute', () => {
  const party = { lock: 'env:my site', mode: 'exclusive', instance: 'ann' } as const;
  const needsAfter = (ms: number) => {
    const holders = [{ ...party, task: 'deploy', token: 1, since: 0 }];
    const locks = [
      { lock: party.lock, holders, waiting: 1, line: [{ ...party, since: QUIET.nowMs - ms }] },
      { lock: 'env:uncontended', holders, waiting: 0, line: [] },
    ];
    return overviewOf({ ...QUIET, locks }).needs;
  };
  expect(needsAfter(59_999)).toEqual([]);
  expect(needsAfter(60_000)).toMatchObject([
    { kind: 'lock_wait', note: 'It is held by ann.', task: 'deploy', command: "muster lock show 'env:my site'" },
  ]);
});

it('names an API key by its label', () => {
  const paused = new Map([['build', { by: 'key:k1' }]]);
  const { needs } = overviewOf({ ...QUIET, paused, keyLabels: new Map([['key:k1', 'Release bot']]) });
  expect(needs).toMatchObject([{ note: 'Release bot paused it.' }]);
});

it("does not restart a breaker's age with each probe", () => {
  const rules = { windowMs: 1000, volume: 1, percent: 50, openMs: 1000, maxOpenMs: 1000 };
  let state = opened(undefined, 0, { by: 'ann', rules, random: 0.5 });
  for (const now of [10_000, 20_000]) {
    const { state: probe } = probing(state, now, 'ann', 1000);
    state = probed(probe, now + 1, 'ann', 'failed', { random: 0.5 })!.state;
    for (const each of [probe, state])
      expect(overviewOf({ ...QUIET, breakers: [{ name: 'openai', now, state: each }] }).needs).toMatchObject([
        { since: new Date(0).toISOString() },
      ]);
  }
});
