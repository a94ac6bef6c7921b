// Most tests read the Lua files from src/, whereas users run the copies that the build embeds.
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import '../../src/app/catalog.js';
import { scripts } from '../../src/core/queue/tasks/redis/scripts.js';

it('the build has the same task scripts as the sources', () => {
  const built = JSON.stringify(join(__dirname, '../../dist/core/queue/tasks/redis/scripts.js'));
  const program = `Object.values(require(${built}).scripts).map(({ name, digest }) => name + ' ' + digest).join()`;
  const printed = execFileSync(process.execPath, ['-p', program], { encoding: 'utf8' });
  expect(printed.trim().split(',')).toEqual(Object.values(scripts).map(({ name, digest }) => `${name} ${digest}`));
});
