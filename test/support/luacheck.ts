// Runs luacheck on assembled Lua scripts, and reports each finding at the file and line where it was written.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { assemble } from '../../src/base/redis/includes.js';
import type { SourceLine } from '../../src/base/redis/script-text.js';

const OPTIONS = [
  ...['--no-config', '--formatter', 'plain', '--codes', '--std', 'lua51'],
  ...['--globals', 'ARGV', '--read-globals', 'redis', 'cjson', 'bit', 'struct', 'PREFIX', 'MAY_WRITE'],
  // Redis removes these from Lua.
  ...['--not-globals', 'io', 'os', 'debug', 'package', 'module', 'require', 'print', 'dofile', 'loadfile'],
  // An inner scope may reuse a name, and whitespace is up to the formatter.
  ...['--ignore', '42.', '43.', '6..'],
];
const FINDING = /^(\d+)\.lua:(\d+):\d+: \(([EW]\d+)\) (.*)$/gm;
/** A variable or value is unused or unset. In a shared file, that is a fault only if it holds for every script. */
const UNUSED = /^W[23]/;

/** StyLua indents the inner lines of a top-level statement, and begins its other later lines with one of these. */
const CONTINUATION = /^(\s|[)}]|(end|else|elseif|then|do|until)\b)/;
const DECLARATION = /^local (?:function (\w+)|([\w, ]+))/;

type Script = readonly SourceLine[];

const placeOf = ({ path, number }: SourceLine): string => `${path}.lua:${number}`;

export const hasLuacheck = (): boolean => spawnSync('luacheck', ['--version']).status === 0;

/** Checks every script of these files. A script begins in a file that no other includes. */
export function luacheck(paths: readonly string[], read: (path: string) => string): string[] {
  const seen = new Set<string>();
  const scripts = assembleAll(paths, read).map((script) => withoutSeenCode(script, seen));
  const placesByScript = scripts.map((script) => new Set(script.map(placeOf)));
  const findings = new Map<string, { needed: number; scripts: Set<Script> }>();
  for (const [, index, line, code, message] of run(scripts).matchAll(FINDING)) {
    const script = scripts[Number(index)]!;
    const place = (number: string): string => placeOf(script[Number(number) - 1]!);
    const text = `${place(line!)}: ${message!.replace(/on line (\d+)/, (_, other) => `at ${place(other)}`)}`;
    const finding = findings.get(text) ?? {
      needed: UNUSED.test(code!) ? placesByScript.filter((places) => places.has(place(line!))).length : 1,
      scripts: new Set(),
    };
    finding.scripts.add(script);
    findings.set(text, finding);
  }
  return [...findings].filter(([, found]) => found.scripts.size >= found.needed).map(([text]) => text);
}

/** A lazy function is called directly, so that luacheck finds a name that is neither such a function nor a module. */
function assembleAll(paths: readonly string[], read: (path: string) => string): Script[] {
  const directives = paths.flatMap((path) => [...read(path).matchAll(/^-- @lazy (?:\S*\/)?(\S+)/gm)]);
  const modules = new Set(directives.map(([, file]) => file!.replaceAll('-', '_')));
  const direct = (text: string) => text.replace(/\blazy\.(\w+)/g, (use, name) => (modules.has(name) ? use : name));
  const included = new Set<string>();
  const scripts = paths.map((entry) =>
    assemble(entry, (path) => {
      if (path !== entry) included.add(path);
      return direct(read(path));
    }),
  );
  return scripts.filter((_, index) => !included.has(paths[index]!));
}

/**
 * Omits what an earlier script has after the same code: its lazy modules, and those declarations that the remaining code
 * does not reach. These are most of all lines.
 */
function withoutSeenCode(script: Script, seen: Set<string>): Script {
  const statements = statementsOf(script);
  const preceding = createHash('sha1');
  const kept = new Set<Script>();
  const declarations = new Map<string, Script[]>();
  for (const statement of statements) {
    const first = statement[0]!;
    const key = preceding.update(placeOf(first)).update(textOf(statement)).copy().digest('hex');
    const [, name, variables] = DECLARATION.exec(first.text) ?? [];
    const declared = namesIn(name ?? variables ?? '');
    for (const each of declared) declarations.getOrInsert(each, []).push(statement);
    const isDefinition = declared.length > 0 || first.module !== undefined;
    if (!isDefinition || !seen.has(key)) kept.add(statement);
    seen.add(key);
  }
  // The set grows during the loop.
  for (const statement of kept)
    for (const name of namesIn(textOf(statement))) for (const used of declarations.get(name) ?? []) kept.add(used);
  return statements.filter((statement) => kept.has(statement)).flat();
}

/** The top-level statements. A lazy module is one. */
function statementsOf(script: Script): Script[] {
  const statements: Script[] = [];
  for (let first = 0; first < script.length; first += statements.at(-1)!.length) {
    let end = first + (script[first]!.module?.length ?? 1);
    while (end < script.length && CONTINUATION.test(script[end]!.text)) end += 1;
    statements.push(script.slice(first, end));
  }
  return statements;
}

const textOf = (lines: Script): string => lines.map(({ text }) => text).join('\n');
const namesIn = (text: string): string[] => text.match(/\w+/g) ?? [];

function run(scripts: readonly Script[]): string {
  const cwd = mkdtempSync(join(tmpdir(), 'muster-luacheck-'));
  try {
    const files = scripts.map((script, index) => {
      writeFileSync(join(cwd, `${index}.lua`), textOf(script));
      return `${index}.lua`;
    });
    const result = spawnSync('luacheck', [...files, ...OPTIONS], { cwd, encoding: 'utf8', maxBuffer: 2 ** 28 });
    // 1 stands for warnings, and 2 for syntax errors.
    if (result.status === null || result.status > 2 || result.stderr !== '')
      throw new Error(`luacheck failed: ${result.error ?? result.stderr}`);
    return result.stdout;
  } finally {
    rmSync(cwd, { recursive: true });
  }
}
