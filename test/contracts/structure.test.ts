// Rules for src/ that neither the types nor the linter enforce. Import rules are in layout.test.ts.
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { OPTIONAL_PACKAGES } from '../../src/base/process/packages.js';

const root = path.resolve(__dirname, '../..');
const src = path.join(root, 'src');

interface Source {
  /** Relative to src/, with '/' as separator. */
  readonly file: string;
  readonly text: string;
  /** The source without comments, but with strings intact. */
  readonly code: string;
  /** `code` without the contents of strings. */
  readonly words: string;
  readonly imports: readonly string[];
}

const sources: readonly Source[] = (readdirSync(src, { recursive: true }) as string[])
  .filter((file) => file.endsWith('.ts'))
  .map((file) => {
    const text = readFileSync(path.join(src, file), 'utf8');
    // Line comments first: one that names 'tasks/*.lua' would otherwise begin a block, and hide the imports below it.
    const code = text.replace(/(^|\s)\/\/.*$/gm, '').replace(/\/\*[\s\S]*?\*\//g, '');
    const imports = [...code.matchAll(/(?:from|import|import\()\s*'([^']+)'/g)].map((match) => match[1]!);
    const words = code.replace(/'(?:[^'\\\n]|\\.)*'|"(?:[^"\\\n]|\\.)*"/g, "''");
    return { file: file.split(path.sep).join('/'), text, code, words, imports };
  });

/** Violations as 'file: what', so that a failure lists what to fix. */
function offending(find: (source: Source) => readonly string[] | undefined): string[] {
  return sources.flatMap((source) => (find(source) ?? []).map((what) => `${source.file}: ${what}`));
}

/** Matches in the code of all files that are not exempt. */
const uses = (pattern: RegExp, except: (file: string) => boolean): string[] =>
  offending(({ file, words }) =>
    except(file) ? [] : [...words.matchAll(new RegExp(pattern, 'g'))].map((match) => match[0]),
  );

// ---------------------------------------------------------------- purity

/** Rules and the store model must be deterministic for the simulator and for replays. */
const PURE = /^features\/((.+\/)?(rules|model|contract)([/.-]|$)|tasks\/memory\/(?!store|views))/;

it('rules, models and contracts are pure: no Node modules, async code, clock or randomness', () => {
  const isOther = (file: string) => !PURE.test(file);
  expect(
    offending(({ file, imports }) => (isOther(file) ? [] : imports.filter((name) => name.startsWith('node:')))),
  ).toEqual([]);
  expect(uses(/\b(async|await|Promise|setTimeout|setImmediate|process)\b(?!')/, isOther)).toEqual([]);
});

it('only base/time/clock.ts uses the clock and randomness', () => {
  const allowed = (file: string) =>
    file === 'base/time/clock.ts' || CLOCKS.includes(file) || file.startsWith(DASHBOARD);
  expect(uses(/\bDate\.now\b|\bnew Date\(\)|\bMath\.random\b/, allowed)).toEqual([]);
});

/** Times shown in a terminal or parsed from user input ('in 10 minutes') use the local clock. */
const CLOCKS = ['demo', 'doctor', 'journal', 'submit'].map((name) => `cli/commands/${name}/${name}.ts`);
/** Runs in a browser, without the modules of the other folders. */
const DASHBOARD = 'dashboard/';

it('only base/process/config.ts reads the environment, except for code that starts other programs', () => {
  const allowed = (file: string) =>
    file === 'base/process/config.ts' || ENVIRONMENT.some((path) => file.startsWith(path));
  expect(uses(/\bprocess\.env\b/, allowed)).toEqual([]);
});
const ENVIRONMENT = [
  // Programs started from here inherit it, or a named part of it.
  'local/',
  'reference/command.ts',
  'cli/fleet/fleet.ts',
  'cli/commands/agent/run.ts',
  // Passed to loadConfig(), where explicit settings override it.
  'client/connect.ts',
  // NO_COLOR is a terminal convention, not a Muster setting.
  'cli/output/output.ts',
];

it('throws only errors from the error table', () => {
  expect(uses(/\bnew (Type|Range)?Error\(/, (file) => BARE_ERRORS.some((path) => file.startsWith(path)))).toEqual([]);
});
const BARE_ERRORS = [
  DASHBOARD,
  'base/errors/muster-error.ts',
  // Caught two lines later.
  'base/redis/client.ts',
  // An unknown name in a script, which lua-fields.test.ts catches.
  'base/redis/script-text.ts',
  // The error that destroys a dead socket, and an exporter's result. Libraries read these, not callers.
  'base/bus/connection.ts',
  'base/bus/dial.ts',
  'base/bus/socket.ts',
  'base/redis/cluster.ts',
  'base/redis/stall-tolerant-redis.ts',
  'telemetry/tracing-sdk.ts',
  // The reason of an aborted signal.
  'agent/agent.ts',
  'agent/durable/execution.ts',
  // Stored in a history, and never shown to code.
  'agent/durable/lock-sections.ts',
  // The copy of an error that a step threw.
  'agent/durable/values.ts',
  // The same two, for the steps of HTTP agents.
  'agent/http/steps/commands.ts',
  'agent/http/steps/completions.ts',
  // A broken invariant of the model: a bug in the model itself.
  'features/tasks/memory/moves.ts',
  // Thrown by a handler. Muster's own errors would not count for the capability's breakers.
  'a2a/errors.ts',
  // Failures of other programs, shown in a terminal or stored in a task's record.
  'local/',
  'reference/',
];

// ---------------------------------------------------------------- files and exports

it('starts every file with a header comment', () => {
  expect(offending(({ text }) => (/^(#!.*\n)?(\/\/|\/\*\*)/.test(text) ? [] : ['no comment at its head']))).toEqual([]);
});

it('uses named exports, never export *', () => {
  expect(uses(/export \* from/, () => false)).toEqual([]);
  expect(uses(/export default/, () => false)).toEqual([]);
});

// ---------------------------------------------------------------- Lua

describe('Lua scripts', () => {
  const scripts = (readdirSync(src, { recursive: true }) as string[]).filter((file) => file.endsWith('.lua'));
  it.each(scripts)('%s starts with its contract and does not scan keys', (file) => {
    const text = readFileSync(path.join(src, file), 'utf8');
    expect(text).toMatch(/^(#!lua.*\n)?-- /);
    expect(text).not.toMatch(/'(KEYS|SCAN|FLUSHALL|FLUSHDB)'/i);
  });
});

// ---------------------------------------------------------------- packages

interface Locked {
  readonly optionalDependencies?: Readonly<Record<string, string>>;
  readonly resolved?: string;
}

describe('package-lock.json', () => {
  const lock = JSON.parse(readFileSync(path.join(root, 'package-lock.json'), 'utf8')) as {
    packages: Readonly<Record<string, Locked>>;
  };
  const known = new Set(Object.keys(lock.packages).map((name) => name.split('node_modules/').pop()));

  it('includes every optional dependency, so that other platforms find their binaries', () => {
    const absent = Object.entries(lock.packages).flatMap(([name, { optionalDependencies }]) =>
      Object.keys(optionalDependencies ?? {})
        .filter((optional) => !known.has(optional))
        .map((optional) => `${name}: ${optional}`),
    );
    expect(absent).toEqual([]);
  });

  it('names no registry', () => {
    expect(Object.values(lock.packages).filter(({ resolved }) => resolved !== undefined)).toEqual([]);
  });
});

it('knows which feature needs each optional dependency, so that a missing one is reported', () => {
  const { optionalDependencies } = JSON.parse(readFileSync(path.join(root, 'package.json'), 'utf8')) as Locked;
  expect([...new Set<string>(Object.values(OPTIONAL_PACKAGES).flat())].sort()).toEqual(
    Object.keys(optionalDependencies!).sort(),
  );
});

it('contains no registry host and no local path', () => {
  const looked = ['package.json', 'package-lock.json', '.npmrc', 'jest.config.cjs', 'biome.json', 'README.md'];
  const folders = ['src', 'scripts', 'bin', 'docs', 'examples', 'schemas', '.ci'];
  const files = [
    ...looked,
    ...folders.flatMap((folder) => {
      try {
        return (
          readdirSync(path.join(root, folder), { recursive: true, withFileTypes: true }) as import('node:fs').Dirent[]
        )
          .filter((entry) => entry.isFile())
          .map((entry) => path.relative(root, path.join(entry.parentPath, entry.name)));
      } catch {
        return [];
      }
    }),
  ];
  const named = files.filter((file) =>
    /registry\.npmjs|npmmirror|\/work\/(main|shared)|registry=/.test(readFileSync(path.join(root, file), 'utf8')),
  );
  expect(named).toEqual([]);
});
