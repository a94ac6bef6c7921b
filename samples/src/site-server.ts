// A static file server on 127.0.0.1 for a deployed site. It serves only regular files under its root directory. The
// root can be replaced at runtime, so that a new deployment keeps the address.
import { createReadStream } from 'node:fs';
import { realpath, stat } from 'node:fs/promises';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { extname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { quoted } from 'muster/repositories';
import { contains } from './paths.js';

export interface Site {
  /** `http://127.0.0.1:<port>/` */
  readonly url: string;
  /** The absolute path that is currently served. */
  root(): string;
  /** Serves another directory, starting with the next request. */
  exchange(root: string): void;
  /** Stops the server and closes open connections. May be called twice. */
  stop(): Promise<void>;
}

const contentTypes: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.htm': 'text/html; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.mjs': 'text/javascript; charset=utf-8',
  '.json': 'application/json; charset=utf-8',
  '.map': 'application/json; charset=utf-8',
  '.webmanifest': 'application/manifest+json; charset=utf-8',
  '.md': 'text/markdown; charset=utf-8',
  '.txt': 'text/plain; charset=utf-8',
  '.xml': 'application/xml; charset=utf-8',
  '.svg': 'image/svg+xml; charset=utf-8',
  '.png': 'image/png',
  '.jpg': 'image/jpeg',
  '.jpeg': 'image/jpeg',
  '.gif': 'image/gif',
  '.webp': 'image/webp',
  '.avif': 'image/avif',
  '.ico': 'image/x-icon',
  '.woff': 'font/woff',
  '.woff2': 'font/woff2',
  '.pdf': 'application/pdf',
  '.wasm': 'application/wasm',
};

/** The content type for a file name; 'application/octet-stream' if it is unknown. */
export function contentType(name: string): string {
  return contentTypes[extname(name).toLowerCase()] ?? 'application/octet-stream';
}

/**
 * Starts serving `root`. The server does not keep the process alive. Port 0 selects any free port. `log` receives a
 * line for each failed request.
 */
export async function startSite(root: string, port = 0, log: (line: string) => void = () => undefined): Promise<Site> {
  let current = root;
  const server = createServer((request, response) => {
    response.once('finish', () => {
      if (response.statusCode >= 400) log(`${response.statusCode} ${request.method} ${quoted(request.url ?? '')}`);
    });
    answer(current, request, response).catch(() => {
      if (!response.headersSent) return refuse(response, 500, 'The file could not be read.');
      response.destroy(); // so that the client notices that the file is incomplete
    });
  });
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(port, '127.0.0.1', resolve);
  });
  server.unref();
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    root: () => current,
    exchange: (next) => {
      current = next;
    },
    stop: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

async function answer(root: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
  request.resume();
  if (request.method !== 'GET' && request.method !== 'HEAD') {
    response.setHeader('allow', 'GET, HEAD');
    return refuse(response, 405, 'Only GET and HEAD are supported.');
  }
  const segments = segmentsOf(request.url ?? '/');
  const file = segments === null ? null : await locate(root, segments);
  if (segments === null || file === null) return refuse(response, 404, 'File not found.');
  if (file.isDirectory) {
    // Relative links on an index page only work if its address ends with a slash.
    response.setHeader('location', `/${segments.map(encodeURIComponent).join('/')}/`);
    return refuse(response, 308, 'Redirecting to the URL with a trailing slash.');
  }
  response.writeHead(200, {
    'content-type': contentType(file.path),
    'content-length': file.bytes,
    'x-content-type-options': 'nosniff',
    'cache-control': 'no-cache',
  });
  if (request.method === 'HEAD') {
    response.end();
    return;
  }
  await pipeline(createReadStream(file.path, { end: Math.max(0, file.bytes - 1) }), response);
}

/** The decoded path segments, or `null` if the path is rejected. The last segment is empty after a trailing slash. */
function segmentsOf(url: string): string[] | null {
  const path = url.split(/[?#]/, 1)[0]!;
  if (!path.startsWith('/')) return null;
  try {
    const segments = path.slice(1).split('/').map(decodeURIComponent);
    // Reject encoded slashes and names with a leading dot, which include `.`, `..` and hidden files.
    const odd = segments.some((part, at) => /^\.|[/\\\0]/.test(part) || (part === '' && at < segments.length - 1));
    return odd ? null : segments;
  } catch {
    return null;
  }
}

interface Located {
  readonly path: string;
  readonly bytes: number;
  readonly isDirectory: boolean;
}

async function locate(root: string, segments: readonly string[]): Promise<Located | null> {
  try {
    const base = await realpath(root);
    const wanted = join(base, ...segments);
    const asIndex = segments.at(-1) === '';
    const path = await realpath(asIndex ? join(wanted, 'index.html') : wanted);
    if (!contains(base, path)) return null; // a symbolic link escapes the root
    const found = await stat(path);
    if (found.isFile()) return { path, bytes: found.size, isDirectory: false };
    if (!found.isDirectory() || asIndex) return null;
    const index = await stat(join(path, 'index.html'));
    return index.isFile() ? { path, bytes: 0, isDirectory: true } : null;
  } catch {
    return null;
  }
}

function refuse(response: ServerResponse, status: number, message: string): void {
  const body = `${message}\n`;
  response.writeHead(status, {
    'content-type': 'text/plain; charset=utf-8',
    'content-length': Buffer.byteLength(body),
    'x-content-type-options': 'nosniff',
  });
  response.end(response.req.method === 'HEAD' ? undefined : body);
}
