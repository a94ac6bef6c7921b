// Finds the code inside an HTML page or SVG image. Invariant: code that it does not return as a script is named as unread.

export interface InlineScript {
  readonly kind: 'classic' | 'module' | 'handler' | 'json';
  readonly code: string;
  /** The line of the page on which `code` begins. */
  readonly line: number;
}

export interface PageCode {
  readonly scripts: InlineScript[];
  /** Such as 'a script of the type text/babel'. */
  readonly unread: { readonly what: string; readonly line: number }[];
}

/** Every alternative also ends with the text, so that matching never backtracks. */
const TOKEN = /<!--(?:-?>|[\s\S]*?(?:--!?>|$))|<([a-z][^\s/>]*)((?:=\s*"[^"]*"|=\s*'[^']*'|[^>])*)(?:>|$)/gi;
const ATTRIBUTE = /([^\s/=]+)(?:\s*=\s*(?:"([^"]*)"|'([^']*)'|(\S*)))?/dg;
/** Elements whose content is not markup in HTML. */
const RAW_TEXT = /^(?:script|style|textarea|title|xmp|iframe|noscript|noembed|noframes)$/;
const MAY_BE_CODE = /<(?:\w+:)?script|[\s"'/]on[a-z]+\s*=|javascript:/i;
/** The attributes in which Vue, Alpine, Angular and htmx expect expressions. */
const DIRECTIVE = /^(?:[@:([*]|(?:v|x|ng|hx-on)[-:])/;
const ENTITY = /&(?:#|[a-z]\w*;)/i;

export function codeOfPage(page: string): PageCode {
  const { scripts, unread }: PageCode = { scripts: [], unread: [] };
  let [counted, line] = [0, 1];
  /** Positions must not decrease. */
  const lineAt = (position: number): number => {
    for (; counted < position; counted++) if (page[counted] === '\n') line++;
    return line;
  };
  const tokens = new RegExp(TOKEN);
  for (let token = tokens.exec(page); token !== null; token = tokens.exec(page)) {
    const [text, name, attributes = ''] = token;
    const skip = (what: string, at: number) => unread.push({ what, line: lineAt(at) });
    if (name === undefined) {
      if (/^<!--\[if/i.test(text) && MAY_BE_CODE.test(text)) skip('a conditional comment', token.index);
      continue;
    }
    const tag = name.toLowerCase().replace(/^\w+:(?=script$)/, '');
    const values = new Map<string, string>();
    for (const found of attributes.matchAll(ATTRIBUTE)) {
      const group = [2, 3, 4].find((each) => found[each] !== undefined) ?? 1;
      const [key, value] = [found[1]!.toLowerCase(), group === 1 ? '' : found[group]!];
      const at = token.index + 1 + name.length + found.indices![group]![0];
      if (!values.has(key)) values.set(key, value);
      const isHandler = /^on[a-z]+$/.test(key);
      if (isHandler && !ENTITY.test(value)) scripts.push({ kind: 'handler', code: value, line: lineAt(at) });
      else if (isHandler || key === 'srcdoc' || DIRECTIVE.test(key) || isCodeUrl(tag, key, value))
        skip(`the attribute ${key.slice(0, 40)}`, at);
    }
    if (!RAW_TEXT.test(tag) || (tag !== 'script' && text.endsWith('/>'))) continue;
    const start = tokens.lastIndex;
    const closing = new RegExp(`</(?:\\w+:)?${tag}[\\s/>]|$`, 'gi');
    closing.lastIndex = start;
    tokens.lastIndex = closing.exec(page)!.index;
    const content = page.slice(start, tokens.lastIndex);
    const type = values.get('type')?.trim().toLowerCase() ?? '';
    const kind = kindOf(type);
    // Inside SVG, these elements do contain markup.
    if (tag !== 'script') {
      if (MAY_BE_CODE.test(content)) skip(`the content of <${tag}>`, start);
    } else if (tokens.lastIndex === page.length) skip('a script without an end tag', start);
    else if (kind === undefined) skip(`a script of the type ${type.slice(0, 40)}`, start);
    else if (content.trim() !== '')
      scripts.push({ kind, code: content.replace(/<!\[CDATA\[|\]\]>(?=\s*(?:\*\/\s*)?$)/g, ''), line: lineAt(start) });
  }
  return { scripts, unread };
}

function kindOf(type: string): InlineScript['kind'] | undefined {
  if (/^(?:(?:text|application)\/(?:x-)?(?:java|ecma)script)?$/.test(type)) return 'classic';
  if (type === 'module') return 'module';
  return /^(?:importmap|speculationrules|application\/(?:\w+\+)?json)$/.test(type) ? 'json' : undefined;
}

/** Browsers ignore white space in a scheme, and an entity can spell any of its letters. */
function isCodeUrl(tag: string, key: string, value: string): boolean {
  if (!/(?:^|:)(?:href|src|action|formaction|data)$/.test(key)) return false;
  const url = value.replace(/\s/g, '');
  const runsData = /^(?:script|iframe|frame|object|embed)$/.test(tag) && /^data:/i.test(url);
  return runsData || /^(?:javascript:|[a-z]*&)/i.test(url);
}
