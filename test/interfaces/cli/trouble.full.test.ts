// CLI failures: hostile names and JSON, wrong credentials and unavailable servers. Each gives a clear error, the right
// exit code and one JSON document, and stores nothing.
import { readdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { BrokerUnavailable, StoreRefused, StoreUnreachable } from '../../../src/base/errors/errors.js';
import { retryWhileUnreachable } from '../../../src/interfaces/cli/runtime/retry-while-unreachable.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';
import { type Environment, environmentOf, FOLDER, json, muster, start } from './terminal.js';

jest.setTimeout(90_000);

let w: World;
let env: Environment;
beforeAll(async () => {
  w = await world();
  env = environmentOf(w);
});
afterAll(() => w.close());

const NOWHERE = { AMQP_URL: 'amqp://u:s3cret@127.0.0.1:1', REDIS_URL: 'redis://:s3cret@127.0.0.1:1' };

it.each(['#', '*', 'a.b', 'x'.repeat(300), '__proto__', '', '../x', 'a b', '\u001b[31mred'])(
  'rejects the capability %j and stores nothing',
  async (name) => {
    const { code, document, err } = await json(['submit', name], env);
    expect([code, document.error.code]).toEqual([2, 'INVALID_INPUT']);
    expect(err).not.toContain('\u001b[31m');
    expect(await w.storedKeys()).toEqual([]);
  },
);

it.each([
  ['{"a": }', 'line 1, column 7: expected a value'],
  ["{'a': 1}", "line 1, column 2: expected a name in double quotes or '}'"],
  ['{\n  "a": 1,\n}', 'line 3, column 1: expected a name in double quotes'],
  ['[1 2]', "line 1, column 4: expected ',' or ']'"],
  ['{"a": 1', 'the text ends'],
  ['', 'line 1, column 1: expected a value'],
  ['{} {}', 'line 1, column 4: expected nothing more'],
])('reports the position of the syntax error in the JSON %j', async (text, place) => {
  const { code, document } = await json(['submit', 'echo', '--input', '-'], env, text);
  expect(code).toBe(2);
  expect(document.error.message).toContain(place);
});

it('rejects input that is too deep or too large, and treats __proto__ as an ordinary name', async () => {
  const deep = await json(['submit', 'echo', '-i', '-'], env, `${'['.repeat(200_000)}${']'.repeat(200_000)}`);
  expect([deep.code, deep.document.error.code]).toEqual([2, 'INVALID_INPUT']);
  const large = await json(['submit', 'echo', '-i', '-'], env, JSON.stringify('x'.repeat(2_000_000)));
  expect([large.code, large.document.error.code]).toEqual([2, 'PAYLOAD_TOO_LARGE']);
  const odd = await muster(['submit', 'echo', '-i', '{"__proto__":{"polluted":1}}'], env);
  expect(odd.code).toBe(0);
  await w.client.cancel(odd.out.trim());
});

it.each([
  [['submit', 'echo', '--timeout', '60'], 'write a number and ms, s, m, h or d'],
  [['submit', 'echo', '--priority', 'P9'], 'P0 to P3'],
  [['submit', 'echo', '--deadline', '2026-01-01T10:00:00'], 'write it with an offset'],
  [['submit', 'echo', '--key', 'a'], 'use it with --after'],
  [['submit', 'echo', '--input', '@/nowhere/x.json'], 'cannot be read'],
  [['task', 'list', '--state', 'asleep'], 'use one of blocked, scheduled'],
  [['task', 'list', '--limit', '-1'], 'not a number'],
  [['events', 'a..b'], 'words joined by dots'],
  [['journal', '--since', 'yesterday'], 'neither a duration, such as 2h, nor a time'],
  [['demo', '--tests', 'rm -rf site'], 'begins with node or npm'],
  [['breaker', 'show', '#'], '"#" is not a breaker\'s name'],
])('reports %j as a usage error, and shows the correct usage', async (words, hint) => {
  const { code, document } = await json(words, env);
  expect(code).toBe(2);
  expect(document.error.message).toContain(hint);
});

it.each([
  [['--repo', '/nowhere/at/all'], 'is not a git repository'],
  [['--repo', resolve(__dirname, '../../..'), '--base', 'no-such-branch'], 'has no commit named "no-such-branch"'],
  [['--head', 'main'], 'add --repo PATH'],
  [['--nonsense'], "unknown option '--nonsense'"],
])('muster demo starts nothing after a usage error: %j', async (words, said) => {
  const before = readdirSync(FOLDER);
  const { code, out, err } = await muster(['demo', '--once', ...words], {});
  expect([code, out, err]).toEqual([2, '', expect.stringContaining(said)]);
  expect(readdirSync(FOLDER)).toEqual(before);
});

it('rejects unknown commands and options with a suggestion', async () => {
  const typo = await muster(['submti', 'echo'], env);
  expect([typo.code, typo.out]).toEqual([2, '']);
  expect(typo.err).toContain('submit');
  expect((await json(['queue'], env)).document.error.message).toContain('a command is missing');
  expect(await json(['submit', 'echo', '--piority', 'P0'], env)).toMatchObject({
    code: 2,
    document: { error: { code: 'USAGE' } },
  });
});

it('prints a stream error on one line, reads a pattern from stdin, and accepts data once', async () => {
  const { out } = await muster(['events', '--json'], {});
  expect(out).toMatch(/^\{"error":.*\}\n$/);
  const pattern = 'pattern: greet\nsteps:\n  hello:\n    task: greeting\n';
  expect(await muster(['pattern', 'show', '-'], {}, pattern)).toMatchObject({ code: 0, out: pattern });
  const twice = await muster(['workflow', 'send', 'w1', 'paid', '1', '--data', '2'], env);
  expect([twice.code, twice.err]).toEqual([2, expect.stringContaining('given twice')]);
});

it('reports the location of an error in a run file', async () => {
  const file = 'tasks:\n  - key: a\n    capability: build\n  - key: b\n    capability: Bad Name\n';
  const meaning = await json(['run', '-'], env, file);
  expect([meaning.code, meaning.document.error.message]).toEqual([2, expect.stringContaining('line 5, column 17')]);
  const syntax = await json(['run', '-'], env, 'tasks:\n  - key: [a\n');
  expect([syntax.code, syntax.document.error.message]).toEqual([2, expect.stringMatching(/line \d+, column \d+/)]);
  const cycle = '{"tasks":[{"key":"a","capability":"x","after":["b"]},{"key":"b","capability":"x","after":["a"]}]}';
  expect((await json(['run', '-'], env, cycle)).document.error.code).toBe('CYCLIC_RUN');
});

it('reports the location of a roster error on one line', async () => {
  const { code, err } = await muster(['access', 'render', '--agents', '-', '--secrets', 'none'], env, '{agents: [}');
  expect([code, err]).toEqual([2, expect.stringMatching(/^error: stdin is not valid: line 1, column 11: .*\n$/)]);
});

// Uses the built program: one command that connects from each module of src/interfaces/cli/commands.
it.each([
  'submit echo',
  'run -',
  'request ann echo',
  'task list',
  'agent list',
  'queue list',
  'limit list',
  'schedule list',
  'breaker list',
  'dlq list',
  'dlq replay --all',
  'dlq edit a:1 --set b=1',
  'events',
  'journal',
  'topology apply',
  'audit',
  'access keys list',
  'doctor',
  'up',
])('exits 4 within seconds when nothing is listening, without printing a password: %s', async (line) => {
  const file = '{"tasks":[{"key":"a","capability":"echo"}]}';
  const { code, out, err } = await muster([...line.split(' '), '--json'], { ...env, ...NOWHERE }, file, 'built');
  expect([err, code]).toEqual([err, 4]);
  expect(JSON.parse(out)).toEqual(expect.any(Object));
  expect(out + err).not.toContain('s3cret');
});

it('exits 4 when nothing is configured, and names the next step', async () => {
  const { code, document } = await json(['task', 'list'], {});
  expect([code, document.error.message]).toEqual([
    4,
    expect.stringMatching(/^There are no servers to connect to: .*muster up/),
  ]);
  expect(await json(['doctor'], {})).toMatchObject({ code: 4, document: { status: 'unreachable' } });
  expect(await json(['task', 'list'], { AMQP_URL: 'amqp://127.0.0.1' })).toMatchObject({ code: 2 });
});

it('falls back to another broker if the first is unreachable', async () => {
  const { document } = await json(['doctor'], { ...env, AMQP_URL: `amqp://127.0.0.1:1,${env.AMQP_URL}` });
  expect(JSON.stringify(document)).not.toContain('ECONNREFUSED');
});

it('exits 4 when a login is rejected', async () => {
  const wrong = (url: string) => url.replace(/\/\/([^:]*):[^@]*@/, '//$1:wrong@');
  const broker = { ...env, AMQP_URL: wrong(env.AMQP_URL!) };
  expect(await json(['submit', 'echo'], broker)).toMatchObject({
    code: 4,
    document: { error: { code: 'BROKER_REFUSED', message: expect.not.stringContaining('..') } },
  });
  const store = { ...env, REDIS_URL: wrong(env.REDIS_URL!) };
  expect(await json(['task', 'list'], store)).toMatchObject({
    code: 4,
    document: { error: { code: 'STORE_REFUSED' } },
  });
  const { code, document } = await json(['doctor'], broker);
  expect(code).toBe(4);
  const levels = Object.fromEntries(
    document.findings.map((one: { check: string; level: string }) => [one.check, one.level]),
  );
  expect(levels).toMatchObject({ broker: 'unreachable', store: 'ok' });
});

it('why works while the broker is down, and doctor reports parked tasks, paused queues and a missing manager', async () => {
  const { id } = await w.client.submit('nobody', 1);
  await eventually(
    () => w.client.task(id),
    (task) => task?.status === 'dispatched',
  );
  const why = await json(['task', 'why', id], { ...env, AMQP_URL: NOWHERE.AMQP_URL });
  expect(why).toMatchObject({ code: 0, document: { reason: 'broker_unreachable' } });
  expect((await json(['task', 'why', id], env)).document.reason).toBe('no_agent_offers');
  await muster(['queue', 'pause', 'nobody'], env);
  const { code, document } = await json(['doctor'], env);
  expect([code, document.status]).toEqual([1, 'warnings']);
  const warned = document.findings.filter((one: { level: string }) => one.level === 'warning');
  expect(warned.map((one: { check: string }) => one.check).sort()).toEqual([
    'capability',
    'managers',
    'parked',
    'paused',
  ]);
  for (const finding of warned)
    expect(finding).toMatchObject({ cause: expect.any(String), effect: expect.any(String), next: expect.any(String) });
});

it('a manager reports that it waits for its servers, and exits immediately on a signal', async () => {
  const waiting = start(['manager'], { ...env, ...NOWHERE });
  await eventually(waiting.err, (err) => err.includes('Waiting and retrying'), { withinMs: 60_000 });
  waiting.child.kill('SIGTERM');
  expect(await waiting.ended).toMatchObject({ code: 143, out: '' });
});

it('a process reports once that it waits for its servers, starts when they are up, and exits on wrong credentials', async () => {
  const said: string[] = [];
  const say = (line: string): void => void said.push(line);
  const answers = [BrokerUnavailable('a', 'b'), StoreUnreachable('c', 'd')];
  const begin = async (): Promise<string> => {
    const error = answers.shift();
    if (error !== undefined) throw error;
    return 'started';
  };
  expect(await retryWhileUnreachable(begin, say)).toBe('started');
  expect(said).toEqual([
    expect.stringMatching(/Waiting and retrying\.$/),
    expect.stringMatching(/are now reachable, after/),
  ]);
  await expect(retryWhileUnreachable(() => Promise.reject(StoreRefused('a', 'b')), say)).rejects.toMatchObject({
    code: 'STORE_REFUSED',
  });
});
