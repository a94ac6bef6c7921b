// Programs use dist/ in other ways than through the package's exports.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'esbuild';

const ROOT = join(__dirname, '../..');
const folder = mkdtempSync(join(tmpdir(), 'muster-bundle-'));
afterAll(() => rmSync(folder, { recursive: true }));

const node = (...args: string[]) =>
  execFileSync(process.execPath, args, { cwd: folder, encoding: 'utf8', env: {}, stdio: 'pipe' });

it('dist/cli/main.js is a program, and a module that runs nothing', () => {
  const main = join(ROOT, 'dist/cli/main.js');
  expect(node(main, '--version')).toBe(`${require('../../package.json').version}\n`);
  expect(node('--print', 'typeof require(process.argv[1]).main', main)).toBe('function\n');
});

it.each([
  ['cjs', 'client.cjs', ''],
  ['esm', 'client.mjs', `import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);`],
] as const)('a bundle in the format %s has the built-in patterns', async (format, file, js) => {
  const contents = `
    require('./dist/index.js').connect().then(async (client) => {
      await client.triggers.set({ name: 'vote', when: { topic: 'pr.opened' }, task: {}, pattern: 'majority_vote' });
      console.log(JSON.stringify(await client.triggers.list()));
      await client.close();
    });`;
  const stdin = { contents, resolveDir: ROOT };
  await build({ stdin, format, bundle: true, platform: 'node', banner: { js }, outfile: join(folder, file) });
  expect(node(file)).toContain('"pattern":"majority_vote"');
});
