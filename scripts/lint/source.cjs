// Rules for src/ and samples/src/ that neither the types nor Biome enforce. The lists of exempt paths are relative to src/.
const { posix } = require('node:path');

/** Rules must be deterministic for the simulator and for replays. */
const PURE =
  /^(core\/(?!worker\/(?!out)|workflows\/(engine|flow))|modules\/|integrations\/\w+\/(models|history|graphs|conversations)\/)(.+\/)?(rules|model|contract)([/.-]|$)/;
/** Runs in a browser, without the modules of the other folders. */
const DASHBOARD = 'interfaces/dashboard/';
/** The paths of the samples, relative to src/. */
const SAMPLES = '../samples/';
const CLOCKS = [
  'base/time/clock.ts',
  DASHBOARD,
  // Runs where Node's modules do not exist.
  'interfaces/client/transport.ts',
  // Times shown in a terminal or parsed from user input ('in 10 minutes') use the local clock.
  ...['demo', 'doctor', 'journal', 'submit'].map((name) => `interfaces/cli/commands/${name}/${name}.ts`),
];
const ENVIRONMENT = [
  'base/process/config.ts',
  // Programs started from here inherit it, or a named part of it.
  'interfaces/local/',
  'integrations/repositories/command.ts',
  'integrations/coding/environment.ts',
  'interfaces/cli/fleet/fleet.ts',
  'interfaces/cli/commands/agent/run.ts',
  // Passed to loadConfig(), where explicit settings override it.
  'app/client/connect.ts',
  // NO_COLOR is a terminal convention, not a Muster setting.
  'interfaces/cli/output/output.ts',
];
const BARE_ERRORS = [
  DASHBOARD,
  'base/errors/muster-error.ts',
  // A page does not load the table.
  'integrations/chat/browser/route.ts',
  'integrations/chat/browser/transport.ts',
  // Caught two lines later.
  'base/redis/client.ts',
  // An unknown name in a script, which lua-fields.test.ts catches.
  'base/redis/hooks.ts',
  'base/redis/script-keys.ts',
  'base/redis/script-text.ts',
  // The error that destroys a dead socket, and an exporter's result. Libraries read these, not callers.
  'base/bus/connection.ts',
  'base/bus/dial.ts',
  'base/bus/socket.ts',
  'base/redis/cluster.ts',
  'base/redis/embedded/',
  'interfaces/testing/simulation/store-link.ts',
  'base/redis/stall-tolerant-redis.ts',
  'app/telemetry/span-losses.ts',
  // The AI SDK passes their text to the model as the result of a tool.
  'integrations/ai/stand-ins.ts',
  'integrations/ai/tool-calls.ts',
  'integrations/ai/tools.ts',
  // A mistake in the order of imports.
  'core/queue/policy.ts',
  // The reason of an aborted signal.
  'app/agent/agent.ts',
  'core/workflows/engine/late-message.ts',
  // Stored in a history, and never shown to code.
  'core/workflows/engine/lock-sections.ts',
  // The copy of an error that a step threw.
  'core/workflows/engine/values.ts',
  // The same two, for the steps of HTTP agents.
  'interfaces/http-agents/steps/commands.ts',
  'interfaces/http-agents/steps/completions.ts',
  // Thrown by a handler. Muster's own errors would not count for the capability's breakers.
  'integrations/a2a/errors.ts',
  // Failures of other programs, shown in a terminal or stored in a task's record.
  'interfaces/local/',
  SAMPLES,
];

/** `code` is the text without comments, and `words` is the code without the contents of strings. */
function parse(path, text) {
  // Line comments first: one that names 'tasks/*.lua' would otherwise begin a block, and hide the imports below it.
  const code = text.replace(/(^|\s)\/\/.*$/gm, '').replace(/\/\*[\s\S]*?\*\//g, '');
  const words = code.replace(/'(?:[^'\\\n]|\\.)*'|"(?:[^"\\\n]|\\.)*"/g, "''");
  return { path, file: posix.relative('src', path), text, code, words };
}

const uses = (sources, pattern, part = 'words') =>
  sources.flatMap((source) => (source[part].match(pattern) ?? []).map((use) => `${source.path}: ${use}`));

module.exports = function lintSource(tree) {
  const sources = ['src', 'samples/src']
    .flatMap((folder) => tree.files(folder, /\.ts$/))
    .map((path) => parse(path, tree.read(path)));
  const except = (paths) => sources.filter(({ file }) => !paths.some((path) => file.startsWith(path)));
  const pure = sources.filter(({ file }) => PURE.test(file));
  const scripts = tree.files('src', /\.lua$/);

  return {
    'Rules, models and contracts must be pure: no Node modules and no asynchronous code': [
      ...uses(pure, /(?:from|import|import\()\s*'node:[^']+'/g, 'code'),
      ...uses(pure, /\b(async|await|Promise|setTimeout|setImmediate|process)\b(?!')/g),
    ],
    'Take the time and random numbers from base/time/clock.ts': uses(
      except(CLOCKS),
      /\bDate\.now\b|\bnew Date\(\)|\bMath\.random\b/g,
    ),
    'Read the environment through base/process/config.ts': uses(except(ENVIRONMENT), /\bprocess\.env\b/g),
    'Throw only errors from the error table': uses(except(BARE_ERRORS), /\bnew (Type|Range)?Error\(/g),
    'An integration may not use client.instance. Use core/adapter/ or app/integrations.ts': uses(
      sources.filter(({ file }) => file.startsWith('integrations/')),
      // In the record of an agent, `instance` is an id.
      /(?<!\bagent)\.instance\b|\{[^{}]*\binstance\b[^;()=]*\}(?: = [\w.#]*(?:client|context)\b|: Client\b)/g,
    ),
    'Use named exports': uses(sources, /export \* from|export default/g),
    'Start every file with a comment that states its purpose': [
      ...sources.filter(({ text }) => !/^(#!.*\n)?(\/\/|\/\*\*)/.test(text)).map(({ path }) => path),
      ...scripts.filter((path) => !/^(#!lua.*\n)?-- /.test(tree.read(path))),
    ],
    'A Lua script may not scan or flush keys': scripts.filter((path) =>
      /'(KEYS|SCAN|FLUSHALL|FLUSHDB)'/i.test(tree.read(path)),
    ),
  };
};
