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

  [
    'core/ports',
    ...below('core', 'catalog.ts emitter.ts spans.ts'),
    // The log lines of events suggest this command.
    'core/tasks/approvals/command.ts',
    'core/queue/task/rules/reserved-keys.ts',
  ],
  ...below(
    'core',
    'pending-work.ts permissions.ts ledger journal data/blobs data/values messaging/events access registry',
  ),
  // A dead letter states the number of attempts that every view shows.
  'core/tasks/rules/attempt-count.ts',
  // The kernel, for which kernel.cjs has further rules.
  'core/queue',
  below('core/policies', 'releases breakers'),
  // The registry's store also keeps what those policies know of an agent.
  below('core/registry', 'redis-store.ts live-fields.ts'),
  ...below('core', 'messaging/requests messaging/relays policies/limits policies/suspects'),
  // One layer: the other policies act through the SDK's tasks, whose records and options include theirs.
  // The caller's context reads the marks of tasks, and new tasks inherit from it.
  below('core', 'policies tasks context data/output'),
  ...below('core', 'schedules formats messaging/subscriptions data/artifacts workflows/histories'),
  // Only the history of a workflow shows whether a dead task is still wanted.
  below('core', 'tasks/replay/ancestry.ts tasks/replay/superseded.ts policies/budgets/tasks/client.ts'),
  ...below('core', 'workflows/mismatches worker/outages worker/outcomes'),
  below('core', 'stores.ts instance.ts'),
  // One layer: an attempt runs the engine, whose steps use the attempt.
  below('core', 'worker workflows'),
  'core/adapter',

  // The stores of integrations stand among the modules, because retention, erasure and the views cover their data.
  'app/catalog.ts',
  'app/redis-permissions.ts',
  ...below('integrations', 'ai/models ai/history ai/web langgraph/graphs'),
  ...below('modules', 'database dead-letters backlog'),
  // Every view places a task in time by these.
  ...below('modules/views/executions', 'causes.ts step-record.ts segments.ts'),
  ...below('modules/views', 'tree tasks why'),
  ...below('modules/views', 'audit throughput'),
  ...below('modules/collaboration', 'threads handoffs votes'),
  'modules/automation/patterns',
  ...below('modules/collaboration', 'coordination sessions'),
  below('integrations/chat', 'conversations protocol.ts'),
  ...below('modules/tenancy', 'server-users exposure tenants/erased.ts'),
  ...below('modules/automation', 'triggers autonomy releases'),
  // One layer: stuck work is reported as items of the overview.
  below('modules/views', 'backlog overview'),
  ...below('modules/views', 'search offers approvals'),
  'modules/automation/notifications',
  ...below('modules/views', 'executions approvals/decisions.ts details history'),
  ...below('modules/storage', 'partitions archive configuration recovery retention'),
  'modules/tenancy/tenants',
  'modules/storage/erasure',

  'app',
  ...below('app', 'telemetry manager'),
  // The operations that the client offers as methods. All others may call the client.
  'interfaces/http-agents/short-leases.ts',
  ...below('interfaces/operations', 'journaled.ts scoping.ts definition.ts task-filters.ts'),
  ...below(
    'interfaces/operations',
    'backlog.ts caps.ts queues.ts dead-letters.ts dead-letter-changes.ts erase.ts schedules.ts tenants.ts sdk.ts',
  ),
  'app/client',
  ...below('integrations', 'ai chat changes a2a repositories coding'),
  'app/agent',
  'app/planner',
  ...below('interfaces', 'client http-agents operations api dashboard mcp local testing cli'),
  'index.ts',
  // Last, because its packages are optional and nothing may load it.
  'integrations/langgraph',
];

/** All that the core imports from the folders after it. */
const CORE_EXCEPTIONS = {
  'core/ports/client.ts -> app/client/client.ts': 'the type of `context.client`, which has every module',
};

/** All that the modules import from app/. */
const MODULE_EXCEPTIONS = {
  'modules/automation/triggers/plan.ts -> app/catalog.ts': "Muster's own events, of any module, pass on no tenant",
  'modules/automation/triggers/views.ts -> app/catalog.ts': "a sample of one of Muster's own events has no `data`",
  'modules/tenancy/server-users/broker-users.ts -> app/catalog.ts': "a publisher may not send Muster's own events",
  'modules/tenancy/server-users/redis-users.ts -> app/catalog.ts': 'the users of Redis get a rule for every key',
};

/** A feature of the core receives the process's services and stores as an argument, so it may import these types. */
const COMPOSITION_TYPES = /^core\/(instance|stores)\.ts$/;
/** The folders of features, each of which has a store or rules of its own. */
const FEATURE =
  /^(core\/(?!worker\/(?!out)|workflows\/(engine|flow))|modules\/|integrations\/\w+\/(models|graphs|conversations)\/)/;
/** These files of a feature only declare names and schemas, and belong to the layer of their catalog. */
const DECLARATION = /\/(contract|errors|events|metrics|keys)\.ts$/;

/** All that an integration may import from the runtime, each file with the integrations that may. */
const ADAPTER_ENTRIES = {
  'core/adapter/index.ts': 'integrations/',
  'core/adapter/history.ts': 'integrations/',
  'core/adapter/trials.ts': 'integrations/changes/',
};
const RUNTIME = /^core\/(worker|workflows|adapter|data\/artifacts)\//;
const bypassesAdapter = ({ file, target }) =>
  file.startsWith('integrations/') &&
  RUNTIME.test(target) &&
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

/** The TypeScript files of a folder, and what they import. Paths are relative to that folder. */
function importsIn(tree, folder = 'src') {
  const files = tree.files(folder, /\.tsx?$/).map((file) => posix.relative(folder, file));
  const known = new Set(files);
  const imports = files.flatMap((file) =>
    [...tree.read(`${folder}/${file}`).matchAll(IMPORT)].map(([, type, typeOf, path]) => {
      const base = posix.join(posix.dirname(file), path);
      return { file, target: known.has(`${base}.tsx`) ? `${base}.tsx` : `${base}.ts`, isType: Boolean(type ?? typeOf) };
    }),
  );
  return { files, known, imports };
}

module.exports = function lintImports(tree) {
  const { files, known, imports } = importsIn(tree);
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
    'A file may not import from a later layer': importsWhere(breaksOrder),
    'Even a listed exception may not close a cycle between top-level folders': importsWhere((each) =>
      closesCycle(each, targetsByFile),
    ),
    'An integration may import from the runtime only the entries of core/adapter/': importsWhere(bypassesAdapter),
    'An integration may not import the instance or all stores. Declare what it needs': importsWhere(importsInstance),
    'Only the CLI may import the local servers': importsWhere(
      ({ file, target }) => target.startsWith('interfaces/local/') && !/^interfaces\/(local|cli)\//.test(file),
    ),
  };
};
module.exports.importsIn = importsIn;
