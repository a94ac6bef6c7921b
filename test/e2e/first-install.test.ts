// How `npm start` and `npm test` install packages in a fresh clone: the real npm, with a small registry of the test's own.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { aFolder, root, run } from '../support/muster-program.js';

const NAME = '@acme/tool';
const USUAL = '/npm/@acme/tool/-/tool-1.2.3.tgz';

function aTarball(): Buffer {
  const folder = aFolder();
  mkdirSync(join(folder, 'package'));
  writeFileSync(join(folder, 'package/package.json'), JSON.stringify({ name: NAME, version: '1.2.3' }));
  return execFileSync('tar', ['-cz', '-C', folder, 'package']);
}
const tarball = aTarball();
const integrity = `sha512-${createHash('sha512').update(tarball).digest('base64')}`;

/** With the package under its own name and under another one. */
function aClone(): string {
  const clone = aFolder();
  const dependencies = { [NAME]: '1.2.3', other: `npm:${NAME}@1.2.3` };
  const packages = {
    '': { dependencies },
    [`node_modules/${NAME}`]: { version: '1.2.3', integrity },
    'node_modules/other': { name: NAME, version: '1.2.3', integrity },
  };
  writeFileSync(join(clone, 'package.json'), JSON.stringify({ dependencies }));
  writeFileSync(join(clone, 'package-lock.json'), JSON.stringify({ lockfileVersion: 3, packages }));
  for (const file of ['prepare.cjs', 'first-install.cjs'])
    cpSync(join(root, 'scripts', file), join(clone, 'scripts', file));
  return clone;
}

/** Installs from a registry that has the package at `path`. */
async function install(clone: string, path: string) {
  const asked = new Set<string>();
  const registry = createServer(({ url, headers }, response) => {
    asked.add(url!);
    const versions = { '1.2.3': { version: '1.2.3', dist: { integrity, tarball: `http://${headers.host}${path}` } } };
    if (url === path) response.end(tarball);
    else if (decodeURIComponent(url!) === `/npm/${NAME}`) response.end(JSON.stringify({ name: NAME, versions }));
    else response.writeHead(404).end('{}');
  });
  await once(registry.listen(0, '127.0.0.1'), 'listening');
  const { ended, err } = run(clone, ['-e', `require('./scripts/prepare.cjs').installDependencies()`], {
    npm_config_registry: `http://127.0.0.1:${(registry.address() as AddressInfo).port}/npm/`,
    npm_config_cache: aFolder(),
    npm_config_noproxy: '127.0.0.1',
    npm_config_update_notifier: 'false',
  });
  const code = await ended;
  registry.close();
  return { code, said: err(), asked: [...asked] };
}

function expectInstalled(clone: string): void {
  for (const name of [NAME, 'other'])
    expect(readFileSync(join(clone, 'node_modules', name, 'package.json'), 'utf8')).toContain('1.2.3');
  expect(readFileSync(join(clone, 'package-lock.json'), 'utf8')).not.toContain('resolved');
  expect(readdirSync(clone).sort()).toEqual(['node_modules', 'package-lock.json', 'package.json', 'scripts']);
}

it('downloads nothing but the packages, also after an installation that was interrupted', async () => {
  const clone = aClone();
  mkdirSync(join(clone, '.install/node_modules/half'), { recursive: true });
  expect(await install(clone, USUAL)).toMatchObject({ code: 0, asked: [USUAL] });
  expectInstalled(clone);
  expect(await install(clone, USUAL)).toEqual({ code: 0, said: '', asked: [] });
});

it('asks a registry that has its files elsewhere', async () => {
  const clone = aClone();
  const installed = await install(clone, '/files/7.tgz');
  expect(installed).toMatchObject({ code: 0, said: expect.stringContaining('Trying again') });
  expectInstalled(clone);
});
