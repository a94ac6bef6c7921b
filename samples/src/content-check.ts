// Reviews the files that are not source files. Invariant: code in a page, a document or a configuration file is either
// parsed and scanned like a script, or listed as unchecked.
import { readFile } from 'node:fs/promises';
import { compileFunction, Script } from 'node:vm';
import { parseEvents } from 'js-yaml';
import { syntaxError } from './checkers.js';
import type { CheckReport } from './checks.js';
import { codeOfPage, type InlineScript } from './inline-scripts.js';
import type { AddedLine } from './patch.js';
import { inside } from './paths.js';
import { codeFindings, type Finding } from './risk-rules.js';
import { nodesOf, parseScript } from './source-files.js';

interface Read {
  readonly findings: readonly Finding[];
  /** What was not checked, such as 'the commands'. */
  readonly gaps: readonly string[];
}
type Reader = (file: string, text: string, added: readonly AddedLine[]) => Read;

const MAX_CHARACTERS = 4_000_000;
const MAX_GAPS = 10;
/** A generator may turn such a script into valid code. */
const TEMPLATE = /\{\{|\{%|<%|<\?/;
const COMMAND_KEY =
  /(?:^|[\s{,-])["']?(?:run|uses|\w*scripts?|\w*commands?|cmds?|entry(?:point)?|args|shell|exec)["']?\s*[:=]/im;

const gapIf = (what: string | false | undefined): Read => ({ findings: [], gaps: what ? [what] : [] });
const commandsIn = (text: string) => COMMAND_KEY.test(text) && 'the commands';

const readers: readonly (readonly [RegExp, Reader])[] = [
  [/\.(?:html?|svg)$/i, readPage],
  [/\.jsonc?$/i, (file, text) => gapIf(!isJson(file, text) && 'the invalid JSON')],
  [/\.ya?ml$/i, (_, text) => gapIf(problemOf(() => parseEvents(text, {})) ? 'the invalid YAML' : commandsIn(text))],
  [/\.(?:toml|ini|cfg)$/i, (_, text) => gapIf(commandsIn(text))],
  [/\.css$/i, (_, text) => gapIf(!isBalanced(text) && 'the unbalanced braces')],
  [
    /\.(?:md|markdown)$/i,
    (_, text) =>
      gapIf(/<script|<[a-z][^<>]*\son[a-z]+=/i.test(text.replace(/(`+|~~~)[\s\S]*?\1/g, '')) && 'the scripts'),
  ],
  [/(?:^|\/)CMakeLists\.txt$/, () => gapIf('the commands')],
];

export async function contentCheck(
  checkout: string,
  files: readonly string[],
  added: ReadonlyMap<string, readonly AddedLine[]>,
): Promise<CheckReport> {
  const findings: (readonly Finding[])[] = [];
  const unchecked: string[] = [];
  for (const file of files) {
    const reader = readers.find(([pattern]) => pattern.test(file))?.[1];
    if (reader === undefined) continue;
    const text = (await readFile(await inside(checkout, file), 'utf8')).replace(/^\ufeff/, '');
    const isReadable = text.length <= MAX_CHARACTERS && !text.includes('\0');
    const read = isReadable ? reader(file, text, added.get(file) ?? []) : gapIf('the large or binary content');
    findings.push(read.findings);
    for (const what of read.gaps.slice(0, MAX_GAPS - unchecked.length))
      unchecked.push(`No checker reads ${what} in ${file}.`);
  }
  const note = 'Scripts and event handlers in HTML and SVG, the syntax of JSON and YAML, and the braces of CSS.';
  return { name: 'content', status: 'done', note, findings: findings.flat(), unchecked };
}

function readPage(file: string, page: string, added: readonly AddedLine[]): Read {
  const { scripts, unread } = codeOfPage(page);
  const gaps = unread.map(({ what, line }) => `${what} at line ${line}`);
  const findings = scripts.flatMap((script) => {
    const { kind, code, line: first } = script;
    const lines = code.split('\n');
    const changed = added.flatMap(({ line }) => {
      const text = lines[line - first];
      return text === undefined ? [] : [{ line: line - first + 1, text }];
    });
    const tree = kind === 'json' ? undefined : parseScript('inline.js', code);
    const unparsed = tree !== undefined && 'problem' in tree ? tree : undefined;
    const invalid = syntaxProblem(script) ?? (kind === 'module' && unparsed?.line ? unparsed.problem : undefined);
    // An error on unchanged lines may predate the change.
    if (invalid !== undefined && changed.length > 0 && !TEMPLATE.test(code))
      return [syntaxError(file, first + (unparsed?.line ?? 1) - 1, invalid.replace(/ \(\d+:\d+\)$/, ''))];
    if (invalid !== undefined || unparsed !== undefined)
      gaps.push(`the script that could not be parsed at line ${first}`);
    if (tree === undefined || 'problem' in tree) return [];
    const nodes = nodesOf(tree);
    if (nodes.some(({ type }) => type.startsWith('JSX'))) gaps.push(`the JSX at line ${first}`);
    return codeFindings(file, code, nodes, changed).map((found) => ({ ...found, line: first + found.line - 1 }));
  });
  return { findings, gaps };
}

/** Compiles the code without running it. Node cannot do that for a module. */
function syntaxProblem({ kind, code }: InlineScript): string | undefined {
  if (kind === 'module') return undefined;
  return problemOf(() =>
    kind === 'json' ? JSON.parse(code) : kind === 'handler' ? compileFunction(code) : new Script(code),
  );
}

function problemOf(parse: () => unknown): string | undefined {
  try {
    parse();
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

/** The configuration files of some tools may have comments and trailing commas. */
function isJson(file: string, text: string): boolean {
  const isLenient = /\.jsonc$|(?:^|\/)(?:\.|[tj]sconfig[^/]*$)/.test(file);
  const strict = isLenient
    ? text.replace(/("(?:\\.|[^"\\])*")|\/\/.*|\/\*[\s\S]*?\*\//g, '$1').replace(/,(?=\s*[}\]])/g, '')
    : text;
  return problemOf(() => JSON.parse(strict)) === undefined;
}

function isBalanced(css: string): boolean {
  let depth = 0;
  for (const [token] of css.matchAll(/\/\*[\s\S]*?(?:\*\/|$)|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|\\.|[{}]/g)) {
    if (token === '{') depth++;
    if (token === '}' && --depth < 0) return false;
  }
  return depth === 0;
}
