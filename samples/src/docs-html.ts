// Converts the generated documentation to HTML. It supports only the Markdown that `docs-markdown.ts` writes, escapes
// all text, and keeps only links to other pages.
import { posix } from 'node:path';
import { decodedTarget } from './markdown-links.js';

type IsPage = (target: string) => boolean;

const style =
  'body{font:1rem/1.5 system-ui,sans-serif;max-width:50rem;margin:2rem auto;padding:0 1rem;color:#222;background:#fff}' +
  'pre{background:#f3f3f0;padding:.8rem;overflow:auto}code{font-family:ui-monospace,monospace}' +
  '@media(prefers-color-scheme:dark){body{color:#ddd;background:#181818}pre{background:#262626}a{color:#8cf}}';

/** An HTML page. `name` is one of `pages`, the names of the `.md` files. Links to them lead to their htmlName(). */
export function docsHtml(name: string, markdown: string, pages: readonly string[]): string {
  const title = name.replace(/\.md$/, '');
  const isPage: IsPage = (target) => pages.includes(posix.join(posix.dirname(name), decodedTarget(target)));
  return `<!doctype html>
<html lang="en">
<head><meta charset="utf-8"><meta name="viewport" content="width=device-width"><title>${escaped(title)}</title><style>${style}</style></head>
<body>
${blocks(markdown, isPage).join('\n')}
</body>
</html>
`;
}

/** `api/src/basket.js.md` -> `api/src/basket.js.html`; `README.md` -> `index.html`. */
export function htmlName(name: string): string {
  return name.replace(/(^|\/)README\.md$/, '$1index.html').replace(/\.md$/, '.html');
}

function blocks(markdown: string, isPage: IsPage): string[] {
  const rows = markdown.split('\n');
  const html: string[] = [];
  for (let at = 0; at < rows.length; at++) {
    const row = rows[at]!;
    const fence = /^(`{3,})\w*$/.exec(row)?.[1];
    const heading = /^(#{1,4}) (.*)$/.exec(row);
    if (fence !== undefined) {
      const end = rows.indexOf(fence, at + 1);
      const last = end === -1 ? rows.length : end;
      html.push(`<pre><code>${escaped(rows.slice(at + 1, last).join('\n'))}</code></pre>`);
      at = last;
    } else if (heading !== null) {
      const level = heading[1]!.length;
      html.push(`<h${level}>${inline(heading[2]!, isPage)}</h${level}>`);
    } else if (row.startsWith('- ')) {
      const items = [row];
      while (rows[at + 1]?.startsWith('- ')) items.push(rows[++at]!);
      html.push(`<ul>${items.map((item) => `<li>${inline(item.slice(2), isPage)}</li>`).join('')}</ul>`);
    } else if (row.trim() !== '') {
      const lines = [row];
      while (/^[^\s`#-]/.test(rows[at + 1] ?? '')) lines.push(rows[++at]!);
      html.push(`<p>${inline(lines.join(' '), isPage)}</p>`);
    }
  }
  return html;
}

function inline(text: string, isPage: IsPage): string {
  const pattern = /\[(`+[^`]*`+|[^\]`]*)\]\(([^()\s]*)\)|(`+)(.*?)\3(?!`)|\*\*([^*]+)\*\*/g;
  let html = '';
  let done = 0;
  for (const match of text.matchAll(pattern)) {
    html += escaped(text.slice(done, match.index));
    const [whole, label, target, ticks, code, strong] = match;
    if (label !== undefined) html += link(label, target!, isPage);
    else if (ticks !== undefined) html += `<code>${escaped(code!.trim())}</code>`;
    else html += `<strong>${escaped(strong!)}</strong>`;
    done = match.index + whole.length;
  }
  return html + escaped(text.slice(done));
}

function link(label: string, target: string, isPage: IsPage): string {
  const shown = label.startsWith('`') ? inline(label, isPage) : escaped(label);
  // A doc comment may contain any URL, so only relative links to other pages are kept.
  const own = /^[^/:][^:]*$/.test(target) && isPage(target);
  return own ? `<a href="${escaped(htmlName(target))}">${shown}</a>` : shown;
}

function escaped(text: string): string {
  return text.replace(/[&<>"']/g, (char) => `&#${char.charCodeAt(0)};`);
}
