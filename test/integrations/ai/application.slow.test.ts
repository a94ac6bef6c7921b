// A strict TypeScript application compiles against the built package and this project's version of the AI SDK.

import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { REQUIRED_PACKAGES } from '../../support/required-packages.js';
import { AI_VERSION } from './version.js';

const root = resolve(__dirname, '../../..');
const project = mkdtempSync(join(tmpdir(), 'muster-application-'));
afterAll(() => rmSync(project, { recursive: true }));

function link(name: string, target: string): void {
  const path = join(project, 'node_modules', name);
  mkdirSync(dirname(path), { recursive: true });
  symlinkSync(join(root, 'node_modules', target), path);
}

it('compiles', () => {
  // A copy, so that Muster's declarations find the application's `ai`, as they do after an installation.
  for (const name of ['package.json', 'dist'])
    cpSync(join(root, name), join(project, 'node_modules/muster', name), {
      recursive: true,
      filter: (path) => !/\.(js|map)$/.test(path),
    });
  for (const name of [...REQUIRED_PACKAGES, '@types/node']) link(name, name);
  for (const name of ['ai', '@ai-sdk/anthropic', '@ai-sdk/openai'])
    link(name, AI_VERSION === 7 ? name : name.replace(/^ai$|^@ai-sdk/, 'ai-6').replace('/', '-'));

  const compilerOptions = {
    module: 'nodenext',
    target: 'es2023',
    types: ['node'],
    strict: true,
    noUncheckedIndexedAccess: true,
    exactOptionalPropertyTypes: true,
    verbatimModuleSyntax: true,
    skipLibCheck: true,
    noEmit: true,
  };
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions, files: ['main.mts'] }));
  cpSync(join(__dirname, 'application.ts'), join(project, 'main.mts'));
  const tsc = join(root, 'node_modules/typescript/bin/tsc');
  const { status, stdout } = spawnSync(process.execPath, [tsc], { cwd: project, encoding: 'utf8' });
  expect({ status, stdout }).toEqual({ status: 0, stdout: '' });
});
