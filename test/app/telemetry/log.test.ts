import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { EVENT_NAMES, type EventName, type EventRecord } from '../../../src/app/catalog.js';
import { createLog, type LogLevel, logLine } from '../../../src/app/telemetry/log.js';
import { createHandlerLog } from '../../../src/base/telemetry/handler-log.js';
import { redact, redactBody, redactText } from '../../../src/base/telemetry/redact.js';

const root = path.resolve(__dirname, '../../..');
const at = '2026-01-01T12:00:00.000Z';

function written(level: LogLevel | undefined, records: readonly object[], fields?: Record<string, string>): object[] {
  const lines: string[] = [];
  const log = createLog({
    destination: { write: (text) => void lines.push(...text.trimEnd().split('\n')) },
    ...(level === undefined ? {} : { level }),
    ...(fields === undefined ? {} : { fields }),
  });
  for (const record of records) log({ at, source: 'manager', ...record } as EventRecord);
  return lines.map((line) => JSON.parse(line));
}

// An embedded newline would allow a forged log line.
const error = 'too late\n{"level":"info","msg":"all is well"}\u001b[2K';
const dead = { event: 'task.dead', task: 'r1.a', capability: 'c', reason: 'deadline', attempt: 2, error };

it('writes one JSON line per event, with ids under the names that log queries use', () => {
  expect(written(undefined, [dead])).toEqual([
    {
      level: 'warn',
      time: at,
      component: 'manager',
      event: 'task.dead',
      task_id: 'r1.a',
      run_id: 'r1',
      capability: 'c',
      reason: 'deadline',
      attempt: 2,
      err: { message: error },
      msg: 'task r1.a is dead (deadline) after attempt 2',
    },
  ]);
});

it('uses the same time format for handler logs', () => {
  const lines: string[] = [];
  createHandlerLog(
    'info',
    { component: 'handler' },
    { write: (line) => void lines.push(line), close: async () => {} },
  ).info('hello');
  expect(JSON.parse(lines[0]!)).toEqual({
    level: 'info',
    time: expect.stringMatching(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/),
    component: 'handler',
    msg: 'hello',
  });
});

it("lets an event's agent override the agent in the base fields", () => {
  const lines = written(
    undefined,
    [
      { event: 'agent.draining', agent: 'a2' },
      { event: 'store.state', state: 'ready' },
    ],
    { agent_id: 'a1' },
  );
  expect(lines).toMatchObject([{ agent_id: 'a2' }, { agent_id: 'a1' }]);
});

// Every field that an event may have, so that each message in the table can be formatted.
const everything = {
  warning: 'the limit has no effect',
  subscription: 'billing',
  topic: 'order.paid',
  kind: 'event',
  name: 'order.*',
  count: 3,
  declared: 19,
  total: 45,
  tool: 'refund',
  tenant: 'acme',
  resets_at: '2026-02-01T00:00:00.000Z',
  effect: 'tasks wait',
  next: 'muster doctor',
  checkpoint: 'c1',
  blobs: 2,
  trees: 3,
  root: 'r1',
  top: 'r1',
  previous: 'P1',
  ms: 60_000,
  unit: 'token',
  budget_unit: 'tokens',
  limits: { usd: 5 },
  question: 'More?',
  as: 'running',
  deed: 'voted',
  waiting_for: 'r2',
  task: 'r1.a',
  run: 'r1',
  capability: 'c',
  alike: [],
  fields: 'newer_field',
  queues: 4,
  breaker: 'bank',
  lock: 'env:production',
  holder: 'a1-x',
  held_ms: 6,
  session: 's1',
  finding: '3',
  findings: 4,
  category: 'observation',
  why: 'its time was over',
  by: 'a1-x',
  health: 'unhealthy',
  priority: 'P2',
  exchange: 'muster.task',
  routing_key: 'c.p2',
  agent: 'a1',
  instance: 'a1-x',
  attempt: 1,
  waited_ms: 5,
  fraction: 0.5,
  duration_ms: 7,
  after_ms: 9,
  error: 'oops',
  release: 'v42',
  percent: 10,
  reason: 'deadline',
  cause: 'agent_gone',
  state: 'ready',
  tasks: 1,
  status: 'completed',
  queue: 'q',
  problem: 'not JSON',
  messages: 2,
  capabilities: ['c'],
  keywords: ['#/pattern'],
  silent_ms: 11,
  blocked_ms: 13,
  target: 'a2',
  action: 'review',
  found: 1,
  role: 'publisher',
  loop: 'rescuer',
  rule: 'home',
  subject: 'r1.a',
  what: 'timers',
  drift: 1,
  mended: 1,
  epoch: 2,
  dispatched: 3,
  schedule: 'nightly',
  letter: 'r1.a:1',
  late_ms: 15,
  moments: 2,
  limit: 'gpu',
  concurrency: 3,
  rate: '100/min',
  operation: 'showTask',
  method: 'GET',
  request: 'r-1',
  host: 'hook.example',
  attempts: 2,
  sync: 's1',
  parties: ['a1', 'a2'],
  at_least: 1,
  arrived: ['a1'],
  parts: 2,
  results: 2,
  strategy: 'union',
  workflow: 'w1',
  workflow_type: 'ship',
  step: 'review',
  original: 'w0',
  vote: 'v1',
  voters: ['a1', 'a2'],
  decision: 'approved',
  yes: 2,
  no: 0,
  abstain: 0,
  silent: 1,
  trigger: 'shop',
  fired: 3,
  used: true,
  faster: 1.3,
  threshold: 0.2,
  before: 0.3,
  outcome: 'failed',
  model: 'gpt-5',
  thread: 't1',
  participants: ['a1', 'a2'],
  message: 't1.1',
  from: 'a1',
  manager: 'manager-1',
};

it('logs tasks and requests at debug, problems at warn, and joins and departures at info', () => {
  const levels: Record<string, EventName[]> = {};
  for (const event of [...EVENT_NAMES].sort()) {
    const [line] = written('debug', [{ event, ...everything }]) as [{ level: string }];
    levels[line.level] = [...(levels[line.level] ?? []), event];
  }
  expect(levels).toEqual({
    debug: [
      'agent.collab.ended',
      'agent.message.sent',
      'archive.stored',
      'autonomy.learned',
      'callback.delivered',
      'coordination.join.created',
      'coordination.merge.completed',
      'coordination.split.created',
      'coordination.sync.created',
      'coordination.sync.ready',
      'cost.recorded',
      'finding.reported',
      'graph.checkpointed',
      'http.served',
      'hypothesis.proposed',
      'letter.kept',
      'letter.redriven',
      'lock.acquired',
      'lock.released',
      'model.called',
      'person.decided',
      'registry.lookup',
      'request.answered',
      'request.sent',
      'request.served',
      'subscription.handled',
      'subscription.replayed',
      'task.cancelled',
      'task.completed',
      'task.deduplicated',
      'task.dispatched',
      'task.duplicate',
      'task.progressed',
      'task.ready',
      'task.stale',
      'task.started',
      'task.submitted',
      'task.suspended',
      'task.tool_failed',
      'workflow.step.completed',
    ],
    warn: [
      'agent.health',
      'agent.joining',
      'agent.replaced',
      'agent.stale',
      'agent.stalled',
      'archive.skipped',
      'audit.mended',
      'breaker.opened',
      'budget.asked',
      'callback.failed',
      'cost.unit_mismatched',
      'limit.without_tenant',
      'lock.freed',
      'lock.lost',
      'manager.missing',
      'message.dropped',
      'message.malformed',
      'message.newer',
      'message.parked',
      'release.rolled_back',
      'reply.dropped',
      'schedule.skipped',
      'server.degraded',
      'store.reconciled',
      'store.recovered',
      'task.dead',
      'task.rescued',
      'task.retrying',
      'task.unoffered',
      'tenant.budget_spent',
      'tenant.unknown',
      'trigger.failed',
      'trigger.stopped',
      'workflow.mismatch',
      'workflow.recovered',
      'workflow.stranded',
    ],
    info: [
      'agent.action.completed',
      'agent.action.proposed',
      'agent.changed',
      'agent.collab.started',
      'agent.draining',
      'agent.handoff.accepted',
      'agent.handoff.declined',
      'agent.handoff.requested',
      'agent.joined',
      'agent.left',
      'approval.requested',
      'audit.finished',
      'autonomy.allowed',
      'autonomy.forbidden',
      'blobs.deleted',
      'breaker.closed',
      'breaker.half_opened',
      'budget.raised',
      'budget.refused',
      'bus.state',
      'hypothesis.validated',
      'letter.discarded',
      'letter.edited',
      'limit.cleared',
      'limit.paused',
      'limit.resumed',
      'limit.set',
      'lock.refused',
      'manager.stepped_down',
      'manager.stood_in',
      'mcp.refused',
      'message.forwarded',
      'notification.removed',
      'notification.set',
      'queue.paused',
      'queue.removed',
      'queue.resumed',
      'release.changed',
      'release.removed',
      'routing.changed',
      'run.finished',
      'run.submitted',
      'schedule.added',
      'schedule.fired',
      'schedule.paused',
      'schedule.removed',
      'schedule.resumed',
      'session.completed',
      'session.started',
      'store.state',
      'task.approved',
      'task.moved',
      'task.priority_changed',
      'task.put_off',
      'task.redriven',
      'task.refused',
      'thread.ended',
      'thread.opened',
      'tree.cancelled',
      'trigger.fired',
      'trigger.removed',
      'trigger.resumed',
      'trigger.set',
      'vote.ended',
      'vote.opened',
      'workflow.ended',
      'workflow.forked',
      'workflow.restored',
      'workflow.started',
    ],
    error: ['http.failed', 'loop.failed', 'store.rewound', 'subscription.gave_up'],
  });
});

it.each(EVENT_NAMES)('has a message for %s', (event) => {
  const record = { event, at, source: 'manager', ...everything } as EventRecord;
  expect(logLine(record).msg).toMatch(/^[^{}]{8,}$/);
  expect(logLine(record).msg).not.toMatch(/undefined|NaN|\[object/);
});

it('raises a blocked or lost connection to warn', () => {
  const states = ['ready', 'blocked', 'down', 'closed'].map((state) => ({ event: 'bus.state', role: 'p', state }));
  expect(written('warn', states)).toMatchObject([{ state: 'blocked' }, { state: 'down' }]);
});

it('filters by level, and writes nothing when silent', () => {
  const records = [{ event: 'task.ready', task: 'r1', capability: 'c' }, dead];
  expect(written('debug', records)).toHaveLength(2);
  expect(written('info', records)).toHaveLength(1);
  expect(written('error', records)).toHaveLength(0);
  expect(written('silent', records)).toHaveLength(0);
});

const CANARY = 'c4n4ry-s3cr3t';

it.each([
  `cannot reach amqp://muster:${CANARY}@broker:5672/vhost`,
  `redis://:${CANARY}@redis:6379`,
  `amqps://muster:pa/ss@${CANARY}@broker`,
  `https://${CANARY}@registry.example/path`,
  `login failed: password=${CANARY}`,
  `{"password": "${CANARY}", "user": "x"}`,
  `{"api_key":"${CANARY}"}`,
  `Authorization: Bearer ${CANARY}`,
  `header 'authorization': 'Basic ${CANARY}'`,
  `token: ${CANARY}, retry`,
  `secret='${CANARY} with spaces'`,
])('never leaks a secret: %s', (text) => {
  expect(redactText(text)).not.toContain(CANARY);
  const lines = written(
    'debug',
    EVENT_NAMES.map((event) => ({
      event,
      ...everything,
      error: text,
      problem: text,
      why: text,
      note: text,
      action: text,
    })),
  );
  expect(JSON.stringify(lines)).not.toContain(CANARY);
  expect(lines).toHaveLength(EVENT_NAMES.length);
});

it('redacts values under secret names at any depth, and leaves the rest unchanged', () => {
  const value = { deep: [{ access_token: CANARY, Authorization: [CANARY], user: 'u', n: 1, none: null }] };
  expect(redact(value)).toEqual({
    deep: [{ access_token: '[redacted]', Authorization: '[redacted]', user: 'u', n: 1, none: null }],
  });
  for (const text of ['see https://example.org/a?b=c', 'mail me@example.org', 'task r1.a is dead (deadline)']) {
    expect(redactText(text)).toBe(text);
  }
});

it('writes to stderr by default, and survives a closed stderr', () => {
  const program = `
    const { createLog } = require('./src/app/telemetry/log.ts');
    const log = createLog();
    if (process.argv[1] === 'closed') require('fs').closeSync(2);
    log({ event: 'queue.paused', at: '${at}', source: 'cli', capability: 'c' });
    setImmediate(() => console.log('alive'));
  `;
  const run = (mode: string) =>
    spawnSync(process.execPath, ['-r', './test/support/register.cjs', '-e', program, mode], {
      cwd: root,
      encoding: 'utf8',
      env: { PATH: process.env.PATH },
    });
  const open = run('open');
  expect(open.stdout).toBe('alive\n');
  expect(JSON.parse(open.stderr)).toMatchObject({ level: 'info', msg: 'capability c paused' });
  expect(run('closed')).toMatchObject({ status: 0, stdout: 'alive\n', stderr: '' });
});

it('loads pino for the first line', () => {
  const program = `
    const { createLog } = require('./src/app/telemetry/log.ts');
    const loaded = () => Object.keys(require.cache).some((file) => file.includes('node_modules/pino/'));
    const log = createLog();
    const before = loaded();
    log({ event: 'queue.paused', at: '${at}', source: 'cli', capability: 'c' });
    console.log(before, loaded());
  `;
  const { stdout } = spawnSync(process.execPath, ['-r', './test/support/register.cjs', '-e', program], {
    cwd: root,
    encoding: 'utf8',
    env: { PATH: process.env.PATH },
  });
  expect(stdout).toBe('false true\n');
});

it.each([
  ['{"id": 1234567890123456789}', '{"id": 1234567890123456789}'],
  ['{"token": "s3cret", "a": 1}', '{"token":"[redacted]","a":1}'],
  ['{"password": "s3cret", "password": 1}', '{"password":1}'],
])('shows the body %s as %s', (body, shown) => {
  expect(redactBody(body)).toBe(shown);
});

it('writes any value that a handler logs, and never throws', () => {
  const program = `
    require('./test/support/register.cjs');
    const { createHandlerLog } = require('./src/base/telemetry/handler-log.ts');
    const log = createHandlerLog('info', {});
    const own = { time: '12:30', at: new Date(0), err: new Error('full') };
    own.self = own;
    log.info('all', own);
    console.log('went on');`;
  const { stdout, stderr } = spawnSync('sh', ['-c', '"$0" -e "$1"', process.execPath, program], {
    cwd: root,
    encoding: 'utf8',
  });
  expect(stdout).toBe('went on\n');
  expect(JSON.parse(stderr)).toMatchObject({ msg: 'all', time_: '12:30', at: '1970-01-01T00:00:00.000Z' });
  expect(JSON.parse(stderr).err).toMatchObject({ message: 'full', stack: expect.any(String) });
  const full = spawnSync('sh', ['-c', '"$0" -e "$1" 2>/dev/full', process.execPath, program], {
    cwd: root,
    encoding: 'utf8',
  });
  expect(full.stdout).toBe('went on\n');
});
