// Runs the three commands of docs/guides/dead-letters.md from the first failure to the replay. Also covers `muster
// dlq`: JSON output, exit codes, files, the editor and Ctrl-C.
import { execFile } from 'node:child_process';
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { z } from 'zod';
import { deadLetter } from '../../../src/core/queue/dead-letters/contract.js';
import { capability } from '../../../src/core/worker/capability.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';
import { type Environment, environmentOf, json, muster, start } from './terminal.js';

/** The journal also records agents that join and leave. */
const isOfLetters = ({ action }: { readonly action: string }): boolean => action.startsWith('letter.');

jest.setTimeout(240_000);
const ROOT = resolve(__dirname, '../../..');
const folder = mkdtempSync(join(tmpdir(), 'muster-dlq-'));

let w: World;
let env: Environment;
let repos: string[] = [];
const build = capability('build', { input: z.object({ repo: z.string() }), retry: { max_attempts: 1 } }).handle(
  ({ repo }) => {
    repos.push(repo);
    if (repo === 'wbe') throw Object.assign(new Error(`no such repository: "${repo}"`), { code: 'NO_REPO' });
    return `built ${repo}`;
  },
);

beforeEach(async () => {
  repos = [];
  w = await world();
  env = environmentOf(w);
  await w.manager();
  await w.join('ann', build, { concurrency: 4, version: '1.0.0' });
});
afterEach(() => w.close());

async function dead(...wrong: string[]): Promise<string[]> {
  const tasks = await Promise.all(wrong.map((repo) => w.client.submit('build', { repo })));
  await eventually(
    () => w.client.instance.ports.letters.count(),
    (count) => count === wrong.length,
    { withinMs: 60_000 },
  );
  return tasks.map(({ id }) => id);
}

/** A shell in which `muster` is the program under test. */
function shell(script: string): Promise<{ code: number; out: string; err: string }> {
  const program = join(folder, 'muster');
  const line = [
    process.execPath,
    '-r',
    join(ROOT, 'test/support/register.cjs'),
    join(ROOT, 'src/interfaces/cli/main.ts'),
  ];
  writeFileSync(program, `#!/bin/sh\nexec ${line.join(' ')} "$@"\n`);
  chmodSync(program, 0o755);
  const options = {
    cwd: folder,
    env: { ...process.env, ...env, PATH: `${folder}:${process.env.PATH}` } as NodeJS.ProcessEnv,
  };
  return new Promise((done) => {
    execFile('/bin/sh', ['-ec', script], options, (error, out, err) =>
      done({ code: error === null ? 0 : 1, out, err }),
    );
  });
}

it('docs/guides/dead-letters.md: three commands from the first failure to the replay', async () => {
  const [id] = await dead('wbe');
  const page = readFileSync(join(ROOT, 'docs/guides/dead-letters.md'), 'utf8');
  const script = /<!-- run: begin -->\n```sh\n([\s\S]*?)```\n<!-- run: end -->/.exec(page)![1]!;
  expect(script.trim().split('\n')).toHaveLength(3);
  const { code, out, err } = await shell(script);
  expect([code, err]).toEqual([0, '']);
  expect(out).toContain('NO_REPO: no such repository: "wbe"');
  expect(out).toContain("no task of 'build' is known to have completed");
  expect(out).toContain('1 dead letter redriven, 0 refused, 0 left');
  expect(await w.client.result(id!)).toBe('built web');
});

it('list prints documents that match schemas/dead-letter.json, and filters combine', async () => {
  const [first, second] = await dead('wbe', 'wbe');
  const all = await json(['dlq', 'list'], env);
  expect(all.code).toBe(0);
  for (const letter of all.document) expect(deadLetter.safeParse(letter).success).toBe(true);
  expect(all.document.map(({ task }: { task: string }) => task).sort()).toEqual([first, second].sort());
  const some = await json(
    ['dlq', 'list', '--task', first!, '--capability', 'build', '--text', 'REPOSITORY', '--since', '1h'],
    env,
  );
  expect(some.document.map(({ task }: { task: string }) => task)).toEqual([first]);
  expect((await json(['dlq', 'list', '--until', '1h'], env)).document).toEqual([]);
  const text = await muster(['dlq', 'list'], env);
  expect(text.out).toMatch(/letter +capability +reason +died +attempts +fingerprint +error\n/);
  const stats = await json(['dlq', 'stats'], env);
  expect(stats.document).toMatchObject({ letters: 2, by_reason: { attempts_exhausted: 2 } });
  const shown = await json(['dlq', 'show', `${first}:1`], env);
  expect(JSON.parse(shown.document.body)).toMatchObject({ parameters: { repo: 'wbe' } });
  expect((await json(['dlq', 'show', first!], env)).document).toEqual(shown.document);
});

it('rejects unknown or invalid arguments, and changes nothing', async () => {
  const file = join(folder, 'no-export.txt');
  writeFileSync(file, 'no letter\nnor this\n');
  for (const [words, code, error] of [
    [['replay'], 2, { code: 'INVALID_INPUT' }],
    [['discard', '--all', '--because', ' '], 2, { code: 'INVALID_INPUT' }],
    [['show', 'never:1'], 3, { code: 'LETTER_NOT_FOUND' }],
    [['edit', '__proto__', '--set', 'a=1'], 3, { code: 'LETTER_NOT_FOUND' }],
    [['list', '--reason', 'bad luck'], 2, { code: 'INVALID_INPUT' }],
    [['list', '--fingerprint', '#*'], 2, { code: 'INVALID_INPUT' }],
    [['import', '/nowhere/letters.jsonl'], 2, { code: 'INVALID_INPUT' }],
    [['import', file], 2, { code: 'INVALID_INPUT', message: expect.stringContaining('Line 1 of the import') }],
  ] as const) {
    const answer = await json(['dlq', ...words], env);
    expect({ words, ...answer }).toMatchObject({ words, code, document: { error } });
  }
});

it('suggests an edit for a dead letter with invalid input, which a plain replay would reject again', async () => {
  const { id } = await w.client.submit('build', { repo: 7 });
  const { out } = await eventually(
    () => muster(['dlq', 'groups'], env),
    (said) => said.out.includes('invalid_input'),
    { withinMs: 60_000 },
  );
  const line = out.split('\n').find((some) => /^ +correct /.test(some))!;
  const [, , ...words] = line.trim().split(/ +/);
  expect(words).toEqual(['dlq', 'edit', `${id}:1`, '--replay']);
  expect(await muster([...words, '--set', 'repo=web'], env)).toMatchObject({ code: 0 });
  expect(await w.client.result(id)).toBe('built web');
});

it('a background replay prints an id for showing and stopping it', async () => {
  await dead('wbe');
  const { code, out } = await muster(['dlq', 'replay', '--all', '--background'], env);
  expect(code).toBe(0);
  const id = out.trim();
  const over = await eventually(
    () => json(['replay', 'show', id], env),
    ({ document }) => document.state === 'ended',
    { withinMs: 60_000 },
  );
  expect(over.document).toMatchObject({ id, selected: 1, redriven: 1 });
  expect((await json(['replay', 'stop', id], env)).document).toEqual({ id, stopping: false });
  expect(await json(['replay', 'show', 'never'], env)).toMatchObject({
    code: 3,
    document: { error: { code: 'REPLAY_NOT_FOUND' } },
  });
});

it('a dry run changes nothing; an empty replay is reported, and fails only if a dead letter was named', async () => {
  const nothing = { out: 'No dead letters match: nothing was done.\n' };
  expect(await muster(['dlq', 'replay', '--all'], env)).toMatchObject({ code: 0, ...nothing });
  const [id] = await dead('wbe');
  const plan = await json(['dlq', 'replay', id!, '--dry-run'], env);
  expect(plan).toMatchObject({ code: 0, document: [{ letter: `${id}:1`, deed: 'redrive', revives: 0 }] });
  expect(await w.client.task(id!)).toMatchObject({ status: 'dead' });
  expect(await muster(['dlq', 'replay', 'never'], env)).toMatchObject({ code: 3, ...nothing });
});

it('edit opens $EDITOR, accepts a patch or a file, and rejects invalid input', async () => {
  const [id] = await dead('wbe');
  const letter = `${id}:1`;
  const editor = join(folder, 'editor');
  writeFileSync(editor, '#!/bin/sh\nsed -i s/wbe/edited/ "$1"\n');
  chmodSync(editor, 0o755);
  const opened = await json(['dlq', 'edit', letter], { ...env, EDITOR: editor, MUSTER_ACTOR: 'ann' });
  expect(opened).toMatchObject({ code: 0, document: { changed: true, edits: [{ by: 'ann' }] } });
  const wrong = await json(['dlq', 'edit', letter, '--set', 'repo=7'], env);
  expect(wrong).toMatchObject({
    code: 2,
    document: { error: { message: expect.stringContaining('repo must be string') } },
  });
  const evil = await json(['dlq', 'edit', letter, '--patch', '[{"op":"add","path":"/__proto__/x","value":1}]'], env);
  expect(evil).toMatchObject({ code: 2, document: { error: { message: expect.stringContaining('__proto__') } } });
  const failing = await muster(['dlq', 'edit', letter], { ...env, EDITOR: 'false' });
  expect(failing.code).toBe(2);
  writeFileSync(editor, `#!/bin/sh\nprintf '{"repo":"long work","repo":"x"}' > "$1"\n`);
  const { code, err } = await muster(['dlq', 'edit', letter], { ...env, EDITOR: editor });
  expect([code, err]).toEqual([2, expect.stringContaining('the name "repo" is there twice')]);
  const kept = /Your changes are in (\S+)\. Next:/.exec(err)![1]!;
  expect(readFileSync(kept, 'utf8')).toContain('long work');
  rmSync(dirname(kept), { recursive: true });
  const done = await json(
    ['dlq', 'edit', letter, '--patch', '[{"op":"replace","path":"/repo","value":"web"}]', '--replay'],
    env,
  );
  expect(done).toMatchObject({ code: 0, document: { edits: [{ by: 'ann' }, {}], replay: { redriven: 1 } } });
  expect(await w.client.result(id!)).toBe('built web');
});

it('export and import round-trip dead letters, and the journal records the actor', async () => {
  const ids = await dead('wbe', 'wbe');
  const file = join(folder, `${w.prefix}.jsonl`);
  const actor = { ...env, MUSTER_ACTOR: 'ann' };
  expect(await muster(['dlq', 'export', '-o', file], actor)).toMatchObject({ code: 0 });
  expect(readFileSync(file, 'utf8').trim().split('\n')).toHaveLength(2);
  expect(await json(['dlq', 'discard', '--all', '--because', 'moved'], actor)).toMatchObject({
    document: { discarded: expect.any(Array) },
  });
  expect((await json(['dlq', 'list'], env)).document).toEqual([]);
  expect((await json(['dlq', 'import', file], actor)).document).toEqual({
    imported: 2,
    known: 0,
    refused: [],
    bad: [],
  });
  expect((await json(['dlq', 'list'], env)).document).toHaveLength(2);
  const journal = await json(['journal'], env);
  expect(
    journal.document
      .filter(isOfLetters)
      .map(({ actor, action, reason }: Record<string, string>) => [actor, action, reason]),
  ).toEqual([
    ['ann', 'letter.export', undefined],
    ['ann', 'letter.export', undefined],
    ['ann', 'letter.discard', 'moved'],
    ['ann', 'letter.import', undefined],
  ]);
  expect(ids).toHaveLength(2);
});

describe('an interrupted replay', () => {
  const twelve = Array.from({ length: 12 }, () => 'wbe');
  async function cut(signal: NodeJS.Signals) {
    const ids = await dead(...twelve);
    repos = [];
    // One per second, so that most remain even if the signal is late.
    const running = start(['dlq', 'replay', '--all', '--rate', '1', '--json'], env);
    await w.until('task.started', ({ attempt }) => attempt === 2, 120_000);
    running.child.kill(signal);
    return { ids, printed: await running.ended };
  }

  it('reports its progress after Ctrl-C', async () => {
    const { printed } = await cut('SIGINT');
    expect(printed.code).toBe(130);
    const { redriven, left, stopped } = JSON.parse(printed.out);
    expect(stopped).toBe('aborted');
    expect(redriven).toBeGreaterThan(0);
    expect(redriven + left).toBe(12);
  });

  it('replays nothing twice after SIGKILL, and continues when run again', async () => {
    const { ids, printed } = await cut('SIGKILL');
    expect(printed.code).toBe(null);
    // Each task dies again after its replay, so its dead letter is then for its second death.
    const first = await eventually(
      () => json(['dlq', 'list'], env),
      ({ document }) => document.length === 12,
      { withinMs: 60_000, everyMs: 200 },
    );
    const again = first.document
      .filter(({ death }: { death: number }) => death === 1)
      .map(({ id }: { id: string }) => id);
    expect(again.length).toBeLessThan(12);
    expect(await json(['dlq', 'replay', ...again], env)).toMatchObject({
      code: 0,
      document: { redriven: again.length },
    });
    await eventually(
      () => Promise.all(ids.map((id) => w.client.task(id))),
      (tasks) => tasks.every((task) => task?.status === 'dead' && task.deaths === 2),
      { withinMs: 60_000 },
    );
    expect(repos).toHaveLength(12);
  });
});

describe('a partly invalid import', () => {
  async function exported(...repositories: string[]): Promise<{ file: string; lines: string[] }> {
    await dead(...repositories);
    const file = join(folder, `${w.prefix}.jsonl`);
    await muster(['dlq', 'export', '-o', file], env);
    await muster(['dlq', 'discard', '--all', '--because', 'moved'], env);
    return { file, lines: readFileSync(file, 'utf8').trim().split('\n') };
  }

  it('skips and reports invalid lines, imports the rest, and imports only the fixed lines on a rerun', async () => {
    const { file, lines } = await exported('wbe', 'wbe', 'wbe', 'wbe');
    const [first, second, third, fourth] = lines as [string, string, string, string];
    const most = 2 * 1024 * 1024 + 262_144;
    const tooLarge = JSON.stringify({ ...JSON.parse(third), body: 'x'.repeat(1024 * 1024 + 65_537) });
    const twice = `{"encoding":"base64",${second.slice(1)}`;
    const wrong = [first, second.slice(0, 50), '{"letter":{}}', tooLarge, 'x'.repeat(most + 1), '', fourth, twice];
    writeFileSync(file, `${wrong.join('\n')}\n`);
    const { code, document } = await json(['dlq', 'import', file], env);
    expect(code).toBe(1);
    expect(document).toMatchObject({ imported: 2, known: 0, refused: [] });
    expect(document.stopped).toBeUndefined();
    expect(document.bad).toEqual([
      { line: 2, code: 'INVALID_INPUT', why: expect.stringContaining('Line 2 of the import is not valid') },
      { line: 3, code: 'INVALID_INPUT', why: expect.stringContaining('Line 3 of the import is not valid: letter.') },
      { line: 4, code: 'PAYLOAD_TOO_LARGE', why: expect.any(String) },
      { line: 5, code: 'PAYLOAD_TOO_LARGE', why: expect.stringContaining(`above the limit of ${most}`) },
      { line: 8, code: 'INVALID_INPUT', why: expect.stringContaining('the name "encoding" is there twice') },
    ]);
    const told = await muster(['dlq', 'import', file], env);
    expect(told.out).toContain('skipped line 2 (INVALID_INPUT): Line 2 of the import is not valid');
    expect(told.out).toContain('0 imported, 2 already existed, 0 refused');
    expect(told.out).toContain('correct this and import the whole file again');
    // As a Windows editor saves it.
    writeFileSync(file, `\ufeff${lines.join('\r\n')}`);
    expect(await json(['dlq', 'import', file], env)).toMatchObject({
      code: 0,
      document: { imported: 2, known: 2, refused: [], bad: [] },
    });
    const { document: entries } = await json(['journal'], env);
    const outcomes = entries.filter(({ action }: { action: string }) => action === 'letter.import');
    expect(outcomes.map(({ outcome }: { outcome: string }) => outcome)).toEqual([
      '2 imported, 0 known, 0 refused, 5 bad',
      '0 imported, 2 known, 0 refused, 5 bad',
      '2 imported, 2 known, 0 refused, 0 bad',
    ]);
  });

  it('reports its progress after Ctrl-C, and continues when run again', async () => {
    const { file, lines } = await exported('wbe', 'wbe');
    const running = start(['dlq', 'import', '-', '--json'], env, null);
    running.child.stdin!.write(`${lines[0]}\n`);
    await eventually(
      async () => (await json(['dlq', 'list'], env)).document,
      (listed) => listed.length === 1,
      { withinMs: 60_000 },
    );
    running.child.kill('SIGINT');
    const { code, out } = await running.ended;
    expect({ code, ...JSON.parse(out) }).toMatchObject({
      code: 130,
      imported: 1,
      stopped: { line: 2, code: 'INTERRUPTED' },
    });
    expect((await json(['dlq', 'import', file], env)).document).toMatchObject({ imported: 1, known: 1 });
  });
});

it("prints no log lines among its output at a service's level info", async () => {
  await dead('wbe');
  const { code, out, err } = await muster(['dlq', 'replay', '--all'], { ...env, MUSTER_LOG_LEVEL: 'info' });
  expect({ code, printed: out + err }).toEqual({ code: 0, printed: expect.not.stringContaining('"level":"info"') });
});
