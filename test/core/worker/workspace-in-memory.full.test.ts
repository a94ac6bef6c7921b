// The files in context.workspace across waits, retries and agents, in memory on a manual clock.
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { type Context, capability, type Flow, workflow } from 'muster';
import type { MemoryBlobStore } from '../../../src/core/data/blobs/memory-store.js';
import { Restorer } from '../../../src/core/worker/workspace/restorer.js';
import { eventually } from '../../support/eventually.js';
import { caseCount } from '../../support/seeds.js';
import {
  delay,
  final,
  HOUR,
  offer,
  outcome,
  replay,
  result,
  start,
  stopAgents,
  useManualWorld,
  world,
} from './manual-workflows.js';

useManualWorld();

const parent = fs.mkdtempSync(join(tmpdir(), 'workspace-'));
let root: string;
/** For the agents that start afterwards. */
const configure = (settings: object) =>
  Object.assign(world.client.instance, { config: { ...world.client.instance.config, ...settings } });
const blobs = () => (world.client.instance.ports.blobStore as MemoryBlobStore).blobs;
const read = (...path: string[]): string => fs.readFileSync(join(...path), 'utf8');
beforeEach(() => {
  root = fs.mkdtempSync(join(parent, 'root-'));
  configure({ WORKSPACE_DIR: root });
});
afterAll(() => fs.rmSync(parent, { recursive: true, force: true }));

/** Everything that code can see in a directory. */
function contentOf(directory: string): Record<string, unknown> {
  return Object.fromEntries(
    fs.readdirSync(directory).map((name) => {
      const path = join(directory, name);
      const stats = fs.lstatSync(path);
      if (stats.isSymbolicLink()) return [name, `-> ${fs.readlinkSync(path)}`];
      return [name, [stats.mode, stats.isDirectory() ? contentOf(path) : read(path)]];
    }),
  );
}

describe('generated programs', () => {
  const name = fc.constantFrom('a', '.git', `ü %0A\n${'long'.repeat(40)}`);
  const edit = fc.record({
    kind: fc.constantFrom('write', 'append', 'append', 'mkdir', 'remove', 'link', 'chmod', 'move'),
    path: fc.array(name, { minLength: 1, maxLength: 3 }),
    text: fc.constantFrom('x', 'y', ''),
  });
  type Edit = typeof edit extends fc.Arbitrary<infer T> ? T : never;
  const part = fc.record({
    where: fc.constantFrom('step', 'step', 'once', 'outside'),
    edits: fc.array(edit, { maxLength: 4 }),
    fault: fc.constantFrom('none', 'wait', 'throws after', 'throws inside'),
  });

  function apply(directory: string, { kind, path, text }: Edit): void {
    const kindOf = (at: string) => fs.lstatSync(at, { throwIfNoEntry: false });
    const remove = (at: string) => fs.rmSync(at, { recursive: true, force: true });
    let at = directory;
    for (const name of path.slice(0, -1)) {
      at = join(at, name);
      if (kindOf(at)?.isDirectory()) continue;
      remove(at);
      fs.mkdirSync(at);
    }
    at = join(at, path.at(-1)!);
    const found = kindOf(at);
    if (kind === 'chmod') return void (found && !found.isSymbolicLink() && fs.chmodSync(at, 0o750));
    if (kind === 'move') {
      remove(join(directory, 'moved'));
      return void (found && fs.renameSync(at, join(directory, 'moved')));
    }
    if (!(found?.isFile() && (kind === 'append' || kind === 'write'))) remove(at);
    if (kind === 'mkdir') fs.mkdirSync(at);
    else if (kind === 'link') fs.symlinkSync(text === 'x' ? '/no/such/file' : '../no such file', at);
    else if (kind !== 'remove') fs.writeFileSync(at, text, { flag: kind === 'append' ? 'a' : 'w' });
  }

  it.each(['workflow', 'handler'])(
    'a %s sees what an uninterrupted execution sees',
    async (kind) => {
      let number = 0;
      const property = fc.property(fc.array(part, { minLength: 2, maxLength: 7 }), async (parts) => {
        const plain = fs.mkdtempSync(join(root, 'plain-'));
        const expected = parts.map(({ edits }) => {
          for (const each of edits) apply(plain, each);
          return contentOf(plain);
        });
        const hasThrown = new Set<number>();
        const seen: [number, unknown][] = [];
        const code = async (context: Context, flow?: Flow) => {
          for (const [i, { where, edits, fault }] of parts.entries()) {
            const throwOnce = () => {
              if (hasThrown.size < hasThrown.add(i).size) throw new Error('interrupted');
            };
            const act = () => {
              for (const each of edits) apply(context.workspace, each);
              if (fault === 'throws inside') throwOnce();
            };
            if (where === 'outside') act();
            else await (where === 'step' && flow ? flow.step(`s${i}`, act) : context.once(`s${i}`, act));
            seen.push([i, contentOf(context.workspace)]);
            if (fault === 'wait') await context.sleep(`w${i}`, HOUR);
            if (fault === 'throws after') throwOnce();
          }
        };
        const contract = capability(`program-${++number}`, { retry: { max_attempts: 10 } });
        await offer(
          kind === 'workflow'
            ? workflow(contract, (_, flow) => code(flow.context, flow))
            : contract.handle((_, context) => code(context)),
        );
        await result(await start(contract.name));
        await stopAgents();
        expect(seen).toEqual(seen.map(([i]) => [i, expected[i]]));
      });
      await fc.assert(property, { numRuns: caseCount(40) });
    },
    60_000,
  );
});

it('keeps the paths in results valid on another agent, saves each file once, and leaves nothing behind', async () => {
  const inWorkflow = workflow('flow', async (_, flow) => {
    const path = await flow.step('write', () => {
      fs.writeFileSync(join(flow.context.workspace, 'a'), 'first');
      return join(flow.context.workspace, 'a');
    });
    await flow.step('read', () => read(path));
    await flow.approval('go');
    return [read(path), path.startsWith(flow.context.workspace)];
  });
  const inHandler = capability('handler').handle(async (_, { workspace, once, approval }) => {
    const { path } = await once('write', () => {
      fs.writeFileSync(join(workspace, 'a'), 'second');
      return { path: join(workspace, 'a'), padding: 'x'.repeat(100_000) };
    });
    await approval('go');
    return [read(path), read(workspace, 'a')];
  });
  await offer(inWorkflow, inHandler);
  const ids = [await start('flow'), await start('handler')];
  await stopAgents();
  await offer(inWorkflow, inHandler);
  for (const id of ids) await world.client.approve(id);
  expect([await result(ids[0]!), await result(ids[1]!)]).toEqual([
    ['first', true],
    ['second', 'second'],
  ]);
  expect([...blobs().keys()].filter((key) => key.includes('/artifact'))).toHaveLength(2);
  await eventually(
    () => fs.readdirSync(root),
    (left) => left.length === 0,
  );
});

it('stores and creates nothing for steps that do not use the workspace', async () => {
  await offer(workflow('idle', (_, flow) => flow.step('a', () => 1).then(() => flow.context.once('b', () => 2))));
  await result(await start('idle'));
  expect([blobs().size, fs.readdirSync(root)]).toEqual([0, []]);
});

it('keeps the files of a step when a concurrent step fails, and those of earlier tries of a step', async () => {
  await offer(
    workflow('both', async (_, flow) => {
      const { workspace, attempt } = flow.context;
      const download = () => {
        if (fs.existsSync(join(workspace, 'cached'))) return;
        fs.writeFileSync(join(workspace, 'cached'), '1');
        throw new Error('try again');
      };
      await flow.step('retried', download, { retry: { max_attempts: 2, base_ms: 10 } });
      await Promise.all([
        flow.step('slow', () => {
          fs.writeFileSync(join(workspace, 'slow'), '2');
          return delay(200);
        }),
        flow.step('failing', () => delay(100).then(() => (attempt === 1 ? Promise.reject(new Error('no')) : 0))),
      ]);
      return read(workspace, 'cached') + read(workspace, 'slow');
    }),
  );
  expect(await result(await start('both'))).toBe('12');
});

it('returns to the files of an earlier step with a restore, and shows them to undo', async () => {
  const seen: string[] = [];
  await offer(
    workflow('edit', async (_, flow) => {
      const file = join(flow.context.workspace, 'log');
      await flow.step('one', () => fs.appendFileSync(file, '1'), { undo: () => seen.push(read(file)) });
      await flow.step('two', () => {
        fs.appendFileSync(file, '2');
        seen.push(read(file));
      });
      await flow.approval('go');
      throw final('given up');
    }),
  );
  const id = await start('edit');
  await world.until(world.client.workflows.restoreCheckpoint(id, 'one'));
  await world.advance(5000);
  await world.client.approve(id);
  await world.advance(60_000);
  expect(seen).toEqual(['12', '12', '12']);
});

describe('files that cannot be saved', () => {
  const notSaved = {
    status: 'dead',
    error: { code: 'WORKSPACE_LOST', message: expect.stringMatching(/'big'.*cannot be saved.*MUSTER_MAX_WORKSPACE/) },
  };
  const write = ({ workspace }: Context) => fs.writeFileSync(join(workspace, 'big'), 'x'.repeat(20_000));
  beforeEach(() => configure({ MUSTER_MAX_WORKSPACE: 10_000 }));

  it('fail their step, which a replay runs again', async () => {
    const sent: number[] = [];
    const report = workflow('report', async (_, flow) => {
      await flow.step('write', () => write(flow.context));
      await flow.sleep('wait', HOUR);
      await flow.step('send', () => sent.push(read(flow.context.workspace, 'big').length));
    });
    await offer(report);
    const id = await start('report');
    expect(await world.client.task(id)).toMatchObject(notSaved);
    await stopAgents();
    configure({ MUSTER_MAX_WORKSPACE: 100_000 });
    await offer(report);
    await replay(id);
    await result(id);
    expect(sent).toEqual([20_000]);
  });

  it('fail their step, whose effect is undone', async () => {
    const undone: unknown[] = [];
    const book = (context: Context) => {
      write(context);
      return 'seat 7';
    };
    await offer(
      workflow('book', (_, flow) => flow.step('book', () => book(flow.context), { undo: (seat) => undone.push(seat) })),
    );
    expect(await outcome(await start('book'))).toMatchObject(notSaved);
    await world.advance(5000);
    expect(undone).toEqual(['seat 7']);
  });

  it('fail their once()', async () => {
    await offer(capability('write').handle((_, context) => context.once('write', () => write(context))));
    expect(await outcome(await start('write'))).toMatchObject(notSaved);
  });
});

describe('files that cannot be restored', () => {
  const lost = (why: RegExp) => ({
    status: 'dead',
    error: { code: 'WORKSPACE_LOST', message: expect.stringMatching(why) },
  });

  /** Starts a workflow that writes `repo/big` and `report`, and waits before it calls `use`. */
  async function waitingBefore(use: (workspace: string) => unknown, bytes = 20_000): Promise<string> {
    await offer(
      workflow('clone', async (_, flow) => {
        const { workspace } = flow.context;
        await flow.step('clone', () => {
          fs.mkdirSync(join(workspace, 'repo'));
          fs.writeFileSync(join(workspace, 'repo/big'), 'x'.repeat(bytes));
          fs.writeFileSync(join(workspace, 'report'), 'small');
        });
        await flow.step('build', () => fs.copyFileSync(join(workspace, 'repo/big'), join(workspace, 'repo/built')));
        await flow.sleep('wait', HOUR);
        const used = await flow.step('use', () => use(workspace));
        await flow.sleep('wait again', HOUR);
        return used;
      }),
    );
    return start('clone');
  }

  async function losingFilesBefore(use: (workspace: string) => unknown): Promise<string> {
    const id = await waitingBefore(use);
    for (const key of blobs().keys()) if (key.includes('/artifact')) blobs().delete(key);
    return id;
  }

  it.each<[string, (workspace: string) => unknown]>([
    ['reads', (workspace) => read(workspace, 'repo/big')],
    ['lists', (workspace) => fs.readdirSync(join(workspace, 'repo'))],
  ])('fail a step that %s their directory', async (_, use) => {
    expect(await outcome(await losingFilesBefore(use))).toMatchObject(lost(/'repo' in its workspace.*Blob/));
  });

  it('fail a step that ignores the error, if the file system records access times', async () => {
    const link = join(root, 'link');
    fs.symlinkSync('link', link);
    fs.lutimesSync(link, 0, 0);
    fs.existsSync(link);
    const status = fs.lstatSync(link).atimeMs > 0 ? 'dead' : 'completed';
    const id = await losingFilesBefore((workspace) => fs.existsSync(join(workspace, 'repo/built')));
    expect(await outcome(id)).toMatchObject({ status });
  });

  it('do not affect a step that replaces them', async () => {
    const id = await losingFilesBefore((workspace) => {
      fs.unlinkSync(join(workspace, 'repo'));
      fs.mkdirSync(join(workspace, 'repo'));
      return fs.readdirSync(join(workspace, 'repo'));
    });
    expect(await result(id)).toEqual([]);
  });

  it('fail the task if their blob is gone, until it is back', async () => {
    const id = await waitingBefore((workspace) => read(workspace, 'report'));
    const backup = [...blobs()].filter(([key]) => key.includes('/artifact'));
    for (const [key] of backup) blobs().delete(key);
    expect(await outcome(id)).toMatchObject(lost(/'report' in its workspace.*Blob/));
    for (const [key, content] of backup) blobs().set(key, content);
    await replay(id);
    expect(await result(id)).toBe('small');
  });

  it('are simply absent if saving is switched off', async () => {
    configure({ MUSTER_MAX_WORKSPACE: 0 });
    expect(await result(await waitingBefore((workspace) => fs.readdirSync(workspace)))).toEqual([]);
  });
});

it.each([
  [[{ kind: 'directory', path: '../runtime/outside/made', mode: 0o755 }], []],
  [
    [
      { kind: 'link', path: 'link', target: '../runtime/outside', mode: 0o777 },
      { kind: 'directory', path: 'link/made', mode: 0o755 },
    ],
    [],
  ],
  [[], ['../runtime/outside/kept']],
] as const)('changes nothing outside the workspace for the entries %j and removals %j', (entries, removed) => {
  fs.mkdirSync(join(root, 'outside/kept'), { recursive: true });
  fs.mkdirSync(join(root, 'own'));
  const restorer = new Restorer(join(root, 'own'));
  restorer.apply({ id: '1', written: [], removed: [...removed], entries });
  expect([fs.readdirSync(join(root, 'outside')), restorer.isMissing('.')]).toEqual([['kept'], true]);
});
