// A project can compile against the package without Node's types and without `skipLibCheck`. The other entry points
// need the types of their frameworks.
import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { exports as entryPoints } from '../../package.json';
import { aFolder } from '../support/muster-program.js';

const root = path.resolve(__dirname, '../..');

it("the declarations of the built package do not need Node's types", () => {
  const files = (['.', './adapter', './client', './testing'] as const).map((name) =>
    path.join(root, entryPoints[name].types),
  );
  const options = '--singleThreaded --ignoreConfig --strict --noEmit --target es2023 --module nodenext'.split(' ');
  const tsc = path.join(root, 'node_modules/typescript/bin/tsc');
  const { stdout, status } = spawnSync(process.execPath, [tsc, ...options, '--listFiles', ...files], {
    cwd: aFolder(),
    encoding: 'utf8',
  });
  // This checkout has Node's types, so a package that refers to them would compile here.
  const problems = stdout.split('\n').filter((line) => /error TS|@types\/node\/index/.test(line));
  expect({ status, problems }).toEqual({ status: 0, problems: [] });
}, 120_000);
