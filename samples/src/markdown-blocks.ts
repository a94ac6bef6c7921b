// Splits a repository's Markdown into headings, text and the parts that must stay unchanged. It follows CommonMark as
// far as links and anchors need.

export interface Block {
  /** 'verbatim': code, an HTML comment or blank lines. 'definition': that of a reference link. */
  readonly kind: 'verbatim' | 'text' | 'heading' | 'definition';
  /** Its lines. Those of all blocks, joined by line breaks, are the document. */
  text: string;
  /** Of a heading. `isTop`: it is outside of lists, quotes and HTML. */
  readonly heading?: { readonly level: number; readonly title: string; readonly isTop: boolean };
}

const QUOTES = /^(?: {0,3}> ?)*/;
const ITEM = /^ *(?:[-+*]|\d{1,9}[.)])(?: {1,4}(?! )| |$)/;
const FENCE = /^(?:(`{3,})[^`]*$|(~{3,}))/;
const HEADING = /^(#{1,6})(?: +(.*))?$/;
const UNDERLINE = /^(?:=+|-+) *$/;
const RULE = /^([-*_])(?: *\1){2,} *$/;
const HTML =
  /^<\/?(?:blockquote|center|d[dlt]|details|div|figure|h[1-6r]|li|[ou]l|p|section|summary|t(?:able|body|head|[dhr]))(?=[\s/>]|$)/i;
const LONE_TAG = /^<\/?[a-z][a-z\d-]*(?:\s[^<>]*)?>\s*$/i;
const HTML_HEADING = /<h([1-6])\b[^<>]*>(.{0,1000}?)<\/h\1>/i;
/** Groups: the label, the target and the title. */
export const DEFINITION =
  /^(?: *>)* *(?:[-+*] +)?\[(?!\^)((?:[^[\]\\]|\\.){1,999})\]:\s*(<[^<>\n]*>|[^\s<]\S*)(\s+(?:"[^"]*"|'[^']*'|\([^()]*\)))?\s*$/;

export function blocksOf(markdown: string): Block[] {
  const lines = markdown.split(/\r?\n/);
  const blocks: Block[] = [];
  /** The indentation of the content of each enclosing list item. */
  let items: number[] = [];
  let open: { readonly block: Block; readonly isHtml: boolean; readonly depth: string } | undefined;
  let quotes = 0;
  for (let at = 0; at < lines.length; at++) {
    const line = lines[at]!;
    let rest = content(line);
    const indent = rest.search(/\S/);
    const add = (kind: Block['kind'], last = at, heading?: Block['heading']): Block => {
      blocks.push({ kind, text: lines.slice(at, last + 1).join('\n'), ...(heading && { heading }) });
      [at, open] = [last, undefined];
      return blocks.at(-1)!;
    };
    if (indent < 0) {
      add('verbatim');
      continue;
    }
    const isDeeper = quotesIn(line) > quotes;
    if (quotesIn(line) !== quotes && /^>|^\S/.test(line)) items = [];
    quotes = quotesIn(line);
    const enclosing = items.filter((each) => each <= indent);
    const isIndented = indent >= (enclosing.at(-1) ?? 0) + 4;
    if (open?.isHtml) {
      const heading = htmlHeading(line);
      if (heading === undefined) open.block.text += `\n${line}`;
      else open = { ...open, block: add('heading', at, heading) };
      continue;
    }
    if (isIndented && (open === undefined || isDeeper)) {
      add('verbatim');
      continue;
    }
    const isLevel = open?.depth === `${quotes} ${enclosing.length}` && !isIndented;
    if (isLevel && UNDERLINE.test(rest.trim()) && !open!.block.text.includes('|')) {
      const { text } = blocks.pop()!;
      const title = content(text).replace(ITEM, '').replace(/\s+/g, ' ').trim();
      const heading = { level: rest.includes('=') ? 1 : 2, title, isTop: open!.depth === '0 0' };
      add('heading', at, heading).text = `${text}\n${line}`;
      continue;
    }
    const item = isIndented || RULE.test(rest.trim()) ? undefined : ITEM.exec(rest)?.[0];
    const before = items;
    items = item === undefined ? enclosing : [...enclosing, item.length];
    rest = isIndented ? '' : content(rest.slice(item?.length).trim());
    const depth = `${quotes} ${items.length}`;
    const isFirst = open === undefined || item !== undefined || isDeeper;
    const [, ticks, fence = ticks] = FENCE.exec(rest) ?? [];
    const [, hashes, title = ''] = HEADING.exec(rest) ?? [];
    if (fence !== undefined) add('verbatim', fenceEnd(lines, at, fence, items.at(-1) ?? 0));
    else if (rest.startsWith('<!--') && !/-->.*\S/.test(rest)) {
      const last = lineWith(lines, at, /-->/);
      add(/-->.*\S/.test(lines[last]!) ? 'text' : 'verbatim', last);
    } else if (/^<pre\b/i.test(rest)) add('text', lineWith(lines, at, /<\/pre>/i));
    else if (hashes !== undefined) {
      const heading = { level: hashes.length, title: title.replace(/(?:^| )#+$/, '').trim(), isTop: depth === '0 0' };
      add('heading', at, heading);
    } else if (RULE.test(rest)) add('verbatim');
    else if (isFirst && DEFINITION.test(line)) add('definition');
    else if (isFirst && rest.endsWith(']:') && DEFINITION.test(`${line}\n${lines[at + 1] ?? ''}`))
      add('definition', at + 1);
    else if (HTML.test(rest) || (isFirst && LONE_TAG.test(rest))) {
      const heading = htmlHeading(line);
      open = { block: add(heading ? 'heading' : 'text', at, heading), isHtml: true, depth };
    } else if (isFirst || rest.startsWith('|')) open = { block: add('text'), isHtml: false, depth };
    else {
      // A paragraph continues without the indentation of its list item.
      items = before;
      open!.block.text += `\n${line}`;
    }
  }
  return blocks;
}

const content = (line: string): string => line.replaceAll('\t', '    ').replace(QUOTES, '');
const quotesIn = (line: string): number => QUOTES.exec(line)![0].split('>').length - 1;

function htmlHeading(line: string): Block['heading'] {
  const [, level, title] = HTML_HEADING.exec(line) ?? [];
  return title === undefined ? undefined : { level: Number(level), title, isTop: false };
}

/** The first line from `from` on that matches, or else the last line. */
function lineWith(lines: readonly string[], from: number, pattern: RegExp): number {
  let at = from;
  while (at < lines.length - 1 && !pattern.test(lines[at]!)) at++;
  return at;
}

/** The last line of a code block, which also ends with its quote or list item. */
function fenceEnd(lines: readonly string[], from: number, fence: string, indent: number): number {
  const quotes = quotesIn(lines[from]!);
  for (let at = from + 1; at < lines.length; at++) {
    const line = quotes === 0 ? lines[at]!.replaceAll('\t', '    ') : content(lines[at]!);
    const [start, text] = [line.search(/\S/), line.trim()];
    if (quotesIn(lines[at]!) < quotes || (start >= 0 && start < indent)) return at - 1;
    if (start < indent + 4 && text.startsWith(fence) && /^(?:`+|~+)$/.test(text)) return at;
  }
  return lines.length - 1;
}
