// Renders scanned exports as Markdown: one page per source file, and an index. Names and signatures come from the
// repository, so they are always formatted as code.
import type { DocComment } from './doc-comment.js';
import { type LinksOf, withOwnAnchors } from './docs-links.js';
import type { Exported, ScannedFile } from './export-scan.js';
import { encodedPath, rewriteLinks } from './markdown-links.js';
import { code } from './review-report.js';

export interface DocumentedFile extends ScannedFile {
  /** Relative to the repository. */
  readonly source: string;
  /** Relative to the documentation, `/` between folders. */
  readonly page: string;
}

/** The page of a source file. */
export function modulePage(file: DocumentedFile, linksOf: LinksOf): string {
  const language = /\.[cm]?(js|ts|py)\w?$/.exec(file.source)![1]!;
  const home = `${'../'.repeat(file.page.split('/').length - 1)}README.md`;
  const parts = [
    `# ${code(file.source)}`,
    ...(file.intro === null || file.intro.description === '' ? [] : [file.intro.description]),
    ...file.exported.flatMap((each) => section(each, language)),
  ];
  return `${withOwnAnchors(rewriteLinks(parts.join('\n\n'), linksOf(file.source)))}\n\n[All modules](${home})\n`;
}

/** The index of all pages. `unread` has one sentence for each group of skipped source files. */
export function indexPage(
  title: string,
  commit: string,
  files: readonly DocumentedFile[],
  unread: readonly string[],
): string {
  const rows = files.map((file) => {
    const names = file.exported.filter((each) => each.kind !== 're-export').map((each) => code(each.name));
    const link = encodedPath(file.page);
    return `- [${code(file.source)}](${link}): ${names.length === 0 ? 're-exports only' : names.join(', ')}`;
  });
  const gaps = unread.length === 0 ? [] : ['## Not read', unread.map((text) => `- ${code(text)}`).join('\n')];
  const body = [rows.join('\n'), ...gaps].join('\n\n').trim() || 'Nothing is exported.';
  return `# ${code(title)}\n\nExported functions, classes and values at commit ${code(commit)}.\n\n${body}\n`;
}

function section(each: Exported, language: string): string[] {
  const title = each.kind === 're-export' ? `## Re-export, line ${each.line}` : `## ${code(each.name)}`;
  const forms = (one: Exported) =>
    one.forms.flatMap(({ signature, doc }) => [fenced(signature, language), ...prose(doc)]);
  const methods = each.methods.flatMap((method) => [`### ${code(`${each.name}.${method.name}`)}`, ...forms(method)]);
  return [title, ...forms(each), ...methods];
}

function prose(doc: DocComment | null): string[] {
  if (doc === null) return [];
  const params = doc.params.map((param) => `- ${code(param.name)}${typed(param.type)}${described(param.text)}`);
  return [
    ...(doc.deprecated === null ? [] : [`**Deprecated.** ${doc.deprecated}`.trim()]),
    ...(doc.description === '' ? [] : [doc.description]),
    ...(params.length === 0 ? [] : ['**Parameters**', params.join('\n')]),
    ...(doc.returns === null ? [] : [`**Returns**${typed(doc.returns.type)}${described(doc.returns.text)}`]),
    ...(doc.throws.length === 0 ? [] : ['**Throws**', doc.throws.map((text) => `- ${text}`).join('\n')]),
    ...doc.examples.flatMap((text) => ['**Example**', text.includes('```') ? text : fenced(text, 'js')]),
  ];
}

function typed(type: string): string {
  return type === '' ? '' : ` (${code(type)})`;
}

function described(text: string): string {
  return text === '' ? '' : `: ${text}`;
}

/** A code block. Its fence is longer than any fence in the text. */
export function fenced(text: string, language: string): string {
  const longest = Math.max(2, ...[...text.matchAll(/`+/g)].map((run) => run[0].length));
  const fence = '`'.repeat(longest + 1);
  return `${fence}${language}\n${text}\n${fence}`;
}
