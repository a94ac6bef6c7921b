// What a guide is written from, and the sections that it consists of.
import { readFile } from 'node:fs/promises';
import type { Manifest } from './dependencies.js';
import type { LinksOf } from './docs-links.js';
import { inside } from './paths.js';
import { maxSourceBytes } from './source-files.js';

/** The input from which a guide is generated. */
export interface GuideSource {
  /** The repository from which the checkout was made. */
  readonly repo: string;
  /** Shared, so it must not be modified. */
  readonly checkout: string;
  /** Creates a private checkout in which programs may run. */
  copy(): Promise<string>;
  /** Relative to the checkout, sorted. */
  readonly files: readonly string[];
  readonly manifest: Manifest;
  readonly linksOf: LinksOf;
  readonly signal: AbortSignal;
}

export interface Section {
  readonly title: string;
  /** Markdown, whose headings begin with ###. */
  readonly body: string;
  /** Of a README's section: the anchors that its title and headings had there. Such sections come first. */
  readonly anchors?: readonly string[];
}

/** The content of a file in a checkout, or undefined if the file is missing or larger than 512 KiB. */
export async function textOf(checkoutPath: string, file: string): Promise<string | undefined> {
  const body = await readFile(await inside(checkoutPath, file)).catch(() => undefined);
  return body === undefined || body.length > maxSourceBytes ? undefined : body.toString('utf8').replace(/^\ufeff/, '');
}
