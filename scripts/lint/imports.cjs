// The import order of src/, as docs/internals/architecture.md describes it. Type imports, import() and require() count.
const { posix } = require('node:path');
const { differences } = require('./tree.cjs');

/**
 * A file may import from its own folder and from earlier ones. Since the order is total, folders cannot form a cycle.
 */
const FOLDERS = [
  'base',
  'wire',
  'core',
  'features',
  'telemetry',
  'manager',
  'client',
  'agent',
  'ai',
  'chat',
  'changes',
  'a2a',
  'planner',
  'repositories',
  'coding',
  'reference',
  'operations',
  'api',
  'dashboard',
  'mcp',
  'local',
  'testing',
  'cli',
  'index.ts',
  // Last, because its packages are optional and nothing may load it.
  'langgraph',
];

/** The same rule within src/features/. */
const FEATURES = [
  'declarations',
  'pending-work',
  'ledger',
  'journal',
  'blobs',
  'values',
  'events',
  'breakers',
  'registry',
  'access',
  'server-users',
  'requests',
  'locks',
  'costs',
  'budgets',
  'models',
  // One layer: a script that changes a task also updates its limits or its schedule, and so does the memory store.
  // A script that stores chunks marks their task.
  'tasks admission limits schedules output',
  'formats',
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
  'mismatches',
  'conversations',
  'triggers',
  'exposure',
  'autonomy',
  'overview',
  'search',
  'approvals',
  'outcomes',
  'notifications',
  'executions',
  'details',
  'partitions',
  'archive',
  'configuration',
  'recovery',
  'retention',
  'tenants',
  'composition',
];

/** Imports against the order of the features, each with its reason. */
const FEATURE_EXCEPTIONS = {
  'features/costs/read.ts -> features/budgets/abandoned.ts': 'a report first charges the calls of lost agents',
  'features/costs/read.ts -> features/budgets/tenant.ts': 'those calls are reserved in the budget of their tenant',
  'features/tasks/replay/ancestry.ts -> features/workflows/history-summary.ts':
    'only the workflow history shows whether a dead task is still wanted',
  'features/dead-letters/plan.ts -> features/workflows/forgotten-steps.ts':
    'only the workflow history shows which steps a late replay repeats',
  'features/locks/client.ts -> features/tasks/untrusted/work.ts':
    'a handler that waits for a lock through a shared client lends its slots',
  'features/tasks/views/why.ts -> features/dead-letters/superseded.ts':
    'only the dead letters show whether a dead task needs a superseded one',
};

/** A feature receives the process's services and stores as an argument, so it may import these types. */
const COMPOSITION_TYPES = ['features/instance.ts', 'features/stores.ts', 'features/recovery/store.ts'];
const DECLARATION =
  /^features\/(.+\/(contract|errors|events|metrics|keys)|archive\/refusal|catalog|emitter|spans)\.ts$/;
const MEMORY_IMPLEMENTATION = /^testing\/|^features\/(tasks|admission)\/memory\/|\/memory-stores?\.ts$/;

/** The core, without the files in its folders that serve modules. */
const CORE = new RegExp(
  `^(base|wire|core|agent|features/(${[
    'tasks|admission|limits|schedules|output|registry|breakers|locks|budgets|costs|ledger|journal|blobs|values|events',
    'dead-letters|formats|requests|access|pending-work|workflows|mismatches|artifacts|outcomes',
  ].join('|')}))/`,
);
const NOT_CORE =
  /^agent\/(http\/|agent\.|define)|(patterns|graph-thread|erased|stranded|model-steps|tool-(calls|failures))\.ts$/;
const isCore = (file) => CORE.test(file) && !NOT_CORE.test(file);

/** Holds the source of a sample repository in strings. */
const SAMPLE = 'reference/demo-files.ts';
const IMPORT =
  /(?:^(?:import|export) (type )?(?:[^;'=]*? from )?|(typeof )?\b(?:import|require)\(\s*)'(\.[^']+)\.js'/gm;

const folderOf = (file) => file.split('/')[0];
const isFeature = (file) => folderOf(file) === 'features';
const folderRank = (file) => FOLDERS.indexOf(folderOf(file));
const featureRank = (file) => FEATURES.findIndex((layer) => layer.split(' ').includes(featureOf(file)));

function featureOf(file) {
  if (DECLARATION.test(file)) return 'declarations';
  const [, feature, ...rest] = file.split('/');
  return rest.length === 0 ? 'composition' : feature;
}

function importsLaterFeature({ file, target, isType }) {
  if (!isFeature(file) || !isFeature(target) || (isType && COMPOSITION_TYPES.includes(target))) return false;
  return featureRank(target) > featureRank(file);
}

module.exports = function lintImports(tree) {
  const files = tree.files('src', /\.tsx?$/).map((file) => posix.relative('src', file));
  const known = new Set(files);
  const imports = files.flatMap((file) =>
    [...tree.read(`src/${file}`).matchAll(IMPORT)].map(([, type, typeOf, path]) => {
      const base = posix.join(posix.dirname(file), path);
      return { file, target: known.has(`${base}.tsx`) ? `${base}.tsx` : `${base}.ts`, isType: Boolean(type ?? typeOf) };
    }),
  );
  const importsWhere = (matches) => imports.filter(matches).map(({ file, target }) => `${file} -> ${target}`);

  return {
    'Every import must resolve, including the require() calls that the compiler does not check': importsWhere(
      ({ file, target }) => !known.has(target) && file !== SAMPLE,
    ),
    'Every folder needs a position in FOLDERS': differences(FOLDERS, files.map(folderOf)),
    'Every feature needs a position in FEATURES': differences(
      FEATURES.join(' ').split(' '),
      files.filter(isFeature).map(featureOf),
    ),
    'A file may not import from a later folder': importsWhere(
      ({ file, target }) => folderOf(file) !== 'core' && folderRank(target) > folderRank(file),
    ),
    'A feature may not import from a later feature, unless FEATURE_EXCEPTIONS lists the import': differences(
      Object.keys(FEATURE_EXCEPTIONS),
      importsWhere(importsLaterFeature),
    ),
    'The core may import only itself': differences(
      ['core/ports/client.ts -> client/client.ts', 'features/breakers/counted.ts -> features/catalog.ts'],
      importsWhere(({ file, target }) => isCore(file) && !isCore(target)),
    ),
    'Only memory implementations and src/testing/ may import the memory task store': importsWhere(
      ({ file, target }) => /^features\/(tasks|admission)\/memory\//.test(target) && !MEMORY_IMPLEMENTATION.test(file),
    ),
    'Only the CLI may import the local servers': importsWhere(
      ({ file, target }) => folderOf(target) === 'local' && !['local', 'cli'].includes(folderOf(file)),
    ),
  };
};
