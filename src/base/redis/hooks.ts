// Lets policies add code to scripts that do not name them. A policy has a file of hooks, whose parts includes.ts places:
//   function hooks.NAME(...)   in the function `policies.NAME`, which a script declares with `-- @hook NAME(...)`
//   -- @lazy PATH              at `-- @policies modules`
//   all other lines            at `-- @policies shared`
//
// `policies.NAME` runs the bodies of all hooks of that name, in the order of the files. They share its parameters, and
// the first `return` ends it. A declaration may end with a statement for the case that none returns.
import type { SourceLine } from './script-text.js';

/** The Lua file that includes every file of hooks. */
export const ALL_HOOKS = 'core/policies/all-hooks';

interface Hook {
  readonly name: string;
  readonly parameters: string;
  readonly head: SourceLine;
  readonly body: readonly SourceLine[];
}

export interface HookFile {
  readonly shared: readonly SourceLine[];
  readonly modules: readonly SourceLine[];
  readonly hooks: readonly Hook[];
}

/** StyLua puts the first and last line of a function at the margin, or the whole function on one line. */
const HOOK = /^function hooks\.(\w+)\(([^)]*)\)(?: (.*) end)?$/;
const DECLARATION = /^(\w+)\(([^)]*)\) ?(.*)$/;

export function parseHooks(lines: readonly SourceLine[]): HookFile {
  const file = { shared: [] as SourceLine[], modules: [] as SourceLine[], hooks: [] as Hook[] };
  for (let at = 0; at < lines.length; at++) {
    const head = lines[at]!;
    const [, name, parameters = '', statement] = HOOK.exec(head.text) ?? [];
    if (name === undefined) {
      (head.text.startsWith('-- @lazy ') ? file.modules : file.shared).push(head);
      continue;
    }
    const body = statement === undefined ? [] : [{ ...head, text: `  ${statement}` }];
    if (statement === undefined) while (lines[++at]!.text !== 'end') body.push(lines[at]!);
    file.hooks.push({ name, parameters, head, body });
  }
  return file;
}

/** The function for the directive `-- @hook DECLARATION` on the line `at`. */
export function hookFunction(declaration: string, at: SourceLine, files: readonly HookFile[]): SourceLine[] {
  const [, name, parameters, last] = DECLARATION.exec(declaration) ?? [];
  const bodies = files
    .flatMap(({ hooks }) => hooks.filter((hook) => hook.name === name))
    .flatMap(({ head, body, parameters: own }) => {
      if (own.replaceAll(' ', '') !== parameters!.replaceAll(' ', ''))
        throw new Error(`${head.path}.lua: hooks.${name} must take (${parameters}).`);
      return [{ ...head, text: '  do' }, ...body, { ...head, text: '  end' }];
    });
  const line = (text: string): SourceLine => ({ ...at, text });
  return [line(`local function policies.${name}(${parameters})`), ...bodies, line(`  ${last}`), line('end')];
}
