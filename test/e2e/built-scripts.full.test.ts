// Most tests read the Lua files from src/, whereas users run the copies that the build embeds.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { taskScripts } from '../support/task-scripts.js';

it('the build has the same task scripts as the sources', () => {
  const built = (path: string): string => `require(${JSON.stringify(join(__dirname, '../../dist', path))})`;
  const paths = JSON.stringify(taskScripts.map(({ path }) => path));
  const program = `${built('app/catalog.js')}; ${paths}.map((path) => path + ' ' + ${built('base/redis/script.js')}.loadScript('', path).digest).join()`;
  const printed = execFileSync(process.execPath, ['-p', program], { encoding: 'utf8' });
  expect(taskScripts.length).toBeGreaterThan(50);
  expect(printed.trim().split(',')).toEqual(taskScripts.map(({ path, digest }) => `${path} ${digest}`));
});

it('each digest in the build is that of the source which a process sends to Redis', () => {
  const program = `require('./dist/index.js');
    const { loadReader, loadScript } = require('./dist/base/redis/script.js');
    const digests = Object.entries(require('./dist/base/redis/digests.js').BUILT_DIGESTS);
    const sha = ({ source }) => require('node:crypto').hash('sha1', source);
    const wrong = digests.filter(([path, { plain, reader }]) => sha(loadScript('', path)) !== plain || sha(loadReader('', path)) !== reader);
    JSON.stringify({ count: digests.length, wrong })`;
  const printed = execFileSync(process.execPath, ['-p', program], { cwd: join(__dirname, '../..'), encoding: 'utf8' });
  const { count, wrong } = JSON.parse(printed);
  expect(count).toBeGreaterThanOrEqual(taskScripts.length);
  expect(wrong).toEqual([]);
});
