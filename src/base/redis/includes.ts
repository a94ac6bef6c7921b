// Assembles a Lua script from its files. Each directive is replaced where it stands:
//   -- @include PATH       by the file, unless this scope or an outer one already has it
//   -- @lazy PATH          by a function that runs the file and returns its value, as `lazy.<file name>`: see link.ts
//   -- @hook, @policies    by code of the policies: see hooks.ts
// PATH has no extension. It names a file in the same folder or, if it has a slash, is relative to src/.
import { ALL_HOOKS, type HookFile, hookFunction, parseHooks } from './hooks.js';
import type { SourceLine } from './script-text.js';

const DIRECTIVE = /^-- @(include|lazy|hook|policies) (.+)$/;

export const resolveLua = (folder: string, name: string): string => (name.includes('/') ? name : `${folder}/${name}`);

const folderOf = (path: string): string => path.slice(0, path.lastIndexOf('/'));

/** The files that the file at `path` names in its directives. */
export function includedBy(path: string, text: string): string[] {
  return text.split(/\r?\n/).flatMap((line) => {
    const [, directive, name = ''] = DIRECTIVE.exec(line) ?? [];
    return directive === 'include' || directive === 'lazy' ? resolveLua(folderOf(path), name) : [];
  });
}

/** The lines of the script that begins in the file `entry`, without shebangs and empty lines. */
export function assemble(entry: string, read: (path: string) => string): SourceLine[] {
  const lines: SourceLine[] = [];
  const linesOf = (path: string): readonly SourceLine[] => splitFile(path, read(path));
  let parsed: HookFile[] | undefined;
  const hookFiles = (): string[] => linesOf(ALL_HOOKS).flatMap(({ text }) => DIRECTIVE.exec(text)?.[2] ?? []);
  const policies = (): HookFile[] => (parsed ??= hookFiles().map((path) => parseHooks(linesOf(path))));

  function addLine(line: SourceLine, included: Set<string>): void {
    const match = DIRECTIVE.exec(line.text);
    if (match === null) {
      if (line.text.trim() !== '' && !line.text.startsWith('#!')) lines.push(withLocalNames(line));
      return;
    }
    const [, directive = '', argument = ''] = match;
    const addAll = (more: readonly SourceLine[]): void => {
      for (const each of more) addLine(each, included);
    };
    if (directive === 'hook') addAll(hookFunction(argument, line, policies()));
    else if (directive === 'policies') addAll(policies().flatMap((file) => file[argument as 'shared' | 'modules']));
    else addFile(directive, argument, line, included);
  }

  function addFile(directive: string, name: string, line: SourceLine, included: Set<string>): void {
    const target = resolveLua(folderOf(line.path), name);
    if (included.has(target)) return;
    included.add(target);
    const first = lines.length;
    // What a module includes is local to its function.
    const scope = directive === 'lazy' ? new Set(included) : included;
    for (const each of linesOf(target)) addLine(each, scope);
    if (directive !== 'lazy') return;
    lines.push({ ...line, text: 'end' });
    const module = { name: moduleName(target), length: lines.length - first + 1 };
    lines.splice(first, 0, { ...line, text: `function lazy.${module.name}()`, module });
  }

  const included = new Set([entry]);
  for (const line of linesOf(entry)) addLine(line, included);
  return lines;
}

/** By path, since the scripts share most files. */
const files = new Map<string, { readonly whole: string; readonly lines: readonly SourceLine[] }>();

function splitFile(path: string, whole: string): readonly SourceLine[] {
  const known = files.get(path);
  if (known?.whole === whole) return known.lines;
  const lines = whole.split(/\r?\n/).map((text, index) => ({ text, path, number: index + 1 }));
  files.set(path, { whole, lines });
  return lines;
}

const moduleName = (path: string): string => path.slice(path.lastIndexOf('/') + 1).replaceAll('-', '_');

/** A local function costs Redis less than a field of a table, and link.ts can omit it. */
const withLocalNames = (line: SourceLine): SourceLine =>
  line.text.includes('policies.') ? { ...line, text: line.text.replace(/\bpolicies\.(?=\w+\()/g, 'policies_') } : line;
