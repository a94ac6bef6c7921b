// The docs match the source, in both directions. `npm run generate` writes the tables between markers.
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { z } from 'zod';
import { EVENT_NAMES, errorTable, KEYS, keysFor } from '../../src/app/catalog.js';
import { SHARED_NAMES, settings } from '../../src/base/process/config.js';
import { hashes } from '../../src/base/redis/fields.js';
import { TASK_REASONS } from '../../src/core/tasks/contract.js';
import { DEFAULT_WEIGHTS, P0_RUN } from '../../src/core/tasks/rules/class-order.js';
import { generated, table } from '../support/generated.js';
import { starvationBound } from '../support/starvation-bound.js';

const root = path.resolve(__dirname, '../..');
const read = (file: string): string => readFileSync(path.join(root, file), 'utf8');
/** The contents of all files in src/ and samples/src/ with the given suffix. */
const sources = (ending: string): string =>
  ['src', 'samples/src']
    .flatMap((folder) =>
      (readdirSync(path.join(root, folder), { recursive: true }) as string[]).map((file) => `${folder}/${file}`),
    )
    .filter((file) => file.endsWith(ending))
    .map(read)
    .join('');
const escaped = (text: string): string => text.replaceAll('|', '\\|');

// ---------------------------------------------------------------- settings, errors, keys, events

const COMMON_SETTINGS = [
  'AMQP_URL',
  'REDIS_URL',
  'MUSTER_POSTGRES_URL',
  'MUSTER_BLOBS',
  'MUSTER_PREFIX',
  'MUSTER_RELEASE',
  'MUSTER_RETENTION_MS',
  'MUSTER_DRAIN_MS',
  'MUSTER_METRICS_PORT',
  'MUSTER_LOG_LEVEL',
];
const COMMON_ERRORS = [
  'INVALID_INPUT',
  'TASK_DEAD',
  'TASK_CANCELLED',
  'WAIT_TIMEOUT',
  'TASK_NOT_FOUND',
  'STEP_FAILED',
  'IDEMPOTENCY_CONFLICT',
  'BUDGET_SPENT',
  'BROKER_UNAVAILABLE',
  'STORE_UNAVAILABLE',
];

/** Two tables of `rows`, which are keyed by name. The first has those that most users need. */
function commonFirst(subject: string, common: readonly string[], head: string[], rows: Map<string, string[]>): string {
  expect(common.filter((name) => !rows.has(name))).toEqual([]);
  const others = [...rows.keys()].filter((name) => !common.includes(name));
  const section = (title: string, names: readonly string[]): string =>
    `### ${title} ${subject}\n\n${table(
      head,
      names.map((name) => rows.get(name)!),
    )}`;
  return `${section('Common', common)}\n${section('Other', others)}`;
}

it('docs/reference/settings.md lists every setting that has an effect, with its default', () => {
  const { properties } = z.toJSONSchema(settings, { io: 'output' }) as {
    properties: Record<string, Record<string, unknown>>;
  };
  const kind = (setting: Record<string, unknown>): string => {
    if (Array.isArray(setting.enum)) return setting.enum.map((value) => `\`${value}\``).join(' ');
    if (setting.type === 'integer' || setting.type === 'number') return `${setting.minimum} to ${setting.maximum}`;
    return typeof setting.pattern === 'string' ? `\`${escaped(setting.pattern)}\`` : 'string';
  };
  const rows = new Map<string, string[]>();
  for (const [name, setting] of Object.entries(properties)) {
    if (setting.description === 'Has no effect.') continue;
    const preset = setting.default === undefined || setting.default === '' ? '' : `\`${setting.default}\``;
    rows.set(name, [`\`${name}\``, kind(setting), preset, String(setting.description)]);
  }
  const head = ['Variable', 'Values', 'Default', 'Description'];
  generated('docs/reference/settings.md', 'settings', commonFirst('settings', COMMON_SETTINGS, head, rows));
});

it('docs mention no unknown setting', () => {
  // The Python package reads three of these, and src/interfaces/local/install.ts the last.
  const others = ['MUSTER_API_URL', 'MUSTER_API_KEY', 'MUSTER_PROGRAM', 'MUSTER_INSTALL'];
  const known = new Set([...Object.keys(settings.shape), ...SHARED_NAMES.map((name) => `MUSTER_${name}`), ...others]);
  // The changelog names the settings that were removed.
  const wrong = pages()
    .filter((page) => page !== 'CHANGELOG.md')
    .flatMap((page) =>
      [...read(page).matchAll(/\bMUSTER_[A-Z_]+\b/g)]
        .map((match) => match[0])
        // The password of an installation's pool or publisher is not a setting of the code.
        .filter((name) => !known.has(name) && !/^MUSTER_(TEST_|BENCH_|SECRET_|(POOL_\w+|APP)_PASSWORD$)/.test(name))
        .map((name) => `${page}: ${name}`),
    );
  expect(wrong).toEqual([]);
});

it('docs/errors.md lists every error with its traits and messages', () => {
  const source = sources('errors.ts');
  // The usual message comes first, if there are several.
  const words = (code: string): string => {
    const definition = source.slice(source.search(new RegExp(`defineError\\(\\s*'${code}'`)));
    const [, plain, parameter, template = plain ?? `\${${parameter}}`] =
      /=>(?:\s*'([^']*)',| (\w+)\);|[^`]*`([^`]*)`)/.exec(definition)!;
    return escaped(template.replace(/\$\{([^}]*)\}/g, (_, inner: string) => `{${inner.replace(/\.join\(.*/, '')}}`));
  };
  const rows = new Map<string, string[]>();
  for (const [code, { status, retryable }] of errorTable) {
    // The `type` of an HTTP problem response links to the anchor.
    const anchored = `<a id="${code.toLowerCase()}"></a>\`${code}\``;
    rows.set(code, [anchored, String(status), retryable ? 'yes' : 'no', words(code)]);
  }
  const head = ['Code', 'HTTP', 'Retryable', 'Message'];
  generated('docs/errors.md', 'errors', commonFirst('errors', COMMON_ERRORS, head, rows));
});

it('docs/errors.md explains every reason', () => {
  const explained = [...read('docs/errors.md').matchAll(/^\| `([a-z_]+)` \| \S/gm)].map(([, reason]) => reason);
  expect(explained.sort()).toEqual([...TASK_REASONS].sort());
});

it('docs mention no unknown error code', () => {
  const known = new Set([...errorTable.keys(), ...Object.keys(settings.shape), 'AGENT_BUSY', 'REQUEST_EXPIRED']);
  const unknown = [...read('docs/errors.md').matchAll(/`([A-Z]+(?:_[A-Z]+)+)`/g)]
    .map((match) => match[1]!)
    .filter((code) => !known.has(code) && code !== 'NO_COLOR');
  expect(unknown).toEqual([]);
});

/** An id in the format that Muster generates. */
const MADE_ID = '1ma3wz910000zv8vzbvq';

it('docs/reference/redis-keys.md lists every kind of key', () => {
  const keys = keysFor('muster') as unknown as Record<string, unknown>;
  const sample: Record<string, unknown> = {
    ready: 0,
    held: 'reviewer-k3j9x2',
    instanceChannel: 'reviewer-k3j9x2',
    assignedChannel: 'reviewer-k3j9x2',
    formatChannel: ['3', 'reviewer-k3j9x2'],
    versionChannel: ['0.8.0', 'reviewer-k3j9x2'],
    configurationBases: 'schedule',
    configurationChange: 'x7k2p9',
    reserved: 'reviewer',
    unfinishedReplay: '3f2a9c',
    beat: 'reviewer',
    breakerWindow: 'capability:deploy',
    breakerOutage: 'capability:deploy',
    breakerReporters: 'capability:deploy',
    schedule: 'nightly',
    relayQuestions: 'x7k2p9m4d8c1v5t3',
    relayAnswer: 'x7k2p9m4d8c1v5t3',
    subscriptionLeader: 'billing',
    pulse: 'manager-x7k2p9',
    limit: 'model:large',
    using: 'model:large',
    turns: [2, 'model:large'],
    waiting: [2, 'model:large', 'acme'],
    lock: 'env:production',
    lockLine: 'env:production',
    lockTicket: 'x7k2p9m4d8c1v5t3',
    lockInner: 'x7k2p9m4d8c1v5t3',
    locksOf: 'reviewer-k3j9x2',
    lockChannel: 'reviewer-k3j9x2',
    vote: MADE_ID,
    ballots: MADE_ID,
    votesDue: 'reviewer',
    votesDueChannel: 'reviewer',
    thread: MADE_ID,
    threadLog: MADE_ID,
    conversation: MADE_ID,
    currentTurns: MADE_ID,
    openTurns: MADE_ID,
    conversations: 'all',
    threadReads: MADE_ID,
    threadSends: MADE_ID,
    threadsBy: ['ticket', 'OPS-42'],
    threadsUnread: 'reviewer',
    leftGuards: 'deploy',
    withheld: ['2', 'paused:deploy'],
    guestTasks: 'guest:key:a1b2',
    guestDay: ['guest:key:a1b2', '20814'],
    messageChannel: 'reviewer',
    unread: [MADE_ID, 'reviewer'],
    sessionCategory: [MADE_ID, 'hypothesis'],
    syncRound: ['release-42', '1'],
    syncCall: ['release-42', 'x7k2p9'],
    syncParty: ['release-42', 'release-42.deploy'],
    outbox: 'charges',
    erasure: ['acme', 'last'],
    appendedDecision: '9f86d081',
    daySplits: '2026-01-31',
    daySplitBucket: ['2026-01-31', '7', 'label:customer'],
    chartPeriod: ['hour', '498312'],
    triggerLog: ['pr', 'deliveries'],
    triggerReceipt: ['pr', '9f86d081'],
    triggerRate: ['pr', '29972520'],
    outputRecords: ['chunks', 'release-42.deploy'],
    outputState: ['chunks', 'release-42.deploy'],
    outputIndex: ['chunks', 'release-42'],
  };
  const example = (kind: string): string => {
    const key = keys[kind];
    const of =
      sample[kind] ??
      (['run', 'members'].includes(kind) ? 'release-42' : kind === 'offers' ? 'deploy' : 'release-42.deploy');
    return typeof key === 'function' ? (key as (...of: unknown[]) => string)(...[of].flat()) : String(key);
  };
  const rows = Object.entries(KEYS).map(([kind, { description }]) => {
    const [type, ...rest] = description.split('; ');
    return [`\`${example(kind)}\``, type!, escaped(rest.join('; '))];
  });
  expect(Object.keys(KEYS).filter((kind) => example(kind).includes('undefined'))).toEqual([]);
  generated('docs/reference/redis-keys.md', 'keys', table(['Key', 'Type', 'Contents and lifetime'], rows));
});

it('docs/reference/redis-keys.md lists the fields of each hash that has several', () => {
  const rows = [...hashes]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([hash, fields]) =>
      Object.entries(fields).map(([name, { stored, meaning }]) => [
        `\`${hash.toLowerCase()}\``,
        `\`${stored}\``,
        `\`${name}\``,
        escaped(meaning),
      ]),
    );
  generated('docs/reference/redis-keys.md', 'fields', table(['Hash', 'Field', 'Source name', 'Contents'], rows));
});

it('no two features declare the same kind of key, or the same name', () => {
  const { prefix: _, ...keys } = keysFor('muster');
  const names = Object.values(keys).map((key) =>
    typeof key === 'string' ? key : (key as (...of: string[]) => string)('a', 'b', 'c'),
  );
  expect(names.filter((name, i) => names.indexOf(name) !== i)).toEqual([]);
  expect(names.length).toBe(sources('keys.ts').match(/\w: (?:key|taskKey)\(/g)!.length);
});

it('docs/reference/events.md lists every event with its fields and its doc comment', () => {
  const documented = /^ {2}\/\*\*((?:(?!\*\/).)*)\*\/\n {2}'([a-z]+(?:\.[a-z_]+)+)': event<(.*?)>\(\{$/gms;
  const declared = [...sources('events.ts').matchAll(documented)].sort((a, b) => (a[2]! < b[2]! ? -1 : 1));
  expect(declared.map(([, , name]) => name)).toEqual([...EVENT_NAMES].sort());
  const rows = declared.map(([, comment, name, type]) => {
    const fields = [
      ...(type!.includes('OfTask') ? ['task', 'capability'] : []),
      ...(type!.includes('OfWorkflow') ? ['workflow', 'workflow_type'] : []),
      ...[...type!.matchAll(/readonly (\w+\??):/g)].map(([, field]) => field),
    ];
    const description = comment!
      .replace(/\s*\n\s*\*?/g, '')
      .replace(/\bdocs\/(\w+\/([\w-]+\.md))/g, '[$2](../$1)')
      .trim();
    return [`\`${name}\``, fields.map((field) => `\`${field}\``).join(' '), escaped(description)];
  });
  generated('docs/reference/events.md', 'events', table(['Event', 'Fields', 'Description'], rows));
});

// ---------------------------------------------------------------- numbers and examples

it('docs/reference/tasks.md gives the bounds that class-order.ts computes', () => {
  const page = read('docs/reference/tasks.md');
  for (const priority of [0, 1, 2, 3] as const) {
    expect(page).toMatch(new RegExp(`^\\| P${priority} \\| ${starvationBound(DEFAULT_WEIGHTS, priority)} \\|`, 'm'));
  }
  const [p1, p2, p3] = DEFAULT_WEIGHTS;
  expect(page).toContain(`After ${P0_RUN} of them in a row`);
  expect(page.replace(/\s+/g, ' ')).toContain(
    `P1 after ${p1} picks of more urgent classes, P2 after ${p2}, P3 after ${p3}`,
  );
});

describe('the pages on AMQP', () => {
  const examples = readdirSync(path.join(root, 'examples/protocol')).map((file) => `examples/protocol/${file}`);
  const guide = 'docs/guides/publishing.md';

  it('quote or link every example', () => {
    const text = read(guide) + read('docs/integrations/protocol.md');
    expect(examples.filter((file) => !text.includes(file))).toEqual([]);
  });

  it('show only what tests run', () => {
    const tests = ['pika.full.test.ts', 'shell.full.test.ts'].map((name) => read(`test/protocol/${name}`)).join('');
    expect(examples.filter((file) => !tests.includes(`'${path.basename(file)}'`))).toEqual([]);
  });
});

function pages(): string[] {
  const docs = (readdirSync(path.join(root, 'docs'), { recursive: true }) as string[])
    .filter((file) => file.endsWith('.md'))
    .map((file) => `docs/${file}`);
  return ['README.md', 'CHANGELOG.md', 'CONTRIBUTING.md', 'SECURITY.md', ...docs];
}
