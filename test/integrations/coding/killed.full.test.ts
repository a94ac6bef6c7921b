// Whatever kills its agent, a coding task commits the same files, runs each approved call, and repeats no finished turn.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import * as fc from 'fast-check';
import { implementContract } from '../../../samples/src/coder.js';
import { git } from '../../../src/integrations/repositories/repository.js';
import { environmentOf } from '../../interfaces/cli/terminal.js';
import { aDirectory, aRepository, never } from '../../samples/reference/support.js';
import { eventually } from '../../support/eventually.js';
import { caseCount, sampleOf } from '../../support/seeds.js';
import { type World, world } from '../../support/world.js';
import { type Action, aQuestion, aScript, chunksOf, filesOf, isRunning, textOf } from './support.js';

jest.setTimeout(400_000);

const ROOT = resolve(__dirname, '../../..');
let w: World;
let worker: ChildProcess | undefined;
beforeAll(async () => {
  w = await world({ settings: { MUSTER_LEASE_MS: 2000 }, random: () => 0 });
  await w.manager();
});
afterEach(stopWorker);
afterAll(() => w.close());

/** Keeps feature-dev running. `isMoved`: each process has its own WORKSPACE_DIR, as on another machine. */
async function startWorker(options: object, isMoved = false): Promise<void> {
  const folder = await aDirectory();
  writeFileSync(join(folder, 'coder.yaml'), JSON.stringify(options));
  const program = ['-r', join(ROOT, 'test/support/register.cjs'), join(ROOT, 'src/interfaces/cli/reference-agent.ts')];
  const start = (count: number): void => {
    const own = {
      MUSTER_ISOLATION: 'none',
      MUSTER_CODING_AGENT: join(folder, 'coder.yaml'),
      WORKSPACE_DIR: join(folder, `${isMoved && count}`),
    };
    const env = { ...process.env, ...environmentOf(w), ...own };
    const child = spawn(process.execPath, [...program, 'feature-dev'], { env, stdio: ['ignore', 'ignore', 'inherit'] });
    child.once('exit', () => worker === child && start(count + 1));
    worker = child;
  };
  start(0);
}

async function stopWorker(): Promise<void> {
  const child = worker;
  worker = undefined;
  if (child?.kill('SIGTERM')) await once(child, 'exit');
}

const file = fc.constantFrom('a.txt', 'b.txt', 'src/c d.txt', 'cache/e');
const edit = fc.oneof(
  fc.record({ append: fc.tuple(file, fc.constantFrom('x\n', 'y\r\n', 'é')) }),
  fc.record({ copy: fc.tuple(file, file) }),
  fc.record({ remove: file }),
);
const turns = fc.array(fc.array(edit, { minLength: 1, maxLength: 4 }), { minLength: 2, maxLength: 3 });

/** What one uninterrupted process would leave. */
function expectedFiles(actions: readonly Action[], start: Record<string, string>) {
  const files = new Map(Object.entries(start));
  for (const { append, copy, remove } of actions as { append?: string[]; copy?: string[]; remove?: string }[]) {
    if (append) files.set(append[0]!, (files.get(append[0]!) ?? '') + append[1]);
    if (copy) files.set(copy[1]!, files.get(copy[0]!) ?? 'absent');
    if (remove) files.delete(remove);
  }
  files.delete('cache/e');
  return Object.fromEntries(files);
}

it.each(
  sampleOf([
    ['and continues on another machine', true],
    ['on one machine', false],
  ]),
)('gives the same commit if its agent is killed after each turn, %s', async (_, isMoved) => {
  const property = fc.property(turns, async (edits) => {
    // Each kill comes after the previous turn was recorded, and after this one has changed files and spoken.
    const actions = edits.flatMap((some, i): Action[] => [
      ...some,
      { say: `${i};` },
      ...(i === 0 ? [] : [{ detach: 1 }, { killAgentOnce: 1 }]),
      { cost: 1 },
      { end: i === edits.length - 1 ? 'end_turn' : 'max_turn_requests' },
    ]);
    const { command, seen } = await aScript(actions);
    const start = { 'a.txt': 'a\n', '.gitignore': 'cache/\n' };
    const repo = await aRepository(start);
    await startWorker({ command, session: { paths: ['.scripted'], cost: 'per-session' } }, isMoved);
    try {
      const task = await w.client.submit(implementContract, { repo, request: 'Edit', push: true });
      const change = await w.client.result(task);
      expect(await filesOf(change)).toEqual(expectedFiles(actions, start));
      expect(await git(repo, ['rev-list', '--count', `main..${change.branch}`], never)).toBe('1\n');
      expect(change).toMatchObject({ turns: edits.length, usage: { usd: edits.length } });
      expect(seen('prompt')).toHaveLength(2 * edits.length - 1);
      if (!isMoved) expect(new Set(seen('session')).size).toBe(1);
      expect(textOf(await chunksOf(w.client, task.id))).toBe(edits.map((_, i) => `${i};`).join(''));
      await eventually(
        async () => seen<number[]>('pids').flat().filter(isRunning),
        (left) => left.length === 0,
      );
    } finally {
      await stopWorker();
    }
  });
  await fc.assert(property, { numRuns: caseCount(2), endOnFailure: true });
});

it('asks again if its agent is killed during an approval, and withdraws the first question', async () => {
  const { command, seen } = await aScript([{ call: { command: 'publish' } }, { write: ['b.txt', 'b'] }]);
  await startWorker({ command });
  const task = await w.client.submit(implementContract, { repo: await aRepository({ a: '' }), request: 'Add b' });
  const first = await aQuestion(w.client, 'publish');
  worker!.kill('SIGKILL');
  const [key] = await eventually(
    async () => (await w.client.approvals()).flatMap(({ questions }) => Object.keys(questions ?? {})),
    (keys) => keys.length === 1 && keys[0] !== first.key,
  );
  await w.client.approve(task, { key: key! });
  expect((await filesOf(await w.client.result(task)))['b.txt']).toBe('b');
  expect(seen('ran')).toEqual(['publish']);
});
