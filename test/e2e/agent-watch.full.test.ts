// `muster agent run --watch` follows imports out of the agent's folder, and explains errors of package.json.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, realpathSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { eventually } from '../support/eventually.js';

jest.setTimeout(120_000);

const root = resolve(__dirname, '../..');
const cleanups: (() => Promise<void>)[] = [];
afterEach(() => Promise.all(cleanups.splice(0).map((clean) => clean())));

/** Runs `entry` in a new project, in memory. */
function project(entry: string, files: Record<string, string>, env: Record<string, string> = {}) {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'muster-imports-')));
  /** Saves by rename, as many editors do. */
  const save = (name: string, text: string): void => {
    const file = join(folder, name);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(`${file}~`, text);
    renameSync(`${file}~`, file);
  };
  for (const [name, text] of Object.entries({ 'package.json': '{}', ...files })) save(name, text);
  mkdirSync(join(folder, 'node_modules'), { recursive: true });
  symlinkSync(root, join(folder, 'node_modules/muster'));
  symlinkSync(join(folder, 'packages/shared'), join(folder, 'node_modules/shared'));
  const args = [join(root, 'bin/muster.cjs'), 'agent', 'run', entry, '--watch'];
  const child = spawn(process.execPath, args, { cwd: folder, env });
  const closed = once(child, 'close');
  let unread = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (text) => {
      unread += text;
    });
  cleanups.push(async () => {
    child.kill('SIGTERM');
    await closed;
    rmSync(folder, { recursive: true });
  });
  /** Resolves to the output from the previous call up to `text`. */
  async function printed(text: string): Promise<string> {
    await eventually(
      () => unread,
      (all) => all.includes(text),
    );
    const read = unread.slice(0, unread.indexOf(text) + text.length);
    unread = unread.slice(read.length);
    return read;
  }
  return {
    folder,
    save,
    printed,
    /** Each agent names its capability after what it has imported. */
    offered: async () => /offers (\S+);/.exec(await printed('watching for changes'))![1],
    failure: () => printed('reloaded after the next change'),
  };
}

const esm = (imports: string, name: string): string =>
  `import { capability } from 'muster'; ${imports}; export default capability(${name}).handle(() => 1);`;
const cjs = (name: string): string => `module.exports = require('muster').capability(${name}).handle(() => 1);`;

it('follows indirect, JSON, dynamic and workspace imports of an ES module', async () => {
  const { save, offered, printed } = project('agent/a.mjs', {
    'agent/a.mjs': esm(
      `import a from '../lib/a.mjs'; import shared from 'shared'; import data from '../data.json' with { type: 'json' };
       setImmediate(async () => console.log('late', (await import('../lib/' + 'late.mjs')).default))`,
      "[a, shared, data].join('-')",
    ),
    'lib/a.mjs': "export { default } from '../deep/b.cjs';",
    'deep/b.cjs': "module.exports = require('./c');",
    'deep/c.js': "module.exports = 'c1';",
    'lib/late.mjs': 'export default 1;',
    'data.json': '"d1"',
    'packages/shared/package.json': '{ "type": "module", "exports": "./main.js" }',
    'packages/shared/main.js': "export default 's1';",
  });
  await printed('late 1');
  save('lib/late.mjs', 'export default 2;');
  await printed('late 2');
  save('deep/c.js', "module.exports = 'c2';");
  await printed('offers c2-s1-d1');
  await printed('watching for changes');
  save('packages/shared/main.js', "export default 's2';");
  expect(await offered()).toBe('c2-s2-d1');
  save('data.json', '"d2"');
  expect(await offered()).toBe('c2-s2-d2');
});

it('follows an import that is added later, is missing, and then is broken', async () => {
  const { save, offered, failure, printed } = project('agent/a.mjs', { 'agent/a.mjs': esm('', "'first'") });
  expect(await offered()).toBe('first');
  save('agent/a.mjs', esm("import name from '../.new/deep/name.mjs'", 'name'));
  expect(await failure()).toContain('Next: correct the import path');
  save('.new/deep/name.mjs', 'export default (;');
  expect(await failure()).toContain('SyntaxError');
  save('.new/deep/name.mjs', "export default 'repaired';");
  expect(await offered()).toBe('repaired');
  // The folder's watcher and the poll both notice this change.
  save('agent/a.mjs', esm("import name from '../.new/deep/name.mjs'", "name + '2'"));
  await printed('offers repaired2');
  save('.new/deep/name.mjs', "export default 'last';");
  expect((await printed('offers last2')).match(/changed/g)).toHaveLength(1);
});

it('follows require() of TypeScript, and of a workspace package that is not built yet', async () => {
  const { folder, save, offered, failure } = project(
    'app/agent/a.cjs',
    {
      'app/package.json': '{}',
      'app/agent/a.cjs': cjs("require('shared') + require('../../lib/name').name"),
      'packages/shared/package.json': '{ "main": "dist/main.js" }',
    },
    { NODE_OPTIONS: `-r ${join(root, 'test/support/register.cjs')}` },
  );
  await failure();
  save('packages/shared/dist/main.js', "module.exports = 'built';");
  await failure();
  save('lib/name.ts', "export const name: string = '1';");
  expect(await offered()).toBe('built1');
  rmSync(join(folder, 'lib'), { recursive: true });
  await failure();
  save('lib/name.ts', "export const name: string = '2';");
  expect(await offered()).toBe('built2');
});

it('names package.json if that is at fault, and reloads when it is corrected', async () => {
  const { folder, save, offered, failure } = project('agent/a.js', {
    'package.json': '{ "type": "commonjs" }',
    'agent/a.js': esm('', "'loaded'"),
  });
  expect(await failure()).toContain(`Next: set "type": "module" in ${join(folder, 'package.json')}.`);
  save('package.json', '{ "type": "module", }');
  expect(await failure()).toContain('Next: correct that package.json');
  save('package.json', '{ "type": "module" }');
  expect(await offered()).toBe('loaded');
  save('agent/a.js', cjs("'loaded'"));
  expect(await failure()).toContain('or remove "type": "module"');
});
