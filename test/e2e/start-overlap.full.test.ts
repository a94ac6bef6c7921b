// `npm start` in a clone without packages: it looks for the servers while it is still building.
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { aFolder, root, run } from '../support/muster-program.js';

it('searches for the servers during the build, and starts the demo after both', async () => {
  const clone = aFolder();
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(clone, path)), { recursive: true });
    writeFileSync(join(clone, path), text, { mode: 0o755 });
  };
  for (const path of ['scripts/start.cjs', 'scripts/install', 'src/base', 'src/interfaces/local', 'package.json'])
    cpSync(join(root, path), join(clone, path), { recursive: true });
  for (const folder of ['samples', 'patterns']) mkdirSync(join(clone, folder));
  write('scripts/install/build-packages.json', '[]');
  write('node_modules/.package-lock.json', '{ "packages": {} }');
  // The search runs this program. The build ends only then, so in sequence they would never finish.
  write('path/redis-server', `#!/bin/sh\ntouch "${clone}/searched"\necho v=8.0.0\n`);
  write('scripts/build.cjs', `setInterval(() => require('node:fs').existsSync('searched') && process.exit(), 20);`);
  write('dist/interfaces/cli/main.js', 'console.log(process.argv.slice(2).join(" ")); process.exit(7);');

  const environment = { PATH: `${join(clone, 'path')}:${process.env.PATH}`, MUSTER_INSTALL: 'never' };
  const { ended, out } = run(clone, ['scripts/start.cjs', '--once'], environment);
  expect([await ended, out()]).toEqual([7, 'demo --once\n']);
});
