// The import order of src/, as docs/internals/architecture.md describes it. Type imports, import() and require() count.
const { posix } = require('node:path');
const { differences } = require('./tree.cjs');

const below = (parent, names) => names.split(' ').map((name) => `${parent}/${name}`);

/**
 * A file may import from its own layer and from earlier ones, so layers cannot form a cycle. A layer is a path or a
 * list of paths, and a file belongs to the longest path that contains it.
 */
const LAYERS = [
  'base',
  'base/wire',

  ['core/ports', ...below('core', 'catalog.ts emitter.ts spans.ts')],
  ...below(
    'core/queue',
    'pending-work permissions ledger journal blobs values events breakers releases routes registry access requests locks',
  ),
  ...below('core/queue', 'costs budgets relays'),
  // One layer: a script that changes a task also updates its limits or its schedule.
  // A script that stores chunks marks their task.
  // The caller's context reads the marks of tasks, and new tasks inherit from it.
  ['core/context', ...below('core/queue', 'tasks admission backlog limits schedules output')],
  'core/queue/releases/redis-store.ts',
  ...below('core/queue', 'formats subscriptions dead-letters'),
  ...below('core/runtime', 'artifacts workflows mismatches outages outcomes'),
  below('core', 'stores.ts instance.ts'),
  'core/runtime/agent',
  'core/runtime/adapter',

  // The stores of integrations stand among the modules, because retention, erasure and the views cover their data.
  'app/catalog.ts',
  'app/redis-permissions.ts',
  ...below('integrations', 'ai/models ai/history ai/web langgraph/graphs'),
  ...below('modules', 'database dead-letters backlog'),
  ...below('modules/views', 'tree tasks why'),
  ...below('modules/views', 'audit throughput'),
  ...below('modules/collaboration', 'threads handoffs votes'),
  'modules/automation/patterns',
  ...below('modules/collaboration', 'coordination sessions'),
  'integrations/chat/conversations',
  ...below('modules/tenancy', 'server-users exposure tenants/erased.ts'),
  ...below('modules/automation', 'triggers autonomy releases'),
  // One layer: stuck work is reported as items of the overview.
  below('modules/views', 'backlog overview'),
  ...below('modules/views', 'search approvals'),
  'modules/automation/notifications',
  ...below('modules/views', 'executions details'),
  ...below('modules/storage', 'partitions archive configuration recovery retention'),
  'modules/tenancy/tenants',

  'app',
  ...below('app', 'telemetry manager'),
  // The operations that the client offers as methods. All others may call the client.
  'interfaces/http-agents/short-leases.ts',
  ...below('interfaces/operations', 'journaled.ts scoping.ts definition.ts task-filters.ts'),
  ...below('interfaces/operations', 'backlog.ts caps.ts queues.ts dead-letters.ts dead-letter-changes.ts sdk.ts'),
  'app/client',
  ...below('integrations', 'ai chat changes a2a repositories coding'),
  'app/agent',
  'app/planner',
  ...below('interfaces', 'client http-agents operations api dashboard mcp local testing cli'),
  'index.ts',
  // Last, because its packages are optional and nothing may load it.
  'integrations/langgraph',
];

/** Imports against that order, each with its reason. */
const EXCEPTIONS = {
  'modules/storage/partitions/join-stores.ts -> app/stores.ts': 'it joins every store that has partitions',
  'core/queue/costs/read.ts -> core/queue/budgets/abandoned.ts': 'a report first charges the calls of lost agents',
  'core/queue/costs/read.ts -> core/queue/budgets/tenant.ts': 'those calls are reserved in the budget of their tenant',
  'core/queue/tasks/replay/ancestry.ts -> core/runtime/workflows/history-summary.ts':
    'only the workflow history shows whether a dead task is still wanted',
  'core/runtime/workflows/events.ts -> core/queue/tasks/approvals/command.ts':
    'a log line suggests an approval, and one function builds all of those',
  'core/queue/locks/client.ts -> core/context/running-work.ts':
    'a handler that waits for a lock through a shared client lends its slots',
};

/** All that the core imports from the folders after it. */
const CORE_EXCEPTIONS = {
  'core/ports/client.ts -> app/client/client.ts': 'the type of `context.client`, which has every module',
  'core/queue/breakers/counted.ts -> app/catalog.ts': "a breaker ignores Muster's own error codes, of any module",
  'core/queue/tasks/attempts/begun-work.ts -> app/catalog.ts': "it rewords only Muster's own messages",
};

/** All that the modules import from app/. */
const MODULE_EXCEPTIONS = {
  'modules/automation/triggers/plan.ts -> app/catalog.ts': "Muster's own events, of any module, pass on no tenant",
  'modules/automation/triggers/views.ts -> app/catalog.ts': "a sample of one of Muster's own events has no `data`",
  'modules/storage/partitions/join-stores.ts -> app/stores.ts': 'it joins every store that has partitions',
  'modules/tenancy/server-users/redis-users.ts -> app/catalog.ts': 'the users of Redis get a rule for every key',
};

/** A feature of the core receives the process's services and stores as an argument, so it may import these types. */
const COMPOSITION_TYPES = /^core\/(instance|stores)\.ts$/;
/** The folders of features, each of which has a store or rules of its own. */
const FEATURE = /^(core\/(?!runtime\/agent)|modules\/|integrations\/\w+\/(models|graphs|conversations)\/)/;
/** These files of a feature only declare names and schemas, and belong to the layer of their catalog. */
const DECLARATION = /\/(contract|errors|events|metrics|keys)\.ts$/;

/** All that an integration may import from the runtime, each file with the integrations that may. */
const ADAPTER_ENTRIES = {
  'core/runtime/adapter/index.ts': 'integrations/',
  'core/runtime/adapter/history.ts': 'integrations/',
  'core/runtime/adapter/trials.ts': 'integrations/changes/',
};
const bypassesAdapter = ({ file, target }) =>
  file.startsWith('integrations/') &&
  target.startsWith('core/runtime/') &&
  !(target in ADAPTER_ENTRIES && file.startsWith(ADAPTER_ENTRIES[target]));

/** The sandbox of a check creates an instance of its own. */
const importsInstance = ({ file, target }) =>
  file.startsWith('integrations/') &&
  /^(core|app)\/(instance|stores)\.ts$/.test(target) &&
  file !== 'integrations/changes/sandbox.ts';

const IMPORT =
  /(?:^(?:import|export) (type )?(?:[^;'=]*? from )?|(typeof )?\b(?:import|require)\(\s*)'(\.[^']+)\.js'/gm;

const RANKS = new Map(LAYERS.flatMap((layer, rank) => [layer].flat().map((path) => [path, rank])));
const isCore = (file) => /^(base|core)\//.test(file);
const leavesCore = ({ file, target }) => isCore(file) && !isCore(target);

/** The path of LAYERS that contains a file, or else the file's folder. */
function layerOf(file) {
  for (let path = file; path !== '.'; path = posix.dirname(path)) if (RANKS.has(path)) return path;
  return posix.dirname(file);
}

function rank(file) {
  if (FEATURE.test(file) && DECLARATION.test(file))
    return RANKS.get(isCore(file) ? 'core/catalog.ts' : 'app/catalog.ts');
  return RANKS.get(layerOf(file));
}

function breaksOrder({ file, target, isType }) {
  if (isType && COMPOSITION_TYPES.test(target) && !file.startsWith('base/')) return false;
  return !leavesCore({ file, target }) && rank(target) > rank(file);
}

const topFolder = (file) => file.split('/')[0];

/** Whether an import from a later layer of another top-level folder leads back to the importing file. */
function closesCycle({ file, target }, targetsByFile) {
  if (topFolder(file) === topFolder(target) || rank(target) <= rank(file)) return false;
  const reached = new Set([target]);
  for (const each of reached) for (const next of targetsByFile.get(each) ?? []) reached.add(next);
  return reached.has(file);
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
  const targetsByFile = new Map(files.map((file) => [file, []]));
  for (const { file, target } of imports) targetsByFile.get(file).push(target);
  const importsWhere = (matches) => imports.filter(matches).map(({ file, target }) => `${file} -> ${target}`);

  return {
    'Every import must resolve, including the require() calls that the compiler does not check': importsWhere(
      ({ target }) => !known.has(target),
    ),
    'Every folder needs a position in LAYERS': differences([...RANKS.keys()], files.map(layerOf)),
    'The core may import only itself and base/. Declare what it needs in core/ports/': differences(
      Object.keys(CORE_EXCEPTIONS),
      importsWhere(leavesCore),
    ),
    'A module may not import app/. Declare what it needs in its ports.ts': differences(
      Object.keys(MODULE_EXCEPTIONS),
      importsWhere(({ file, target }) => file.startsWith('modules/') && target.startsWith('app/')),
    ),
    'A file may not import from a later layer, unless EXCEPTIONS lists the import': differences(
      Object.keys(EXCEPTIONS),
      importsWhere(breaksOrder),
    ),
    'Even a listed exception may not close a cycle between top-level folders': importsWhere((each) =>
      closesCycle(each, targetsByFile),
    ),
    'An integration may import from the runtime only the entries of core/runtime/adapter/':
      importsWhere(bypassesAdapter),
    'An integration may not import the instance or all stores. Declare what it needs': importsWhere(importsInstance),
    'Only the CLI may import the local servers': importsWhere(
      ({ file, target }) => target.startsWith('interfaces/local/') && !/^interfaces\/(local|cli)\//.test(file),
    ),
  };
};
