// The import order of src/, as docs/internals/architecture.md describes it. Type imports, import() and require() count.
import { readdirSync, readFileSync } from 'node:fs';
import { posix, resolve } from 'node:path';

/**
 * A file may import from its own folder and from earlier ones. Since the order is total, folders cannot form a cycle.
 */
const FOLDERS = [
  'base',
  'wire',
  'features',
  'telemetry',
  'manager',
  'client',
  'agent',
  'ai',
  'a2a',
  'planner',
  'reference',
  'operations',
  'api',
  'dashboard',
  'mcp',
  'local',
  'cli',
  'testing',
  'index.ts',
  // Last, because its packages are optional and nothing may load it.
  'langgraph',
];

/** The same rule within src/features/. */
const FEATURES = [
  'declarations',
  'journal',
  'blobs',
  'values',
  'events',
  'breakers',
  'registry',
  'access',
  'requests',
  'locks',
  'costs',
  'budgets',
  'models',
  // One layer: a script that changes a task also updates its limits or its schedule, and so does the memory store.
  // A script that stores chunks marks their task.
  'tasks limits schedules output',
  'artifacts',
  'dead-letters',
  'audit',
  'throughput',
  'threads',
  'handoffs',
  'votes',
  'patterns',
  'coordination',
  'sessions',
  'graphs',
  'workflows',
  'triggers',
  'exposure',
  'autonomy',
  'overview',
  'search',
  'approvals',
  'notifications',
  'executions',
  'details',
  'partitions',
  'composition',
];

/** Imports against the order of the features, each with its reason. */
const FEATURE_EXCEPTIONS: Readonly<Record<string, string>> = {
  'features/dead-letters/plan.ts -> features/workflows/forgotten-steps.ts':
    'only the workflow history shows which steps a late replay repeats',
};

/** A feature receives the process's services and stores as an argument, so it may import these types. */
const COMPOSITION_TYPES = ['features/instance.ts', 'features/stores.ts'];
const DECLARATION = /^features\/(.+\/(contract|errors|events|metrics|keys)|catalog|emitter|spans)\.ts$/;
const MEMORY_IMPLEMENTATION = /^testing\/|^features\/tasks\/memory\/|\/memory-stores?\.ts$/;

const src = resolve(__dirname, '../../src');
const files = readdirSync(src, { recursive: true, encoding: 'utf8' })
  .map((path) => path.replaceAll('\\', '/'))
  .filter((file) => /\.tsx?$/.test(file));

const IMPORT =
  /(?:^(?:import|export) (type )?(?:[^;'=]*? from )?|(typeof )?\b(?:import|require)\(\s*)'(\.[^']+)\.js'/gm;

/** The relative imports of a file, without extensions. */
const importsOf = (text: string) =>
  [...text.matchAll(IMPORT)].map(([, type, typeOf, path]) => ({ path: path!, isType: Boolean(type ?? typeOf) }));

const imports = files.flatMap((file) =>
  importsOf(readFileSync(resolve(src, file), 'utf8')).map(({ path, isType }) => {
    const base = posix.join(posix.dirname(file), path);
    return { file, target: files.includes(`${base}.tsx`) ? `${base}.tsx` : `${base}.ts`, isType };
  }),
);

const folderOf = (file: string): string => file.split('/')[0]!;

function featureOf(file: string): string {
  if (DECLARATION.test(file)) return 'declarations';
  const [, feature, ...rest] = file.split('/');
  return rest.length === 0 ? 'composition' : feature!;
}

const folderRank = (file: string): number => FOLDERS.indexOf(folderOf(file));
const featureRank = (file: string): number => FEATURES.findIndex((layer) => layer.split(' ').includes(featureOf(file)));
const isFeature = (file: string): boolean => folderOf(file) === 'features';

/** The matching imports as 'file -> target'. */
const importsWhere = (matches: (each: (typeof imports)[number]) => boolean): string[] =>
  [...new Set(imports.filter(matches).map(({ file, target }) => `${file} -> ${target}`))].sort();

it.each([
  ["import { a } from './a.js';", false],
  ["import {\n  a,\n  type B,\n} from './a.js';", false],
  ["import type {\n  A,\n} from './a.js';", true],
  ["import './a.js';", false],
  ["export * from './a.js';", false],
  ["export type { A } from './a.js';", true],
  ["const { a } = await import('./a.js');", false],
  ["const { a } = require('./a.js');", false],
  ["type A = typeof import('./a.js');", true],
])('recognizes the import in %j', (text, isType) => {
  expect(importsOf(text)).toEqual([{ path: './a', isType }]);
});

it('resolves every import, including the require() calls that the compiler does not check', () => {
  // That file holds the source of a sample repository in strings.
  const isSample = (file: string) => file === 'reference/demo-files.ts';
  expect(importsWhere(({ file, target }) => !files.includes(target) && !isSample(file))).toEqual([]);
});

it('has a position for every folder and feature', () => {
  expect([...new Set(files.map(folderOf))].sort()).toEqual([...FOLDERS].sort());
  expect([...new Set(files.filter(isFeature).map(featureOf))].sort()).toEqual(FEATURES.join(' ').split(' ').sort());
});

it('has no import of a later folder, and therefore no cycle between folders', () => {
  expect(importsWhere(({ file, target }) => folderRank(target) > folderRank(file))).toEqual([]);
});

it('has no import of a later feature', () => {
  const upward = importsWhere(({ file, target, isType }) => {
    if (!isFeature(file) || !isFeature(target) || (isType && COMPOSITION_TYPES.includes(target))) return false;
    return featureRank(target) > featureRank(file);
  });
  expect(upward).toEqual(Object.keys(FEATURE_EXCEPTIONS).sort());
});

it('imports the memory task store only from memory implementations and src/testing/', () => {
  const isMemoryStore = (file: string) => file.startsWith('features/tasks/memory/');
  expect(importsWhere(({ file, target }) => isMemoryStore(target) && !MEMORY_IMPLEMENTATION.test(file))).toEqual([]);
});

it('imports the local servers only from the CLI', () => {
  const mayUse = (file: string) => ['local', 'cli'].includes(folderOf(file));
  expect(importsWhere(({ file, target }) => folderOf(target) === 'local' && !mayUse(file))).toEqual([]);
});
