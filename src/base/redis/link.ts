// Redis runs a script from its first line on every call, and so creates all its functions again. With the files that
// they share, the task scripts have about a hundred, which cost more than handling a task does.
//
// A script therefore keeps only the top-level functions and constants that its own code reaches. Whatever it reaches
// through `lazy.NAME` (lazy.lua) goes into the one function `create_lazy`, each with its own copies of the functions
// that it needs. A copy behaves like the original, because all state is in variables, which stay where they are.
import type { SourceLine } from './script-text.js';

/** StyLua puts the first and last line of a top-level function at the margin. */
const FUNCTION = /^local function (\w+)\(/;
const CONSTANTS = /^local ([A-Z_, ]+) = (?:[\d\s.,*+^e-]|'[^']*')+$/;
/** A name, with `lazy.` if it has that. Strings and other fields match as a whole, and so equal no name. */
const NAME = /'(?:\\.|[^'\\\n])*'|(?<!\.)\.\w+|(?:lazy\.)?[A-Za-z_]\w*/g;
const LAZY = 'lazy.';
/** How many kept functions `create_lazy` uses instead of copies. Lua allows it 60 outer names, including variables. */
const MAX_SHARED = 20;
/** How many functions stay in the outer scope: see withInnerScope(). */
const OUTER_FUNCTIONS = 10;

/** A function, a line of constants, a lazy module, or any other line. */
interface Block {
  readonly kind: 'definition' | 'module' | 'code';
  readonly defines: readonly string[];
  readonly lines: readonly SourceLine[];
  readonly text: string;
}

/** The source of a script, from its assembled lines. */
export function link(lines: readonly SourceLine[]): string {
  const blocks = blocksOf(lines);
  const kept = reached(blocks);
  const shared = new Set(kept.filter(isDefinition).slice(0, MAX_SHARED));
  const branches: string[] = [];
  let lastLazy = -1;
  // Grows during the loop, because lazy code can name other lazy code.
  const names = new Set(lazyNamesIn(kept));
  for (const name of names) {
    const index = indexOfLazy(name, blocks);
    // A script may leave out a module that it never uses, although a shared function names it.
    if (index < 0) continue;
    const copyable = blocks.slice(0, index + 1).filter((block) => isDefinition(block) && !shared.has(block));
    const needed = reached(copyable.concat(bodyOf(name, blocks[index]!)));
    branches.push(`if lazy_name == '${name}' then\n${textOf(needed)}\nend`);
    lastLazy = Math.max(lastLazy, index);
    for (const other of lazyNamesIn(needed)) names.add(other);
  }
  if (branches.length === 0) return textOf(kept);
  // `create_lazy` must follow the variables that its branches use.
  const earlier = new Set(blocks.slice(0, lastLazy + 1));
  const create = code(`function create_lazy(lazy_name)\n${branches.join('\n')}\nend`);
  return withInnerScope(kept.toSpliced(kept.filter((block) => earlier.has(block)).length, 0, create));
}

/**
 * For each variable that a new function captures, Lua searches all captured variables of the scope, which is quadratic.
 * Those of an outer scope need no search. So the first functions, which nearly all others use, get a scope of their own.
 */
function withInnerScope(blocks: readonly Block[]): string {
  const first = blocks.filter(isDefinition)[OUTER_FUNCTIONS];
  if (first === undefined) return textOf(blocks);
  return textOf([...blocks.toSpliced(blocks.indexOf(first), 0, code('return (function()')), code('end)()')]);
}

function indexOfLazy(name: string, blocks: readonly Block[]): number {
  const module = blocks.findIndex(({ kind, defines }) => kind === 'module' && defines[0] === name);
  return module >= 0 ? module : blocks.findIndex(({ defines }) => defines.includes(name));
}

/** The code that returns the value of `lazy.NAME`. */
function bodyOf(name: string, { kind, lines }: Block): Block[] {
  return kind === 'module' ? blocksOf(lines.slice(1, -1)) : [code(`return ${name}`)];
}

/** The code among `blocks`, and the definitions that it uses directly or indirectly, in their order. */
function reached(blocks: readonly Block[]): Block[] {
  const unused = new Map<string, Block[]>();
  for (const block of blocks.filter(isDefinition))
    for (const name of block.defines) unused.getOrInsert(name, []).push(block);
  const found = new Set(blocks.filter(({ kind }) => kind === 'code'));
  for (const block of found) {
    for (const name of namesIn(block).intersection(unused)) {
      for (const used of unused.get(name)!) found.add(used);
      unused.delete(name);
    }
  }
  return blocks.filter((block) => found.has(block));
}

function blocksOf(lines: readonly SourceLine[]): Block[] {
  const blocks: Block[] = [];
  for (let first = 0; first < lines.length; first += blocks.at(-1)!.lines.length) blocks.push(blockAt(lines, first));
  return blocks;
}

function blockAt(lines: readonly SourceLine[], first: number): Block {
  const { text, module } = lines[first]!;
  const take = (kind: Block['kind'], defines: readonly string[], length: number): Block => {
    const own = lines.slice(first, first + length);
    return { kind, defines, lines: own, text: own.map((line) => line.text).join('\n') };
  };
  if (module !== undefined) return take('module', [module.name], module.length);
  const constants = CONSTANTS.exec(text)?.[1];
  if (constants !== undefined) return take('definition', constants.split(', '), 1);
  const name = FUNCTION.exec(text)?.[1];
  if (name === undefined) return take('code', [], 1);
  let last = first;
  if (!text.endsWith(' end')) while (lines[last]!.text !== 'end') last += 1;
  return take('definition', [name], last - first + 1);
}

/** By the text of a block, since the scripts share most blocks. */
const namesByText = new Map<string, ReadonlySet<string>>();

const namesIn = ({ text }: Block): ReadonlySet<string> =>
  namesByText.getOrInsertComputed(text, () => new Set(text.match(NAME)));

const code = (text: string): Block => ({ kind: 'code', defines: [], lines: [], text });
const isDefinition = ({ kind }: Block): boolean => kind === 'definition';

const lazyNamesIn = (blocks: readonly Block[]): string[] =>
  blocks
    .filter(({ text }) => text.includes(LAZY))
    .flatMap((block) => [...namesIn(block)].filter((name) => name.startsWith(LAZY)))
    .map((name) => name.slice(LAZY.length));

const textOf = (blocks: readonly Block[]): string => blocks.map(({ text }) => text).join('\n');
