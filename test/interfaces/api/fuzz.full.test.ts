// Seeded fuzzing of the API: every request gets a response, none causes an internal error, and memory stays bounded. A
// failure prints the request. MUSTER_TEST_REQUESTS=100000 sends more.
import { Agent, request } from 'node:http';
import { connect } from 'node:net';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import * as fc from 'fast-check';
import { errorTable } from '../../../src/app/catalog.js';
import { ROUTES } from '../../../src/interfaces/api/routes.js';
import { anyText } from '../../support/any-text.js';
import { type Caller, serving } from '../../support/http.js';
import { caseCount, seedOr } from '../../support/seeds.js';
import { type World, world } from '../../support/world.js';

const SEED = seedOr(20_260_103);
/** About 50 per route. */
const REQUESTS = Number(process.env.MUSTER_TEST_REQUESTS ?? caseCount(4000));
const AT_ONCE = 16;
/** Errors that never occur with a healthy store and broker. */
const DOCUMENTED = new Set(['NO_AGENT_AVAILABLE', 'OVERLOADED']);

interface Fuzzed {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
}

let fleet: World;
let http: Caller;
beforeAll(async () => {
  fleet = await world({ settings: { MUSTER_API_RATE: 0, MUSTER_DRAIN_MS: 0 } });
  http = await serving(fleet.client);
});
afterAll(async () => {
  await http.stop();
  await fleet.close();
});

const hostile = fc.constantFrom(
  ...[
    '',
    '.',
    '..',
    '%00',
    '%2e%2e%2f',
    '__proto__',
    'constructor',
    'toString',
    '-1',
    '1e309',
    'NaN',
    'null',
    '*',
    '#',
    '?',
    '%',
    '%ff',
  ],
  ...[
    'a'.repeat(63),
    'a'.repeat(300),
    'mill',
    'mill:1',
    'capability:mill',
    'key-1',
    '\u202e',
    '😀',
    "'; DROP TABLE",
    '{{7*7}}',
    '\r\nx: y',
  ],
);
const word = fc.oneof(hostile, anyText(40), fc.constantFrom('true', '0', '5', '2026-01-01T00:00:00Z'));
/** Roughly valid input for each operation. */
const SAMPLES: Readonly<Record<string, object>> = {
  submitTask: { capability: 'mill', parameters: { a: [1, { b: null }] }, priority: 3, constraints: { timeout: 5 } },
  submitRun: {
    tasks: [
      { key: 'a', capability: 'mill' },
      { key: 'b', capability: 'mill', after: ['a'] },
    ],
    labels: { team: 'x' },
  },
  askAgent: { target: 'any', action: 'mill', parameters: 1, timeout_seconds: 0.05 },
  registerAgent: { agent_id: 'fuzz', agent_name: 'Fuzz', capabilities: [], capacity: 1 },
  addSchedule: { name: 'fuzz', every_ms: 86_400_000, task: { capability: 'mill' } },
  putSchedule: { name: 'mill', every_ms: 86_400_000, task: { capability: 'mill' } },
  pauseLimit: { for_seconds: 1 },
  setLimit: { concurrency: 3, rate: '5/s' },
  openBreaker: { reason: 'fuzz', for_seconds: 5 },
  closeBreaker: { reason: 'fuzz' },
  planReplay: { select: { ids: ['a:1'] }, canary: 1, rate: 5 },
  replayDeadLetters: { select: { all: true }, rate: 5 },
  cancelTasks: { select: { capability: 'never' } },
  moveTasks: { select: { capability: 'never' }, to: 'mill' },
  runTasksNow: { select: { capability: 'never' } },
  discardDeadLetters: { select: { all: true, text: 'x' }, reason: 'fuzz', limit: 2 },
  editDeadLetter: { patch: [{ op: 'replace', path: '/a', value: 1 }] },
  repairAudit: { run: 'r-1' },
  erase: { id: 'unknown', dry_run: true },
  purge: { before: '30d', dry_run: true },
  rebuildIndex: {},
};
/** Mutates one value. */
function mutated(sample: object, nth: number, value: unknown): string {
  const copy = structuredClone(sample) as Record<string, unknown>;
  const keys = Object.keys(copy);
  const key = keys[nth % Math.max(1, keys.length)] ?? 'x';
  // A randomly named agent or capability would get its own queues declared.
  const isQuiet = key === 'agent_id' || key === 'capabilities';
  if (nth % 4 === 0) delete copy[key];
  else if (nth % 4 !== 1 && !isQuiet) copy[key] = value;
  return JSON.stringify(copy);
}
const body = fc.option(
  fc.oneof(
    { weight: 5, arbitrary: fc.constant('sample') },
    { weight: 2, arbitrary: fc.json({ maxDepth: 6 }) },
    { weight: 1, arbitrary: anyText(200) },
    {
      weight: 1,
      arbitrary: fc.constantFrom(
        '[',
        '{"__proto__":{}}',
        `${'['.repeat(5000)}`,
        '"\\ud800"',
        '\u0000',
        '{"a":1}'.repeat(50),
      ),
    },
  ),
  { nil: undefined },
);
const route = fc.constantFrom(...ROUTES);
const fuzzed: fc.Arbitrary<Fuzzed> = fc
  .record({
    route,
    words: fc.array(word, { minLength: 3, maxLength: 3 }),
    known: fc.boolean(),
    query: fc.array(
      fc.tuple(
        fc.oneof(fc.constantFrom('limit', 'cursor', 'state', 'wait', 'q', 'run', 'since', 'next', 'all'), word),
        word,
      ),
      { maxLength: 3 },
    ),
    method: fc.oneof(
      { weight: 8, arbitrary: fc.constant(undefined) },
      { weight: 1, arbitrary: fc.constantFrom('GET', 'POST', 'PUT', 'PATCH', 'DELETE', 'HEAD', 'OPTIONS') },
    ),
    astray: fc.oneof({ weight: 15, arbitrary: fc.constant('') }, { weight: 1, arbitrary: word }),
    type: fc.oneof(
      { weight: 8, arbitrary: fc.constant('application/json') },
      {
        weight: 1,
        arbitrary: fc.constantFrom('application/x-ndjson', 'text/plain', 'application/json; charset=latin1', 'x', ''),
      },
    ),
    headers: fc.dictionary(
      fc.constantFrom('traceparent', 'x-request-id', 'idempotency-key', 'accept', 'authorization', 'if-match', 'range'),
      fc.string({ unit: 'grapheme-ascii', maxLength: 60 }),
      { maxKeys: 2 },
    ),
    body,
    nth: fc.nat(),
    value: fc.oneof(fc.jsonValue(), word),
  })
  .map(
    ({
      route: { id, method: own, path },
      words,
      known,
      query,
      method,
      astray,
      type,
      headers,
      body: given,
      nth: turn,
      value,
    }) => {
      let nth = 0;
      const text = given === 'sample' ? mutated(SAMPLES[id] ?? {}, turn, value) : given;
      const filled = path.replace(/\{\w+\}/g, () => (known ? 'mill' : encoded(words[nth++ % words.length]!)));
      // Waits get no time, because waiting is not under test.
      const pairs = query.map(([name, value]) => `${encoded(name)}=${name === 'wait' ? '0' : encoded(value)}`);
      return {
        method: method ?? own,
        path: `${filled}${encoded(astray)}${pairs.length === 0 ? '' : `?${pairs.join('&')}`}`,
        headers: { ...headers, ...(text === undefined || type === '' ? {} : { 'content-type': type }) },
        ...(text === undefined ? {} : { body: text }),
      };
    },
  );

/** The samples without a mutation. Whether random ones are valid depends on the seed and on the list of routes. */
const valid: Fuzzed[] = ROUTES.filter(({ id }) => id in SAMPLES).map(({ id, method, path }) => ({
  method,
  path: path.replace(/\{\w+\}/g, 'mill'),
  headers: { 'content-type': 'application/json' },
  body: JSON.stringify(SAMPLES[id]),
}));

/** Half of the hostile values are sent unescaped, as far as HTTP allows, because a server must handle those too. */
function encoded(text: string): string {
  return /^[\x21-\x7e]*$/.test(text) && text.length % 2 === 0
    ? text.replace(/[?#]/g, '%3f')
    : encodeURIComponent(text.replace(/\p{Surrogate}/gu, '\ufffd'));
}

const agent = new Agent({ keepAlive: true, maxSockets: AT_ONCE });

function send({ method, path, headers, body: text }: Fuzzed): Promise<{ status: number; type: string; text: string }> {
  const { port } = new URL(http.api.url);
  return new Promise((resolve, reject) => {
    const length = text === undefined ? {} : { 'content-length': Buffer.byteLength(text) };
    const sent = request(
      { port, host: '127.0.0.1', method, path, headers: { ...headers, ...length }, agent },
      (response) => {
        const type = response.headers['content-type'] ?? '';
        // An event stream never ends, so only check that it starts.
        if (type.startsWith('text/event-stream')) {
          resolve({ status: response.statusCode!, type, text: '' });
          sent.destroy();
          return;
        }
        let answer = '';
        response.setEncoding('utf8').on('data', (chunk: string) => {
          answer += chunk;
        });
        response.on('end', () => resolve({ status: response.statusCode!, type, text: answer }));
        response.on('error', reject);
      },
    );
    sent.on('error', reject);
    sent.end(text);
  });
}

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;
/** Retained bytes, excluding garbage, whose amount depends on the collector. */
function held(): number {
  collect();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

it(`responds to ${REQUESTS} requests with seed ${SEED}`, async () => {
  const requests = await fc.sample(fuzzed, { numRuns: REQUESTS, seed: SEED, examples: valid });
  const statuses = new Map<number, number>();
  const wrong: unknown[] = [];
  let next = 0;
  const before = held();
  const work = async (): Promise<void> => {
    for (let nth = next++; nth < requests.length && wrong.length < 5; nth = next++) {
      const fuzz = requests[nth]!;
      const answer = await send(fuzz).catch((error: Error) => ({ status: 0, type: '', text: error.message }));
      statuses.set(answer.status, (statuses.get(answer.status) ?? 0) + 1);
      const problem = answer.status >= 400 && fuzz.method !== 'HEAD' ? read(answer.text) : undefined;
      const isWellFormed =
        answer.status < 400 ||
        fuzz.method === 'HEAD' ||
        (answer.type.startsWith('application/problem+json') &&
          problem?.status === answer.status &&
          errorTable.has(String(problem.code)));
      const isOurs =
        answer.status < 200 ||
        (answer.status >= 500 && !(answer.status === 503 && DOCUMENTED.has(String(problem?.code))));
      // The liveness and readiness probes respond with their findings.
      if (isOurs || !isWellFormed) wrong.push({ nth, fuzz, answer: { ...answer, text: answer.text.slice(0, 500) } });
    }
  };
  await Promise.all(Array.from({ length: AT_ONCE }, work));
  expect(wrong).toEqual([]);
  // Both valid and invalid requests reached their handlers, so this tested more than the router. The exact counts
  // depend on the order in which requests were served.
  expect([...statuses.keys()]).toEqual(expect.arrayContaining([200, 201, 400, 404, 405, 415, 422]));
  expect(fleet.seen('http.failed')).toEqual([]);
  expect((held() - before) / 1_048_576).toBeLessThan(10 + REQUESTS / 200);
  expect((await http.ask('GET /healthz')).status).toBe(200);
}, 300_000);

function read(text: string): { code?: unknown; status?: unknown } | undefined {
  try {
    return JSON.parse(text) as { code?: unknown; status?: unknown };
  } catch {
    return undefined;
  }
}

it('responds to non-HTTP input, and closes the connection', async () => {
  const { port } = new URL(http.api.url);
  const rubbish = await fc.sample(
    fc.oneof(
      fc.uint8Array({ minLength: 1, maxLength: 300 }).map((bytes) => Buffer.from(bytes)),
      fc
        .constantFrom(
          'GET / HTTP/9.9\r\n\r\n',
          'GET http://[ HTTP/1.1\r\nhost: x\r\n\r\n',
          'POST /register HTTP/1.1\r\nhost: x\r\ncontent-length: -1\r\n\r\n',
        )
        .map((text) => Buffer.from(text)),
      fc.constant(Buffer.from(`GET / HTTP/1.1\r\nhost: x\r\nx: ${'y'.repeat(100_000)}\r\n\r\n`)),
    ),
    { numRuns: 300, seed: SEED },
  );
  for (const bytes of rubbish) {
    const closed = new Promise<string>((resolve, reject) => {
      let text = '';
      const socket = connect(Number(port), '127.0.0.1', () => socket.end(bytes));
      socket.on('data', (chunk) => {
        text += chunk.toString('latin1');
      });
      socket.on('close', () => resolve(text));
      socket.on('error', (error: NodeJS.ErrnoException) =>
        error.code === 'ECONNRESET' ? resolve(text) : reject(error),
      );
    });
    expect(await closed).not.toMatch(/^HTTP\/1\.1 5/);
  }
  expect((await http.ask('GET /healthz')).status).toBe(200);
}, 60_000);
