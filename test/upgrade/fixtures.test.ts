// Each recording contains the state that its scenarios are named for. Without it, a scenario would pass and test nothing.
// The names of keys, fields and queues are those of the recorded release.
import type { ScenarioRecording } from './recording.js';
import { BEFORE_0_7, readFixture, releasesWith } from './releases.js';
import type { Suite } from './scenarios/index.js';
import { DOWNTIME_MS } from './scenarios/scenario.js';

function recordingOf(suite: Suite) {
  const { at, prefix, redis, messages, scenarios } = readFixture<ScenarioRecording>('aa927030', `scenarios-${suite}`);
  const stored = (key: string): unknown => redis[`${prefix}:${key}`]?.value;
  return {
    at,
    stored,
    notes: (scenario: string) => scenarios[scenario]!.notes,
    hash: (key: string) => stored(key) as Record<string, string> | undefined,
    members: (key: string) => (stored(key) as [string, string][]).map(([member]) => member),
    queuesOf: (id: string) =>
      messages
        .filter(({ queue, body }) => !/\.(feed|ingest)$/.test(queue) && body.includes(`"id":"${id}"`))
        .map(({ queue }) => queue.slice(prefix.length + 1)),
  };
}

it.each(releasesWith('scenarios-redis').filter((release) => BEFORE_0_7.includes(release)))(
  'release %s was recorded with a pack in RabbitMQ',
  (release) => {
    const { messages } = readFixture<ScenarioRecording>(release, 'scenarios-redis');
    expect(messages.map(({ properties }) => properties.type)).toContain('task_pack');
  },
);

describe('release 0.7.0 was recorded with', () => {
  const { at, stored, notes, hash, members, queuesOf } = recordingOf('delivery');
  const LADDER = expect.stringMatching(/^delay\.\d+$/);

  it.each([
    ['a retry whose message has returned from the delay ladder', 'task.work.p2', 'work', true],
    ['an overdue retry in the delay ladder', LADDER, 'work', true],
    ['an overdue retry of an addressed task in the delay ladder', LADDER, '@main', true],
    ['a retry in the delay ladder that is due after the upgrade', LADDER, 'work', false],
    ['a retry in the delay ladder that an operator starts early', LADDER, 'work', false],
    ['a retry in the delay ladder that is cancelled after the upgrade', LADDER, 'work', false],
  ])('%s', (scenario, queue, list, isOverdue) => {
    const id = notes(scenario).id!;
    const { s: state, du: dueAt } = hash(`task:{${id}}`)!;
    expect([state, Number(dueAt) < at + DOWNTIME_MS, queuesOf(id)]).toEqual(['retrying', isOverdue, [queue]]);
    for (const key of ['timers', `waiters:#pick:${list}`]) expect(members(key)).toContain(id);
  });

  it('a reservation, and its message in the inbox', () => {
    const id = notes('a least-connections task with a reservation at a killed agent').id!;
    expect(hash(`task:{${id}}`)).toMatchObject({ s: 'ready', rv: 'main' });
    expect([stored('reserved:main'), queuesOf(id)]).toEqual([[id], ['inbox.main']]);
  });

  it('least-connections tasks in the list of their route', () => {
    const { P1, P3 } = notes('least-connections tasks of two priorities that wait for an agent');
    expect(members('waiters:#pick:balanced?;;;;')).toEqual([P1, P3]);
  });

  it.each([
    ['the spare message of a completed task', 'finisher', 'completed'],
    ['the spare message of a suspended task', 'waiter', 'suspended'],
    ['the spare message of a published task that was purged', 'purger', undefined],
  ])('%s', (scenario, agent, state) => {
    const id = notes(scenario).id!;
    expect([hash(`task:{${id}}`)?.s, queuesOf(id)]).toEqual([state, [`inbox.${agent}`]]);
    expect(members('waiters:#spare')).toContain(`${id} 1`);
  });

  it.each([
    [
      'a run whose fan-in waits for a killed, a retrying and a queued task',
      { completed: 'completed', killed: 'running', retried: 'retrying', queued: 'ready', report: 'blocked' },
    ],
    [
      'a run with a dead task, whose dependents have each failure rule',
      { broken: 'dead', gated: 'blocked', failed: 'dead', skipped: 'cancelled', report: 'blocked' },
    ],
    ['a run that is cancelled after the upgrade', { first: 'completed', gated: 'blocked', last: 'blocked' }],
  ])('%s', (scenario, states) => {
    const stateOf = (key: string) => [key, hash(`task:{${notes(scenario).run}}:${key}`)?.s];
    expect(Object.fromEntries(Object.keys(states).map(stateOf))).toEqual(states);
  });

  describe.each(['redis', 'defaults-0.3'] as const)('in the suite %s', (suite) => {
    const { notes, hash } = recordingOf(suite);

    it.each([
      ['a handler with recorded calls that waits for approval', 'suspended'],
      ['a handler with recorded calls and a single attempt that waits for a subtask', 'suspended'],
      ['a handler with recorded calls that waits for its retry', 'retrying'],
      ['a handler with recorded calls that was killed', 'running'],
      ...(suite === 'redis' ? [] : [['a Python handler with recorded calls that waits for approval', 'suspended']]),
    ])('%s', (scenario, state) => {
      const { id, children } = notes(scenario!);
      expect(hash(`task:{${id}}`)?.s).toBe(state);
      const records = JSON.stringify(hash(`once:{${id}}`));
      for (const recorded of ['asked done', 'debit done', 'card']) expect(records).toContain(recorded);
      expect(JSON.parse(children!).length).toBeGreaterThanOrEqual(3);
    });
  });
});
