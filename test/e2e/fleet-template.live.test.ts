// The tests of the template `fleet`, on this build and without a loader. init.full.test.ts runs the installed project.
import { cpSync, mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { aFolder, root, run } from '../support/muster-program.js';

it('plays three nights, and tries one handler', async () => {
  const project = aFolder();
  cpSync(join(root, 'templates/fleet'), project, { recursive: true });
  mkdirSync(join(project, 'node_modules'));
  symlinkSync(root, join(project, 'node_modules/muster'));
  symlinkSync(join(root, 'node_modules/zod'), join(project, 'node_modules/zod'));
  const { ended, out } = run(project, ['--test', '--test-reporter=tap', 'test/*.test.ts']);
  await ended;
  expect(out()).toMatch(/^# pass 4\n# fail 0\n# cancelled 0$/m);
}, 120_000);
