// Builds and serves the site. VitePress reads its settings from .vitepress/config.mjs.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { preview } from 'vite';
import { build } from 'vitepress';
import { stagePages } from './pages.mjs';

const SITE = import.meta.dirname;
const PAGES = join(SITE, 'build/pages');
const HTML = join(SITE, 'build/html');

/** Resolves to the folder of the site. Rejects if a link is broken or a diagram is invalid. */
export async function buildSite() {
  await stagePages(join(SITE, '..'), PAGES);
  await build(SITE, { outDir: HTML });
  return HTML;
}

/** Static hosts serve 404.html for a missing file, but Vite responds with nothing. */
const notFoundPage = {
  name: 'not-found-page',
  configurePreviewServer: (server) => () =>
    server.middlewares.use((request, response, next) => {
      // Vite has resolved the URL to its file, and serves pages after this handler.
      const { pathname } = new URL(request.url, 'http://site');
      if (pathname.endsWith('.html') && existsSync(join(HTML, decodeURIComponent(pathname)))) return next();
      response.writeHead(404, { 'content-type': 'text/html; charset=utf-8' }).end(readFileSync(join(HTML, '404.html')));
    }),
};

/** Resolves to the site's URL. VitePress's own server would listen on all addresses. */
export async function serveSite(port) {
  const { resolvedUrls } = await preview({
    configFile: false,
    root: SITE,
    appType: 'mpa',
    plugins: [notFoundPage],
    build: { outDir: HTML },
    preview: { host: '127.0.0.1', port },
  });
  return resolvedUrls.local[0];
}
