// Checks a new site before it is published: requests its files over HTTP, and compares them with those on disk.
import { hash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { get } from 'node:http';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { ReferenceFailure } from 'muster/repositories';
import { type DefaultTreeAdapterTypes, parse } from 'parse5';
import { z } from 'zod';
import { contentType } from './site-server.js';

export const checkSchema = z.object({
  path: z.string().describe('The requested path, with a leading slash'),
  status: z.int(),
  contentType: z.string(),
  bytes: z.int(),
  sha256: z.string().describe('SHA-256 of the received bytes, which match the file on disk'),
});

type Element = DefaultTreeAdapterTypes.Element;

export type HealthCheck = z.infer<typeof checkSchema>;

const maxChecks = 20;
const maxProblems = 50;
const timeoutMs = 5_000;
/** The values of `rel` with which a page loads the target of a <link>. Others, such as `canonical`, only refer to it. */
const LOADED = /(?:^|\s)(?:stylesheet|(?:[\w-]+-)?icon|(?:module)?preload|manifest)(?:\s|$)/i;
/** An address that a template engine fills in. */
const PLACEHOLDER = /\{[{%]|\$\{/;

/** Checks `/` and up to 19 more files. Throws `UNHEALTHY` if one differs. */
export async function checkHealth(
  url: string,
  root: string,
  files: readonly string[],
  signal: AbortSignal,
): Promise<HealthCheck[]> {
  const checks: HealthCheck[] = [];
  for (const [path, file] of pagesOf(files).slice(0, maxChecks))
    checks.push(await checkOne(url, path, join(root, file), signal));
  return checks;
}

export const problemSchema = z.object({
  kind: z
    .enum(['unreachable', 'missing', 'changed', 'broken_link'])
    .describe('changed: the content differs from what was deployed; broken_link: a page refers to a missing file'),
  path: z.string().describe('The requested path, with a leading slash'),
  what: z.string(),
});

export type Problem = z.infer<typeof problemSchema>;

/**
 * Compares a served site with the files in `original`. Checks every file, and the same-origin stylesheets, scripts
 * and images that its pages load. Returns at most 50 problems.
 */
export async function siteProblems(
  url: string,
  original: string,
  files: readonly string[],
  signal: AbortSignal,
): Promise<Problem[]> {
  const problems: Problem[] = [];
  const links = new Map<string, string>();
  for (const [path, file] of pagesOf(files)) {
    const result = await fetchPage(new URL(path, url), signal).catch((cause: unknown) => {
      signal.throwIfAborted();
      return `${cause}`;
    });
    if (typeof result === 'string') return [{ kind: 'unreachable', path, what: result }];
    const expected = await readFile(join(original, file));
    if (result.status !== 200) problems.push({ kind: 'missing', path, what: `the status is ${result.status}` });
    else if (!result.body.equals(expected)) {
      const what = `it has ${result.body.length} bytes that differ from the ${expected.length} bytes deployed`;
      problems.push({ kind: 'changed', path, what });
    } else if (/\.html?$/.test(file)) for (const link of linksOf(url, path, result.body)) links.set(link, path);
  }
  for (const [link, page] of links) {
    if (problems.length >= maxProblems) break;
    const { status } = await fetchPage(new URL(link, url), signal).catch(() => ({ status: 0 }));
    if (status >= 400 || status === 0)
      problems.push({ kind: 'broken_link', path: link, what: `${page} needs it, and the status is ${status}` });
  }
  signal.throwIfAborted();
  return problems.slice(0, maxProblems);
}

/** The paths to request, with their files: the index page first. */
function pagesOf(files: readonly string[]): [path: string, file: string][] {
  const others = files.filter((file) => file !== 'index.html');
  return [
    ['/', 'index.html'],
    ...others.map((file): [string, string] => [`/${file.split('/').map(encodeURIComponent).join('/')}`, file]),
  ];
}

/** The same-origin resources that a page loads. Other origins are never requested. */
function linksOf(url: string, path: string, page: Buffer): string[] {
  const here = new URL(path, url);
  const elements = elementsOf(page.toString('utf8'));
  const base = elements.find((element) => element.tagName === 'base' && attributeOf(element, 'href') !== undefined);
  const baseUrl = (base && URL.parse(attributeOf(base, 'href')!, here.href)) ?? here;
  return elements.flatMap((element) => {
    const address = resourceOf(element);
    if (!address || PLACEHOLDER.test(address)) return [];
    const link = URL.parse(address, baseUrl.href);
    return link?.origin === here.origin ? [link.pathname] : [];
  });
}

/** In document order, as a browser without scripts sees them. The content of a <template> is not among them. */
function elementsOf(html: string): Element[] {
  const elements: Element[] = [];
  const pending = parse(html, { scriptingEnabled: false }).childNodes.toReversed();
  for (let node = pending.pop(); node !== undefined; node = pending.pop()) {
    if (!('tagName' in node)) continue;
    elements.push(node);
    for (const child of node.childNodes.toReversed()) pending.push(child);
  }
  return elements;
}

const attributeOf = ({ attrs }: Element, name: string): string | undefined =>
  attrs.find((attribute) => attribute.name === name)?.value;

/** The address of the file that the element loads, if any. */
function resourceOf(element: Element): string | undefined {
  if (element.tagName === 'script' || element.tagName === 'img') return attributeOf(element, 'src');
  const isLoaded = element.tagName === 'link' && LOADED.test(attributeOf(element, 'rel') ?? '');
  return isLoaded ? attributeOf(element, 'href') : undefined;
}

async function checkOne(url: string, path: string, file: string, signal: AbortSignal): Promise<HealthCheck> {
  const body = await readFile(file).catch(() => null);
  const result = await fetchPage(new URL(path, url), signal).catch((cause: unknown) => {
    signal.throwIfAborted();
    throw unhealthy(path, String(cause), cause);
  });
  const sha256 = hash('sha256', result.body);
  if (result.status !== 200) throw unhealthy(path, `the status is ${result.status}`);
  if (!body?.equals(result.body)) throw unhealthy(path, 'the bytes differ from the file');
  if (result.contentType !== contentType(file)) throw unhealthy(path, `the content type is ${result.contentType}`);
  return { path, status: result.status, contentType: result.contentType, bytes: result.body.length, sha256 };
}

function fetchPage(url: URL, signal: AbortSignal): Promise<{ status: number; contentType: string; body: Buffer }> {
  const limit = AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]);
  return new Promise((resolve, reject) => {
    // Use no HTTP agent, because a keep-alive connection would keep the process running.
    get(url, { agent: false, signal: limit }, (response) => {
      const { statusCode: status = 0, headers } = response;
      buffer(response).then((body) => resolve({ status, contentType: headers['content-type'] ?? '', body }), reject);
    }).once('error', reject);
  });
}

function unhealthy(path: string, reason: string, cause?: unknown): ReferenceFailure {
  const explanation = {
    why: `The new site does not serve ${path} correctly: ${reason}.`,
    effect: 'It was not published; the earlier deployment is still served.',
    next: 'Retry. If it fails again, check this file.',
  };
  return new ReferenceFailure('UNHEALTHY', explanation, cause);
}
