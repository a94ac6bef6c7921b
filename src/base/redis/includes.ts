// Assembles a Lua script from its files. Each directive is replaced where it stands:
//   -- @include PATH   by the file, unless this scope or an outer one already has it
//   -- @lazy PATH      by the function `load_<file name>`, which runs the file and returns its value
// PATH has no extension. It names a file in the same folder or, if it has a slash, is relative to src/.

const DIRECTIVE = /^-- @(include|lazy) (\S+)$/;
const NEW_SCOPE = 'NEW_SCOPE()';

/** A line of an assembled script, and where it was written. */
export interface SourceLine {
  readonly text: string;
  readonly path: string;
  readonly number: number;
}

export const resolveLua = (folder: string, name: string): string => (name.includes('/') ? name : `${folder}/${name}`);

/** The lines of the script that begins in the file `entry`, without shebangs. */
export function assemble(entry: string, read: (path: string) => string): SourceLine[] {
  const lines: SourceLine[] = [];

  function addFile(path: string, included: Set<string>): void {
    included.add(path);
    const folder = path.slice(0, path.lastIndexOf('/'));
    for (const [index, text] of read(path).split(/\r?\n/).entries()) {
      const add = (code: string) => lines.push({ text: code, path, number: index + 1 });
      const [, directive, name] = DIRECTIVE.exec(text) ?? [];
      if (name === undefined) {
        if (!text.startsWith('#!')) add(text);
        continue;
      }
      const target = resolveLua(folder, name);
      if (included.has(target)) continue;
      if (directive === 'include') {
        addFile(target, included);
      } else {
        included.add(target);
        add(`function ${loaderName(target)}()`);
        // What the module includes is local to its function.
        addFile(target, new Set(included));
        add('end');
      }
    }
  }

  addFile(entry, new Set());
  return nestScopes(lines);
}

const loaderName = (path: string): string => `load_${path.slice(path.lastIndexOf('/') + 1).replaceAll('-', '_')}`;

/**
 * Runs what follows a line `NEW_SCOPE()` as a nested function. Redis creates a script's functions on every call, and
 * for each variable that one captures, Lua searches the captured variables of the scope, which is quadratic. Those of
 * an outer scope need no search. Lua allows a scope to use 60 of them.
 */
function nestScopes(lines: readonly SourceLine[]): SourceLine[] {
  const opened = lines.map((line) => (line.text === NEW_SCOPE ? { ...line, text: 'return (function()' } : line));
  const ends = lines.filter(({ text }) => text === NEW_SCOPE).map((line) => ({ ...line, text: 'end)()' }));
  return opened.concat(ends);
}
