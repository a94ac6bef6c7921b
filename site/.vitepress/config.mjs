// The settings of VitePress. It reads the pages that pages.mjs has prepared.
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { defineConfig } from 'vitepress';
import { likeGitHub } from './markdown.mjs';

// Vite bundles the imports of this file, and cannot bundle CommonJS that uses Node's modules.
const { slug } = createRequire(import.meta.url)('../../scripts/lint/manual.cjs');

/** A group for each heading of the manual's index, with the link that begins each of its list items. */
function sidebar() {
  const index = readFileSync(new URL('../build/pages/index.md', import.meta.url), 'utf8');
  return index
    .split(/^## /m)
    .slice(1)
    .map((section, position) => ({
      text: section.slice(0, section.indexOf('\n')),
      // VitePress also opens the group of the current page.
      collapsed: position > 1,
      items: [...section.matchAll(/^- \[([^\]]+)\]\(([^)]+)\)/gm)].map(([, title, link]) => ({
        text: title.replaceAll('`', ''),
        link,
      })),
    }))
    .filter(({ items }) => items.length > 0);
}

export default defineConfig({
  title: 'Muster',
  description: 'A task queue, workflow engine and message bus for fleets of agents',
  srcDir: 'build/pages',
  cacheDir: 'build/cache',
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  ignoreDeadLinks: 'localhostLinks',
  markdown: {
    html: false,
    attrs: { disable: true },
    anchor: { slugify: slug },
    // The highlighter does not know these languages, and would warn.
    languages: ['logql', 'redis'].map((name) => ({ name, scopeName: `source.${name}`, patterns: [] })),
    config: likeGitHub,
  },
  // The search index is one large chunk, which loads when the search opens.
  vite: { build: { chunkSizeWarningLimit: 4000 } },
  themeConfig: {
    nav: [
      { text: 'Install', link: '/start/install' },
      { text: 'Choosing a feature', link: '/start/choosing' },
      { text: 'Troubleshooting', link: '/operations/troubleshooting' },
    ],
    sidebar: sidebar(),
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        miniSearch: {
          options: {
            // A result must contain every word of the query, except for the filler words of a question. A plural
            // counts as its singular.
            processTerm: (term) =>
              /^(an?|the|to|of|in|on|for|is|are|do|does|can|i|my|how|what)$/i.test(term)
                ? null
                : term.toLowerCase().replace(/(?<=\w{2}[^s])s$/, ''),
          },
          searchOptions: {
            combineWith: 'AND',
            // A page about a budget need not contain the verb of "create a budget".
            tokenize: (query) =>
              query.replace(/\b(set( up)?|create|add|make|use|define) (an?|the) /gi, '').split(/[\s\p{P}]+/u),
            // Short sections, of which the reference has many, would outrank the opening of a guide.
            boostDocument: (id) =>
              /^\/(reference|internals|repository|errors)\b/.test(id) ? 0.3 : id.includes('#') ? 1 : 2,
          },
        },
      },
    },
  },
});
