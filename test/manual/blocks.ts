// The code blocks of the manual's written pages. A test takes a block with example(), which also tells
// coverage.test.ts that the block is covered.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export const ROOT = join(__dirname, '../..');
export const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

export interface Block {
  /** The path below docs/ without its suffix, such as `guides/tasks`, or `README`. */
  readonly page: string;
  readonly line: number;
  /** The nearest heading of the first or second level above the block. */
  readonly section: string;
  /** The HTML comment on the line above, such as `file: examples/hello.mjs`. */
  readonly marker: string;
  readonly language: string;
  readonly code: string;
}

const TOP_PAGES = ['README', 'CHANGELOG'];
const FOLDERS = ['start', 'guides', 'integrations', 'operations'];
const HEADING_OR_BLOCK =
  /^##? (?<heading>.*)$|^(?:<!-- (?<marker>.*) -->\n)?(?<indent>[ >]*)(?<fence>`{3,}|~{3,})(?<language>\w*).*\n(?<code>[\s\S]*?)^\k<indent>\k<fence>$/gm;

export function parseBlocks(page: string, text: string): Block[] {
  let section = '';
  return [...text.matchAll(HEADING_OR_BLOCK)].flatMap(({ groups, index }) => {
    const { heading, marker = '', language = '', code = '' } = groups!;
    section = heading ?? section;
    const line = text.slice(0, index).split('\n').length + (marker === '' ? 0 : 1);
    return heading === undefined ? [{ page, line, section, marker, language, code }] : [];
  });
}

const pagesIn = (folder: string): string[] =>
  readdirSync(join(ROOT, 'docs', folder), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.md'))
    .map((file) => `${folder}/${file.replace(/\.md$/, '')}`);

export const BLOCKS: readonly Block[] = [
  ...TOP_PAGES.flatMap((page) => parseBlocks(page, read(`${page}.md`))),
  ...FOLDERS.flatMap(pagesIn).flatMap((page) => parseBlocks(page, read(`docs/${page}.md`))),
];

/** The one block of the page that contains `words`. */
export function blockOf(page: string, words: string): Block {
  const found = BLOCKS.filter((block) => block.page === page && block.code.includes(words));
  if (found.length !== 1) throw new Error(`${found.length} blocks of ${page} contain '${words}', instead of one.`);
  return found[0]!;
}

/** The code of the blocks that contain these words, in this order. Pass string literals, which coverage.test.ts reads. */
export const example = (page: string, ...words: string[]): string =>
  words.map((each) => blockOf(page, each).code).join('');
