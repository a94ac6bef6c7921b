// Tests of the chaos history checker: a valid history passes, and each injected violation is reported under its rule.
import { judge } from './checker.js';
import type { HistoryLine } from './history.js';
import { FAULT_KINDS, type FaultKind, planOf } from './plan.js';

const planned = (id: string, ...after: string[]) => ({ id, after, maxAttempts: 2 });
const client = (step: 'invoke' | 'ok' | 'fail' | 'info', at: number, ...tasks: ReturnType<typeof planned>[]) =>
  ({ what: 'client', step, at, operation: 1, tasks }) as HistoryLine;
const handler = (step: 'begin' | 'end', at: number, task: string, token = 10, attempt = 1) =>
  ({ what: 'handler', step, at, task, attempt, token, pid: 1 }) as HistoryLine;
const event = (name: string, task: string, at = 90) =>
  ({
    what: 'event',
    record: { event: name, at: new Date(at).toISOString(), source: 's', task },
  }) as unknown as HistoryLine;
const stored = (id: string, status: string, more: object = {}) =>
  ({
    what: 'stored',
    task: { id, status, attempt: 1, failed_attempts: 0, lost_attempts: 0, max_attempts: 2, ...more },
  }) as HistoryLine;

const redrive = (letter: string, task: string): HistoryLine => ({
  what: 'redrive',
  at: 40,
  letters: [{ letter, task }],
});
const redriven = (letter: string) =>
  ({ what: 'event', record: { event: 'letter.redriven', at: new Date(90).toISOString(), letter } }) as HistoryLine;

const LOCK = 'register:0';
/** In the order of register accesses. */
const uses = (...all: readonly (readonly [string, number, 'begin' | 'end', object?])[]): HistoryLine[] =>
  all.map(([task, token, step, more], i) => ({
    what: 'register',
    at: 1000 + i,
    number: i + 1,
    isAccepted: true,
    lock: LOCK,
    mode: 'exclusive',
    token,
    task,
    step,
    pid: 1,
    knows: false,
    ...more,
  }));
const fault = (kind: FaultKind, at: number, until: number): HistoryLine => ({
  what: 'fault',
  kind,
  at,
  until,
  pid: 1,
  instance: 'ann-1',
});
const lockEvent = (event: string, at: number, holder: string, token: number) =>
  ({
    what: 'event',
    record: { event, at: new Date(at).toISOString(), source: 's', lock: LOCK, holder, token },
  }) as unknown as HistoryLine;
const asks = { what: 'lock', step: 'asks', at: 1, lock: LOCK, task: 'a', pid: 1, number: 1 } as const;

/** Two completed tasks; b depends on a. */
const good: readonly HistoryLine[] = [
  client('invoke', 1, planned('a'), planned('b', 'a')),
  client('ok', 5, planned('a'), planned('b', 'a')),
  handler('begin', 10, 'a'),
  handler('end', 20, 'a'),
  event('task.completed', 'a', 21),
  handler('begin', 25, 'b'),
  handler('end', 30, 'b'),
  event('task.completed', 'b', 31),
  stored('a', 'completed'),
  stored('b', 'completed'),
];
const without = (fits: (line: HistoryLine) => boolean): HistoryLine[] => good.filter((line) => !fits(line));
const isStored = (id: string) => (line: HistoryLine) => line.what === 'stored' && line.task.id === id;
const rulesOf = (lines: Iterable<HistoryLine>) => [...new Set(judge(lines).violations.map(({ rule }) => rule))];

it('accepts a valid history in any line order', () => {
  expect(judge(good)).toMatchObject({
    violations: [],
    attempted: 2,
    accepted: 2,
    completed: 2,
    lost: 0,
    executions: 2,
  });
  expect(judge([...good].reverse()).violations).toEqual([]);
});

const PLANTED: readonly [string, string, readonly HistoryLine[]][] = [
  ['an accepted task that the store does not know', 'I1', without(isStored('b'))],
  ['a task that never ended', 'I1', [...without(isStored('b')), stored('b', 'running')]],
  ['a task nobody submitted', 'I2', [...good, stored('z', 'completed')]],
  ['a task that ended twice', 'I3', [...good, event('task.dead', 'a')]],
  ['a task announced as something else than it is', 'I3', [...without(isStored('b')), stored('b', 'dead')]],
  ['an attempt that was run twice', 'I4', [...good, handler('begin', 12, 'a')]],
  ['a task that began before what it waits for', 'I5', [...good, handler('begin', 15, 'b', 9, 0)]],
  ['a newer attempt with an older token', 'I6', [...good, handler('begin', 40, 'a', 9, 2)]],
  ['a completed task that never ran', 'I7', without((line) => line.what === 'handler' && line.task === 'b')],
  ['more failures than allowed', 'I9', [...without(isStored('a')), stored('a', 'completed', { failed_attempts: 3 })]],
  ['a task that ended more often than it was redriven', 'I3', [...good, redrive('b:1', 'b'), event('task.dead', 'a')]],
  ['a letter that was redriven twice', 'I16', [...good, redrive('a:1', 'a'), redriven('a:1'), redriven('a:1')]],
  ['something refused that is stored', 'I13', [...good, client('fail', 2, planned('c')), stored('c', 'dead')]],
  [
    'two that have a lock at once',
    'I10',
    [...good, ...uses(['a', 10, 'begin'], ['b', 20, 'begin'], ['a', 10, 'end'], ['b', 20, 'end'])],
  ],
  [
    'one that reads while another one writes',
    'I10',
    [...good, ...uses(['a', 10, 'begin'], ['b', 20, 'begin', { mode: 'shared' }], ['a', 10, 'end'])],
  ],
  [
    'a late write of a holder that was not paused and heard nothing',
    'I10',
    [...good, ...uses(['a', 10, 'begin'], ['b', 20, 'begin'], ['a', 10, 'end', { isAccepted: false }])],
  ],
  [
    'a lock that a killed process kept too long',
    'I11',
    [
      ...good,
      lockEvent('lock.acquired', 1000, 'ann-1', 10),
      fault('agent-kill', 2000, 2500),
      lockEvent('lock.acquired', 7001, 'bob-1', 20),
    ],
  ],
  ['somebody who waits for a lock and is forgotten', 'I12', [...good, asks]],
  ['something left over', 'I14', [...good, { what: 'residue', where: 'ready:p1', count: 1 }]],
];

it.each(PLANTED)('detects %s (%s)', (_, rule, lines) => {
  expect(rulesOf(lines)).toContain(rule);
});

it('allows a task to end once more for each replayed dead letter', () => {
  const again = [...good, event('task.dead', 'a', 15), redrive('a:1', 'a'), redriven('a:1')];
  expect(judge(again)).toMatchObject({ violations: [], redriven: 1 });
});

it('allows legal lock usage, and what a paused holder cannot know', () => {
  const shared = { mode: 'shared' };
  const readers = uses(
    ['a', 1, 'begin', shared],
    ['b', 2, 'begin', shared],
    ['a', 1, 'end', shared],
    ['b', 2, 'end', shared],
  );
  expect(judge([...good, ...readers])).toMatchObject({ violations: [], locks: { held: 2, refused: 0 } });
  const late = uses(['a', 10, 'begin'], ['b', 20, 'begin'], ['a', 10, 'end', { isAccepted: false }], ['b', 20, 'end']);
  expect(judge([...good, ...late, fault('agent-pause', 900, 1001)])).toMatchObject({
    violations: [],
    locks: { held: 2, refused: 1 },
  });
  expect(judge([...good, asks, { ...asks, step: 'over' }]).violations).toEqual([]);
  const killed = [lockEvent('lock.acquired', 1000, 'ann-1', 10), fault('agent-kill', 2000, 2500)];
  expect(judge([...good, ...killed, lockEvent('lock.freed', 3200, 'ann-1', 10)])).toMatchObject({
    violations: [],
    locks: { freedMs: [1200] },
  });
});

it('counts an accepted task that is lost', () => {
  expect(judge(without(isStored('b'))).lost).toBe(1);
});

it('allows only the anomalies that a Redis rewind explains', () => {
  const rewind: HistoryLine = { what: 'rewind', from: 2, at: 95 };
  const again = [...good, event('task.completed', 'a', 99), rewind];
  expect(judge(again)).toMatchObject({ violations: [], again: 1 });
  expect(judge([...without(isStored('b')), rewind])).toMatchObject({ lost: 1, forgotten: 1 });
  const later: HistoryLine[] = [
    client('invoke', 20_000, planned('late')),
    client('ok', 20_001, planned('late')),
    event('task.completed', 'late', 20_010),
    event('task.completed', 'late', 20_020),
    handler('begin', 20_005, 'late'),
    stored('late', 'completed'),
  ];
  expect(rulesOf([...good, rewind, ...later])).toEqual(['I3']);
});

it('does not treat an unknown outcome as a rejection', () => {
  expect(rulesOf([...good, client('info', 2, planned('c')), stored('c', 'dead')])).toEqual([]);
});

it('checks 200,000 lines within two seconds of CPU time', () => {
  function* many(): Generator<HistoryLine> {
    for (let i = 0; i < 20_000; i++) {
      const tasks = [planned(`t${i}`)];
      for (const step of ['invoke', 'ok'] as const) yield { what: 'client', step, at: i, operation: i, tasks };
      for (let n = 0; n < 3; n++) {
        yield handler('begin', i + n, `t${i}`, n + 1, n + 1);
        yield handler('end', i + n, `t${i}`, n + 1, n + 1);
      }
      yield event('task.completed', `t${i}`, i);
      yield stored(`t${i}`, 'completed');
    }
  }
  const began = process.cpuUsage();
  expect(judge(many())).toMatchObject({ violations: [], completed: 20_000, executions: 60_000 });
  expect(process.cpuUsage(began).user / 1000).toBeLessThan(2000);
});

describe('a plan', () => {
  it('is identical for the same seed, and differs between seeds', () => {
    expect(planOf(7, 60_000)).toEqual(planOf(7, 60_000));
    expect(planOf(8, 60_000)).not.toEqual(planOf(7, 60_000));
  });

  it('covers every kind of fault within a few seeds', () => {
    const seen = new Set(
      Array.from({ length: 12 }, (_, seed) => planOf(seed, 60_000).faults).flatMap((f) => f.map((one) => one.kind)),
    );
    expect([...seen].sort()).toEqual([...FAULT_KINDS].sort());
  });
});
