// Static checks of the Dockerfile: the copied files exist in the build context, and the user and command are right.

import { execSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { builtinModules } from 'node:module';
import { join } from 'node:path';
import { REQUIRED_PACKAGES } from '../support/required-packages.js';
import { DEFAULT_PORTS, inFolder, ROOT, read } from './tools.js';

interface Step {
  readonly word: string;
  readonly rest: string;
}
interface Stage {
  readonly name: string;
  readonly from: string;
  readonly steps: readonly Step[];
}

function stagesOf(text: string): Stage[] {
  const stages: { name: string; from: string; steps: Step[] }[] = [];
  const lines = text
    .replace(/^#.*\n/gm, '')
    .replace(/\\\n/g, ' ')
    .split('\n')
    .filter((line) => line.trim() !== '');
  for (const line of lines) {
    const [, word, rest] = /^(\w+)\s+(.*)$/.exec(line)!;
    const from = word === 'FROM' ? /^(\S+)(?: AS (\w+))?$/.exec(rest!)! : undefined;
    if (from !== undefined) stages.push({ name: from[2] ?? '', from: from[1]!, steps: [] });
    else stages.at(-1)?.steps.push({ word: word!, rest: rest! });
  }
  return stages;
}

/** Whether the build context includes a path. Everything is excluded except for the '!' patterns. */
const isSent = (path: string, ignore: string): boolean =>
  ignore
    .split('\n')
    .some((line) => line === `!${path}` || (line.startsWith('!') && path.startsWith(`${line.slice(1)}/`)));

function problems(dockerfile: string, ignore: string): string[] {
  const stages = stagesOf(dockerfile);
  const found: string[] = [];
  const base = /^ARG NODE=(\S+)$/m.exec(dockerfile)?.[1] ?? '';
  if (!/^node:\d+-\w+-slim$/.test(base)) found.push(`the base ${base} is not pinned to a version`);
  for (const { name, from, steps } of stages) {
    const known = ['${NODE}', '${PYTHON}'].includes(from) || stages.some((stage) => stage.name === from);
    if (!known) found.push(`${from} is neither the base nor a stage`);
    for (const { word, rest } of steps) {
      if (word === 'ADD') found.push('ADD fetches and unpacks; COPY does not');
      if (word !== 'COPY' || rest.startsWith('--from=')) continue;
      for (const path of rest.split(' ').slice(0, -1)) {
        if (!existsSync(join(ROOT, path))) found.push(`${path} is not there`);
        else if (!isSent(path, ignore)) found.push(`${path} is kept back by .dockerignore`);
      }
    }
    // The user with which a final stage ends.
    if (['muster', 'agents', 'python'].includes(name)) {
      const user = steps.filter(({ word }) => word === 'USER').at(-1)?.rest ?? 'root';
      if (!/^[1-9]\d+:[1-9]\d+$/.test(user)) found.push(`${name} runs as ${user}`);
    }
  }
  const installs = [...dockerfile.matchAll(/npm (?:ci|install|i)\b[^\n&|]*/g)].map((match) => match[0]);
  for (const install of installs) {
    if (!install.startsWith('npm ci') || !install.includes('--ignore-scripts'))
      found.push(`${install} is not reproducible`);
  }
  const final =
    stages
      .find(({ name }) => name === 'dependencies')
      ?.steps.map(({ rest }) => rest)
      .join('\n') ?? '';
  if (!final.includes('--omit=dev')) found.push('the packages of development are in the image');
  return found;
}

const dockerfile = read('Dockerfile');
const ignore = read('.dockerignore');

it('is pinned, reproducible and non-root, and copies only existing files', () => {
  expect(problems(dockerfile, ignore)).toEqual([]);
  expect(stagesOf(dockerfile).map(({ name }) => name)).toEqual([
    'build',
    'dependencies',
    'muster',
    'agents',
    'python',
    '',
  ]);
  // The default target of `docker build .` is the platform image.
  expect(stagesOf(dockerfile).at(-1)!.from).toBe('muster');
});

it.each([
  ['node:26-bookworm-slim', 'node:latest', 'the base node:latest is not pinned to a version'],
  ['USER 10001:10001\n# The HTTP', 'USER node\n# The HTTP', 'muster runs as node'],
  ['USER 10001:10001\n# The agent', '# The agent', 'agents runs as root'],
  [' --omit=dev', '', 'the packages of development are in the image'],
  [
    'npm ci --ignore-scripts',
    'npm install --ignore-scripts',
    'npm install --ignore-scripts --no-audit --no-fund is not reproducible',
  ],
  ['COPY schemas', 'COPY shemas', 'shemas is not there'],
  ['COPY bin ./bin', 'COPY docs ./docs', 'docs is kept back by .dockerignore'],
  ['COPY bin', 'ADD bin', 'ADD fetches and unpacks; COPY does not'],
])('detects a mistake: %s -> %s', (right, wrong, problem) => {
  expect(dockerfile).toContain(right);
  expect(problems(dockerfile.replace(right, wrong), ignore)).toContain(problem);
});

it('keeps secrets and the rest of a checkout out of the build', () => {
  for (const path of [
    '.env',
    '.git/config',
    'node_modules/x',
    '.muster/env.json',
    'deploy/compose/.env',
    'test/x.ts',
  ]) {
    expect([path, isSent(path, ignore)]).toEqual([path, false]);
  }
});

it('includes every package that the program loads as a production dependency', () => {
  const found = JSON.parse(read('package.json')) as Record<string, Record<string, string>>;
  const installed = ['muster', ...REQUIRED_PACKAGES, ...Object.keys(found.optionalDependencies!)];
  const loaded = ['src', 'samples/src']
    .flatMap((folder) =>
      (readdirSync(join(ROOT, folder), { recursive: true }) as string[]).map((file) => join(folder, file)),
    )
    // The dashboard bundles its packages, and programs with graphs provide their own.
    .filter(
      (file) =>
        file.endsWith('.ts') && !/^src\/(interfaces\/dashboard|integrations\/langgraph(?!\/graphs))\//.test(file),
    )
    .flatMap((file) => {
      const code = read(file).replace(/(^|\s)\/\/.*$/gm, '');
      const words = /(?:^import (?!type)[^;]*?from|^import|(?<!typeof )\bimport\(|\brequire\()\s*'([^'.][^']*)'/gm;
      return [...code.matchAll(words)].map((match) => match[1]!);
    })
    .map((name) =>
      name
        .split('/')
        .slice(0, name.startsWith('@') ? 2 : 1)
        .join('/'),
    )
    .filter((name) => !/^(node:|#)/.test(name) && !builtinModules.includes(name));
  expect(loaded.length).toBeGreaterThan(10);
  expect([...new Set(loaded)].filter((name) => !installed.includes(name))).toEqual([]);
});

it('installs the packages of agents that use muster/ai, in their locked versions', () => {
  const { rest: command } = stagesOf(dockerfile)[1]!.steps.find(({ word }) => word === 'RUN')!;
  const { dependencies, devDependencies } = inFolder({ 'package.json': read('package.json') }, (cwd) => {
    execSync(command, { cwd });
    return JSON.parse(readFileSync(join(cwd, 'package.json'), 'utf8'));
  });
  expect(dependencies.ai).toBe(JSON.parse(read('package-lock.json')).packages['node_modules/ai'].version);
  expect(devDependencies).not.toHaveProperty('ai');
});

it('exposes the ports that the code listens on', () => {
  const exposed = stagesOf(dockerfile).flatMap(({ steps }) => steps.filter(({ word }) => word === 'EXPOSE'));
  expect(exposed.flatMap(({ rest }) => rest.split(' ').map(Number))).toEqual([
    DEFAULT_PORTS.api,
    DEFAULT_PORTS.metrics,
  ]);
});
