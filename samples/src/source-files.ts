// Classifies files by name, and parses JavaScript and TypeScript with Babel.
import type { ParserPlugin } from '@babel/parser';
import type { File, Node } from '@babel/types';

export const maxSourceBytes = 512 * 1024;
export const scriptFile = /\.(?:[cm]?[jt]s|[jt]sx)$/;
export const pythonFile = /\.pyi?$/;
/** Tests, fixtures and examples. */
export const testFile = /(?:^|\/)(?:tests?|__tests__|fixtures?|examples?)\/|\.(?:test|spec)\.[^/]+$/i;
/** Documents, data and assets. All other files count as code, so that an unknown language is never assumed harmless. */
export const contentFile =
  /\.(?:md|markdown|rst|txt|jsonc?|ya?ml|toml|ini|cfg|csv|lock|html?|css|svg|png|jpe?g|gif|webp|ico|pdf|woff2?|typed)$|(?:^|\/)(?:licen[cs]e|readme|notice|authors|\.\w*ignore|\.gitattributes|\.editorconfig)$/i;

const PARSER_MISSING =
  'Parsing JavaScript and TypeScript needs the package @babel/parser, which is not installed. Next: npm install @babel/parser';

/** Why a file could not be parsed. `line` is set for a syntax error. */
export interface Unparsed {
  readonly problem: string;
  readonly line?: number;
}

/** The syntax tree of a script. The extension of `file` selects the dialect. */
export function parseScript(file: string, source: string): File | Unparsed {
  if (source.length > maxSourceBytes) return { problem: 'Larger than 512 KiB.' };
  const plugins: ParserPlugin[] = ['decorators-legacy', 'decoratorAutoAccessors'];
  if (/\.[cm]?tsx?$/.test(file)) plugins.push(['typescript', { dts: /\.d\.[cm]?ts$/.test(file) }]);
  // In a .ts file, `<T>value` is a type assertion.
  if (!/\.[cm]?ts$/.test(file)) plugins.push('jsx');
  try {
    const { parse } = require('@babel/parser') as typeof import('@babel/parser');
    const lenient = { allowReturnOutsideFunction: true, allowUndeclaredExports: true };
    return parse(source, { sourceType: 'unambiguous', plugins, ...lenient });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'MODULE_NOT_FOUND') return { problem: PARSER_MISSING };
    // A file that is nested too deeply causes a RangeError, which has no position.
    const { message, loc } = error as Error & { loc?: { line: number } };
    return { problem: message, ...(loc && { line: loc.line }) };
  }
}

/** Every node of a tree, comments included, parents first. */
export function nodesOf(tree: File): Node[] {
  const nodes = new Set<Node>([tree]);
  for (const node of nodes)
    for (const child of Object.values(node).flat()) if (typeof child?.type === 'string') nodes.add(child);
  return [...nodes];
}

/** Such as 'a.go, b.go, c.go and 4 more'. */
export function fileList(files: readonly string[], max = 3): string {
  return `${files.slice(0, max).join(', ')}${files.length > max ? ` and ${files.length - max} more` : ''}`;
}
