// Node runs a TypeScript agent file itself, unless its project has tsx.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { typescriptFlags } from '../../../src/interfaces/cli/commands/agent/typescript-flags.js';
import { aFolder } from '../../support/muster-program.js';

it('needs no loader', () => {
  expect(typescriptFlags(join(aFolder(), 'agent.ts'))).toEqual([]);
});

it('uses the tsx of the project, and only for TypeScript', () => {
  const project = aFolder();
  mkdirSync(join(project, 'node_modules/tsx'), { recursive: true });
  writeFileSync(join(project, 'node_modules/tsx/index.js'), '');
  expect(typescriptFlags(join(project, 'agent.ts'))).toEqual(['--import', expect.stringMatching(/\/tsx\/index\.js$/)]);
  expect(typescriptFlags(join(project, 'agent.mjs'))).toEqual([]);
});
