// How `npm start` and `npm test` install packages, with the real npm and a small private registry.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, utimesSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { aFolder, root, run } from '../support/muster-program.js';

const NAME = '@acme/tool';
const USUAL = '/acme/@acme/tool/-/tool-1.2.3.tgz';

function aTarball(): Buffer {
  const folder = aFolder();
  mkdirSync(join(folder, 'package'));
  writeFileSync(join(folder, 'package/package.json'), JSON.stringify({ name: NAME, version: '1.2.3' }));
  return execFileSync('tar', ['-cz', '-C', folder, 'package']);
}
const tarball = aTarball();
const integrity = `sha512-${createHash('sha512').update(tarball).digest('base64')}`;

/** With the package under its own name, which the build needs, and under another one. */
function aClone(): string {
  const clone = aFolder();
  const devDependencies = { [NAME]: '1.2.3', other: `npm:${NAME}@1.2.3` };
  const scripts = { prepare: 'test -d scripts' };
  const packages = {
    '': { devDependencies },
    [`node_modules/${NAME}`]: { version: '1.2.3', integrity },
    'node_modules/other': { name: NAME, version: '1.2.3', integrity },
  };
  writeFileSync(join(clone, 'package.json'), JSON.stringify({ devDependencies, scripts }));
  writeFileSync(join(clone, 'package-lock.json'), JSON.stringify({ lockfileVersion: 3, packages }));
  cpSync(join(root, 'scripts/install/prepare.cjs'), join(clone, 'scripts/install/prepare.cjs'));
  writeFileSync(join(clone, 'scripts/install/build-packages.json'), JSON.stringify([NAME]));
  return clone;
}

/** Installs from a registry that serves the package at `path`. `isDown`: the registry refuses connections. */
async function install(clone: string, path: string, { isDown = false, installer = 'installDependencies' } = {}) {
  const asked = new Set<string>();
  const registry = createServer(({ url, headers }, response) => {
    asked.add(url!);
    const versions = { '1.2.3': { version: '1.2.3', dist: { integrity, tarball: `http://${headers.host}${path}` } } };
    if (headers.authorization !== 'Bearer secret') response.writeHead(401).end('{}');
    else if (url === path) response.end(tarball);
    else if (decodeURIComponent(url!) === `/acme/${NAME}`) response.end(JSON.stringify({ name: NAME, versions }));
    else response.writeHead(404).end('{}');
  });
  await once(registry.listen(0, '127.0.0.1'), 'listening');
  const host = `127.0.0.1:${(registry.address() as AddressInfo).port}`;
  if (isDown) registry.close();
  writeFileSync(join(clone, '.npmrc'), `@acme:registry=http://${host}/acme/\n//${host}/:_authToken=secret\n`);
  const { ended, err } = run(clone, ['-e', `require('./scripts/install/prepare.cjs').${installer}()`], {
    npm_config_registry: `http://${host}/others/`,
    npm_config_cache: join(clone, '.npm'),
    npm_config_noproxy: '127.0.0.1',
    npm_config_fetch_retries: '0',
    npm_config_update_notifier: 'false',
  });
  const code = await ended;
  registry.close();
  return { code, said: err(), asked: [...asked] };
}

function expectInstalled(clone: string): void {
  expect(readdirSync(join(clone, 'node_modules')).sort()).toEqual(['.package-lock.json', '@acme', 'other']);
  for (const name of [NAME, 'other'])
    expect(readFileSync(join(clone, 'node_modules', name, 'package.json'), 'utf8')).toContain('1.2.3');
  expect(readFileSync(join(clone, 'package-lock.json'), 'utf8')).not.toContain('resolved');
}

it('installs packages only if they are missing or older than the lock file', async () => {
  const clone = aClone();
  expect(await install(clone, USUAL)).toMatchObject({ code: 0, asked: expect.arrayContaining([USUAL]) });
  expectInstalled(clone);
  expect(await install(clone, USUAL)).toEqual({ code: 0, said: '', asked: [] });

  mkdirSync(join(clone, 'node_modules/unused'));
  utimesSync(join(clone, 'node_modules/.package-lock.json'), 1, 1);
  expect(await install(clone, USUAL)).toMatchObject({ code: 0 });
  expectInstalled(clone);
});

describe('npm start', () => {
  const START = { installer: 'installBuildDependencies' };
  const drafts = (clone: string) => readdirSync(clone).filter((name) => name.startsWith('.packages-'));

  it('installs only the packages of the build, once', async () => {
    const clone = aClone();
    expect(await install(clone, USUAL, START)).toMatchObject({ code: 0 });
    expect(readdirSync(join(clone, 'node_modules')).sort()).toEqual(['.package-lock.json', '@acme']);
    expect(drafts(clone)).toEqual([]);
    expect(await install(clone, USUAL, START)).toEqual({ code: 0, said: '', asked: [] });
  });

  it('leaves the other packages to npm test, which keeps the present ones and the lock file', async () => {
    const clone = aClone();
    const lock = readFileSync(join(clone, 'package-lock.json'), 'utf8');
    await install(clone, USUAL, START);
    const marker = join(clone, 'node_modules', NAME, 'marker');
    writeFileSync(marker, '');

    expect(await install(clone, USUAL)).toMatchObject({ code: 0 });
    expectInstalled(clone);
    expect(existsSync(marker)).toBe(true);
    expect(readFileSync(join(clone, 'package-lock.json'), 'utf8')).toBe(lock);
    expect(await install(clone, USUAL)).toEqual({ code: 0, said: '', asked: [] });
  });

  it('keeps a complete installation complete when the lock file changes', async () => {
    const clone = aClone();
    await install(clone, USUAL);
    utimesSync(join(clone, 'node_modules/.package-lock.json'), 1, 1);
    expect(await install(clone, USUAL, START)).toMatchObject({ code: 0 });
    expectInstalled(clone);
  });

  it('removes what an interrupted installation has left', async () => {
    const clone = aClone();
    mkdirSync(join(clone, '.packages-killed'));
    expect(await install(clone, USUAL, START)).toMatchObject({ code: 0 });
    expect(drafts(clone)).toEqual([]);
  });

  it('leaves nothing behind if the installation fails', async () => {
    const clone = aClone();
    expect(await install(clone, USUAL, { ...START, isDown: true })).toMatchObject({ code: 1 });
    expect(drafts(clone)).toEqual([]);
    expect(existsSync(join(clone, 'node_modules'))).toBe(false);
  });
});

it('works with a registry that serves its tarballs at other paths', async () => {
  const clone = aClone();
  expect(await install(clone, '/files/7.tgz')).toMatchObject({ code: 0, said: expect.not.stringContaining('404') });
  expectInstalled(clone);
});

it('reports an unreachable registry once', async () => {
  const { code, said } = await install(aClone(), USUAL, { isDown: true });
  expect(code).toBe(1);
  expect(said.match(/code ECONNREFUSED/g)).toHaveLength(1);
  expect(said).toContain('npm ci failed');
});
