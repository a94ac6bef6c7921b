// Finds and replaces the links, images and anchors of Markdown, including those of its HTML. Code stays unchanged.
import { blocksOf, DEFINITION } from './markdown-blocks.js';
import { code } from './review-report.js';

/** The new target of a link or image. undefined: it becomes plain text. */
export type Resolve = (target: string, isImage: boolean) => string | undefined;

/** By normalized label. `title` includes its quotes and the space before them. */
export type Definitions = ReadonlyMap<string, { readonly target: string; readonly title: string }>;

interface Link {
  readonly label: string;
  readonly target: string;
  readonly title: string;
  readonly isImage: boolean;
}

export interface Heading {
  readonly level: number;
  /** As a reader sees it. */
  readonly text: string;
  readonly anchor: string;
}

const TAG = String.raw`<\/?[a-z][a-z\d-]*(?:\s(?:[^<>"']|"[^"<]*"|'[^'<]*')*)?\/?>`;
const TOKEN = new RegExp(String.raw`\\[^]|\x60+|<[a-z][a-z\d+.-]+:[^\s<>]*>|${TAG}|!?\[|\]`, 'gi');
const BARE_TARGET = String.raw`(?:[^\s()\\]|\\.|\((?:[^\s()]|\([^\s()]*\))*\))*`;
const INLINE = new RegExp(
  String.raw`\(\s{0,99}(<[^<>\n]*>|${BARE_TARGET})(\s{1,99}(?:"(?:[^"\\]|\\.)*"|'[^']*'|\([^()]*\)))?\s{0,99}\)`,
  'y',
);
const REFERENCE = /\[([^[\]]{0,999})\]/y;
const ATTRIBUTE = /\s([\w:-]+)\s*=\s*(?:"([^"]*)"|'([^']*)'|([^\s"'<>]+))/g;
const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', nbsp: '\u00a0' };

const labelKey = (label: string): string => label.trim().replace(/\s+/g, ' ').toLowerCase();
const unescaped = (text: string): string =>
  text.replace(/\\([!-/:-@[-`{-~])|&(?:#(\d{1,5})|([a-z]{2,8}));/g, (_, char, number, name) =>
    number === undefined ? (char ?? ENTITIES[name] ?? '') : String.fromCodePoint(Number(number)),
  );
const targetIn = (written: string): string => written.replace(/^<(.*)>$/, '$1');

export function definitionsOf(markdown: string): Definitions {
  const matches = blocksOf(markdown).flatMap(({ kind, text }) =>
    kind === 'definition' ? [DEFINITION.exec(text)!] : [],
  );
  // The first definition of a label applies.
  return new Map(
    matches.reverse().map(([, label, target, title = '']) => [labelKey(label!), { target: targetIn(target!), title }]),
  );
}

/** Reference links become inline links, so that the result needs no definitions. */
export function rewriteLinks(markdown: string, resolve: Resolve, definitions = definitionsOf(markdown)): string {
  const rewrite = ({ label, target, title, isImage }: Link): string => {
    const to = resolve(target, isImage);
    if (to !== undefined) return `${isImage ? '!' : ''}[${label}](${/\s/.test(to) ? `<${to}>` : to}${title})`;
    return isImage || /^#|^$/.test(target) || label.includes(target) ? label : `${label} (${code(target)})`;
  };
  return blocksOf(markdown)
    .map(({ kind, text }) => {
      if (kind === 'verbatim') return text;
      if (kind === 'definition') return '';
      return scan(text, /^\s*<pre\b/i.test(text) ? undefined : definitions, rewrite, (tag) => rewriteTag(tag, resolve));
    })
    .join('\n');
}

/** Drops an attribute that does not resolve. A browser then shows the content of the element, or its `alt`. */
function rewriteTag(tag: string, resolve: Resolve): string {
  return tag.replace(ATTRIBUTE, (whole, name: string, double, single, bare) => {
    const value: string = double ?? single ?? bare;
    if (!/^(?:href|src|srcset|poster)$/i.test(name)) return whole;
    const candidates = /^srcset$/i.test(name) ? value.split(/,\s+|(?<=\s\d+[wx]),/) : undefined;
    const given = candidates?.map((each) => each.trim().split(/\s+/)) ?? [[value.trim()]];
    const targets = given.map(([target]) => resolve(target!, !/^href$/i.test(name)));
    if (targets.includes(undefined)) return '';
    if (targets.every((target, i) => target === given[i]![0])) return whole;
    return ` ${name}="${given.map(([, ...size], i) => [targets[i], ...size].join(' ')).join(', ')}"`;
  });
}

/** The headings, with the anchors that GitHub and most other renderers give them. */
export function headingsOf(markdown: string): Heading[] {
  const definitions = definitionsOf(markdown);
  const repeats = new Map<string, number>();
  return blocksOf(markdown).flatMap(({ heading }) => {
    if (heading === undefined) return [];
    const text = plainText(heading.title, definitions);
    const slug = text
      .toLowerCase()
      .replace(/[^\p{L}\p{M}\p{N} _-]/gu, '')
      .replaceAll(' ', '-');
    let anchor = slug;
    while (repeats.has(anchor)) {
      repeats.set(slug, repeats.get(slug)! + 1);
      anchor = `${slug}-${repeats.get(slug)}`;
    }
    repeats.set(anchor, 0);
    return { level: heading.level, text, anchor };
  });
}

/** The `id` and `name` attributes of its HTML. */
export function namedAnchorsOf(markdown: string): string[] {
  const names: string[] = [];
  const collect = (tag: string): string => {
    for (const [, name, ...values] of tag.matchAll(ATTRIBUTE))
      if (name === 'id' || (name === 'name' && /^<a\s/i.test(tag))) names.push(values.join(''));
    return '';
  };
  for (const { kind, text } of blocksOf(markdown)) if (kind !== 'verbatim') scan(text, new Map(), () => '', collect);
  return names;
}

function plainText(title: string, definitions: Definitions): string {
  const label = (link: Link): string => (link.isImage ? '' : link.label);
  // Every third part is the content of a code span, after its backticks.
  const parts = scan(title, definitions, label, () => '').split(/(`{1,9})(.{1,999}?)\1(?!`)/);
  const outside = (text: string): string =>
    unescaped(
      text.replace(/(?<![\p{L}\p{N}_\\])(_{1,3})(\S.{0,999}?)\1(?![\p{L}\p{N}_])/gu, '$2').replace(/\*\*/g, ''),
    );
  return parts.map((part, i) => [outside(part), '', part.replace(/^ (.*) $/, '$1')][i % 3]).join('');
}

/** Replaces the links and tags of one block. Without `definitions`, the block is HTML and has no Markdown links. */
function scan(
  text: string,
  definitions: Definitions | undefined,
  onLink: (link: Link) => string,
  onTag: (tag: string) => string,
): string {
  const parts: string[] = [];
  /** The open brackets: their index in `parts`, and where their label begins in `text`. */
  const brackets: { readonly part: number; readonly from: number }[] = [];
  let done = 0;
  const matchAt = (pattern: RegExp, at: number): RegExpExecArray | null => {
    pattern.lastIndex = at;
    return pattern.exec(text);
  };
  for (let match = matchAt(TOKEN, 0); match !== null; match = matchAt(TOKEN, done)) {
    let [token] = match;
    parts.push(text.slice(done, match.index));
    done = match.index + token.length;
    if (/^<\/?[a-z\d-]+[\s/>]/i.test(token)) token = onTag(token);
    else if (definitions === undefined) brackets.length = 0;
    else if (token.startsWith('`')) {
      const end = matchAt(new RegExp(`(?<!\`)\`{${token.length}}(?!\`)`, 'g'), done);
      done = end === null ? done : end.index + token.length;
      token = text.slice(match.index, done);
    } else if (token === '[' || token === '![') brackets.push({ part: parts.length, from: done });
    else if (token === ']' && brackets.length > 0) {
      const { part, from } = brackets.pop()!;
      const inline = matchAt(INLINE, done);
      const reference = inline === null ? matchAt(REFERENCE, done) : null;
      const found = inline
        ? { target: targetIn(inline[1]!), title: inline[2] ?? '' }
        : definitions.get(labelKey(reference?.[1] || text.slice(from, Math.min(match.index, from + 1000))));
      if (found !== undefined) {
        const [opener, ...label] = parts.splice(part);
        done += (inline ?? reference)?.[0].length ?? 0;
        token = onLink({ ...found, label: label.join(''), isImage: opener === '![' });
      }
    }
    parts.push(token);
  }
  return parts.join('') + text.slice(done);
}

/** A target as a file system or an `id` attribute has it. */
export function decodedTarget(target: string): string {
  return unescaped(target).replace(/(?:%[\da-f]{2})+/gi, (bytes) =>
    Buffer.from(bytes.replaceAll('%', ''), 'hex').toString(),
  );
}

/** A path as the target of a link. */
export const encodedPath = (path: string): string =>
  path
    .split('/')
    .map((name) => encodeURIComponent(name).replace(/[()]/g, (char) => `%${char.charCodeAt(0).toString(16)}`))
    .join('/');
