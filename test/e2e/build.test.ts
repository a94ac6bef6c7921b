// Programs use dist/ in other ways than through the package's exports.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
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

it('the exports load from their paths in release 0.2.0', () => {
  const program = `
    import { createRequire } from 'node:module';
    import { pathToFileURL } from 'node:url';
    const require = createRequire(process.argv[1]);
    for (const name of ['a2a', 'ai', 'chat', 'chat/browser', 'coding', 'langgraph', 'testing']) {
      const current = require('muster/' + name);
      const earlier = await import(pathToFileURL(require.resolve('./dist/' + name)));
      console.log(name, Object.keys(current).every((key) => earlier[key] === current[key]));
    }`;
  expect(node('--input-type=module', '--eval', program, join(ROOT, 'package.json'))).toMatch(/^(\S+ true\n){7}$/);
});

it.each([
  ['agent/lease/lease-thread.js', 'core/runtime/agent/lease/lease-thread.js'],
  ['chat/browser/index.d.ts', 'integrations/chat/browser/index.js'],
  ['langgraph/index.d.mts', 'integrations/langgraph/index.mjs'],
])('dist/%s forwards to dist/%s', (earlier, current) => {
  const file = join(ROOT, 'dist', earlier);
  const [, target] = readFileSync(file, 'utf8').split("'");
  expect(join(dirname(file), target!)).toBe(join(ROOT, 'dist', current));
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
