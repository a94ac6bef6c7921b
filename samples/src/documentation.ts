// The write-docs capability: generates Markdown API documentation from a commit's source code without executing it.
import { mkdir, readFile, stat, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { z } from 'zod';
import {
  commitFields,
  headField,
  outputDirectoryField,
  type ReferenceContext,
  repoField,
  targetOf,
} from './context.js';
import { commitLinks } from './docs-links.js';
import { type DocumentedFile, indexPage, modulePage } from './docs-markdown.js';
import { scanExports } from './export-scan.js';
import { copyFiles, inside } from './paths.js';
import { readPython } from './python.js';
import { readCheckout } from './shared-checkout.js';
import { contentFile, fileList, maxSourceBytes, pythonFile, scriptFile } from './source-files.js';

export const writeDocsInput = z.object({
  repo: repoField,
  head: headField,
  folders: z
    .array(z.string().min(1).max(1024))
    .max(100)
    .optional()
    .describe('Only source files in these folders; default: the whole repository'),
  maxFiles: z
    .int()
    .min(1)
    .max(2000)
    .default(500)
    .describe('Maximum number of source files to read; the others are counted in `skipped`'),
  outputDirectory: outputDirectoryField,
});

export const writeDocsOutput = z.object({
  ...commitFields,
  directory: z.string().describe('Absolute path of the documentation; its index is `README.md`'),
  files: z.array(
    z.object({
      path: z.string().describe('Absolute path'),
      name: z.string().describe('Relative to `directory`'),
      bytes: z.int(),
      exported: z.int().describe('Number of exports on this page; 0 for the index'),
    }),
  ),
  counts: z.object({
    sources: z.int().describe('Number of source files read'),
    exported: z.int(),
    documented: z.int().describe('Number of exports with a doc comment'),
    bytes: z.int(),
    skipped: z.int().describe('Number of source files skipped'),
  }),
  unread: z.array(z.string()).default([]).describe('Which source files were not read, and why'),
});

export type WriteDocsInput = z.infer<typeof writeDocsInput>;
export type WriteDocsOutput = z.infer<typeof writeDocsOutput>;

const notSource =
  /(?:^|\/)(?:(?:node_modules|dist|build|out|coverage|vendor|fixtures|tests?|__tests__|bench)\/|\.|(?:setup|conftest|test_[^/]*)\.py$|[^/.]+$)|\.(?:test|spec|min|config|d)\.[^/]+$/;

/**
 * Writes a page for each source file with exports, and an index.
 * Throws `NOT_A_REPOSITORY`, `UNKNOWN_COMMIT`, `UNSAFE_REF`, `UNSAFE_PATH` or `COMMIT_MISSING`.
 */
export async function writeDocs(input: WriteDocsInput, context: ReferenceContext): Promise<WriteDocsOutput> {
  const { signal } = context;
  const { source, commit } = await targetOf(input, context);
  const { documented, sources, skipped, unread, linksOf } = await readCheckout(
    source,
    commit,
    context,
    async ({ directory, files: tracked }) => {
      for (const folder of input.folders ?? []) await inside(directory, folder);
      await context.progress(0.2, 'checked out');
      const all = tracked.filter((file) => wanted(file, input.folders));
      const linksOf = await commitLinks(source, commit, tracked, signal);
      return { ...(await scanAll(directory, all, input.maxFiles, signal)), linksOf };
    },
  );
  const pages = [
    { name: 'README.md', body: indexPage(basename(source.path), commit, documented, unread), exported: 0 },
    ...documented.map((file) => ({ name: file.page, body: modulePage(file, linksOf), exported: file.exported.length })),
  ];
  const written = join(context.workspace, 'docs');
  await mkdir(written, { recursive: true });
  for (const page of pages) {
    const path = await inside(context.workspace, `docs/${page.name}`);
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, page.body);
  }
  const home = input.outputDirectory === undefined ? written : join(input.outputDirectory, 'write-docs');
  if (home !== written)
    await copyFiles(
      written,
      pages.map((page) => page.name),
      home,
    );

  const things = documented.flatMap((file) => file.exported).filter((each) => each.kind !== 're-export');
  const files = pages.map(({ name, body, exported }) => ({
    path: join(home, name),
    name,
    bytes: Buffer.byteLength(body),
    exported,
  }));
  const counts = {
    sources,
    exported: things.length,
    documented: things.filter((each) => each.forms.some(({ doc }) => doc !== null)).length,
    bytes: files.reduce((sum, file) => sum + file.bytes, 0),
    skipped,
  };
  context.log.info('wrote documentation', { commit, files: files.length, ...counts });
  await context.progress(1, `${files.length} pages`);
  return { repo: source.path, commit, directory: home, files, counts, unread };
}

function wanted(file: string, folders: readonly string[] | undefined): boolean {
  if (contentFile.test(file) || notSource.test(file)) return false;
  return folders?.some((folder) => file.startsWith(`${folder.replace(/^\.\/|\/+$/g, '')}/`)) ?? true;
}

async function scanAll(directory: string, all: readonly string[], maxFiles: number, signal: AbortSignal) {
  const reasons = new Map<string, string[]>();
  const skip = (file: string, why: string) => reasons.getOrInsert(why, []).push(file);
  const files: string[] = [];
  for (const file of all) {
    if (!scriptFile.test(file) && !pythonFile.test(file))
      skip(file, 'Only JavaScript, TypeScript and Python are read.');
    else if (files.length === maxFiles) skip(file, `maxFiles is ${maxFiles}.`);
    else if ((await stat(await inside(directory, file))).size > maxSourceBytes) skip(file, 'Larger than 512 KiB.');
    else files.push(file);
  }
  const python = await readPython(
    directory,
    files.filter((file) => pythonFile.test(file)),
    signal,
  );
  const documented: DocumentedFile[] = [];
  for (const file of files) {
    signal.throwIfAborted();
    const scanned = python.get(file) ?? scanExports(file, await readFile(join(directory, file), 'utf8'));
    if ('problem' in scanned) skip(file, scanned.problem);
    else if (scanned.exported.length > 0) documented.push({ ...scanned, source: file, page: `api/${file}.md` });
  }
  const skipped = [...reasons.values()].flat().length;
  const unread = [...reasons].slice(0, 100).map(([why, names]) => `${fileList(names)}: ${why}`);
  return { documented, sources: all.length - skipped, skipped, unread };
}
