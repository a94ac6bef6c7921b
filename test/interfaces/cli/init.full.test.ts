// `muster init`: the files that it writes, and those that it leaves alone. test/e2e/init.full.test.ts runs the projects.
import { existsSync, linkSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { packInstallation, shippedFiles } from '../../../src/interfaces/cli/commands/init/installation.js';
import { aFolder, muster, root } from '../../support/muster-program.js';
import { tarEntries } from '../../support/tar-entries.js';

async function init(cwd: string, ...words: string[]) {
  const { ended, out, err } = muster(cwd, 'init', ...words);
  return { code: await ended, out: out(), err: err() };
}

const manifestIn = (folder: string) => JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));

it.each([
  ['chat', "Ann's Café Chat", 'ann-s-cafe-chat', `cd 'Ann'\\''s Café Chat' && `],
  ['worker', 'apps/Muster', 'muster-project', 'cd apps/Muster && '],
  ['python', undefined, 'muster-python', 'cd muster-python && '],
  ['fleet', undefined, 'muster-fleet', 'cd muster-fleet && '],
])('creates a %s project in %s', async (template, given, name, change) => {
  const cwd = aFolder();
  const { code, out } = await init(cwd, template, ...(given ? [given] : []), '--json');
  const { directory, files, next } = JSON.parse(out);
  expect({ code, next }).toEqual({ code: 0, next: `${change}npm install && npm run dev` });
  expect(files).toEqual(
    expect.arrayContaining(['.dockerignore', '.gitignore', 'AGENTS.md', 'Dockerfile', 'README.md']),
  );
  expect(files.filter((file: string) => !existsSync(join(directory, file)))).toEqual([]);
  expect(manifestIn(directory)).toMatchObject({ name, dependencies: { muster: 'file:vendor/muster.tgz' } });
  expect(existsSync(join(directory, 'vendor/muster-python/src/muster/py.typed'))).toBe(template === 'python');
  expect(tarEntries(join(directory, 'vendor/muster.tgz'))).toContain('package/dist/interfaces/cli/main.js');
});

it('adds a project to a directory with other files', async () => {
  const cwd = aFolder();
  writeFileSync(join(cwd, 'notes.txt'), 'mine');
  expect((await init(cwd, 'worker', '.')).out).toMatch(/Next: npm install && npm run dev\n$/);
  expect(readFileSync(join(cwd, 'notes.txt'), 'utf8')).toBe('mine');
});

it.each<[string, (file: string) => void, number]>([
  ['README.md', (file) => writeFileSync(file, 'mine'), 5],
  ['AGENTS.md', (file) => symlinkSync('missing', file), 5],
  ['vendor', (file) => writeFileSync(file, 'not a folder'), 2],
  // Only writing fails here, after the other files have been written.
  ['vendor', (file) => symlinkSync('missing', file), 2],
])('writes nothing if %s is in the way', async (name, create, code) => {
  const cwd = aFolder();
  create(join(cwd, name));
  const result = await init(cwd, 'worker', '.', '--json');
  expect(result).toMatchObject({ code, err: expect.stringContaining(name) });
  expect(JSON.parse(result.out).error.code).toBe('PROJECT_NOT_CREATED');
  expect(readdirSync(cwd)).toEqual([name]);
});

it('lists the templates if it is given another name', async () => {
  expect(await init(aFolder(), 'my-app')).toMatchObject({
    code: 2,
    err: expect.stringContaining('chat, worker, python, fleet'),
  });
});

it('packs hard links as files, and leaves out the secrets and caches of a checkout', async () => {
  const checkout = aFolder();
  const kept = ['deploy/compose/.env.example', 'dist/index.js'];
  const local = [
    'deploy/compose/.env',
    'deploy/k8s/base/users.env',
    'dist/.built',
    'examples/.muster/env.json',
    'a.txt',
  ];
  for (const path of [...kept, ...local]) {
    mkdirSync(dirname(join(checkout, path)), { recursive: true });
    writeFileSync(join(checkout, path), path);
  }
  writeFileSync(join(checkout, 'package.json'), JSON.stringify(manifestIn(root)));
  linkSync(join(checkout, 'dist/index.js'), join(checkout, 'dist/same.js'));
  const tarball = join(aFolder(), 'muster.tgz');
  writeFileSync(tarball, await packInstallation(shippedFiles(checkout), checkout));
  expect(tarEntries(tarball)).toEqual([...kept, 'dist/same.js', 'package.json'].map((path) => `package/${path}`));
});
