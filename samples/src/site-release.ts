// Assembles a release directory from the site and the generated documentation. The files are copied, because the
// task's workspace is deleted and a site must not change while it is served.
import { lstat, mkdir, mkdtemp, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { quoted } from 'muster/repositories';
import { z } from 'zod';
import { docsHtml, htmlName } from './docs-html.js';
import { copyFiles, exists, filesBelow, inside } from './paths.js';
import { nothingToDeploy } from './site-directory.js';
import { siteFiles } from './site-files.js';

export interface AssembleOptions {
  readonly checkout: string;
  /** The site directory, relative to the checkout. If undefined, the release is only documentation. */
  readonly place: string | undefined;
  /** The results of the task's dependencies. Only write-docs results are used. */
  readonly results: Record<string, unknown>;
  /** An empty directory to fill. */
  readonly release: string;
}

export interface AssembledSite {
  readonly served: string;
  /** Relative to the release, sorted. */
  readonly files: readonly string[];
  /** The address of the documentation relative to the site, or `null`. */
  readonly docs: string | null;
  readonly notes: readonly string[];
}

const maxFiles = 5_000;
const docsResult = z.object({
  directory: z.string().min(1),
  files: z.array(z.object({ name: z.string().regex(/\.md$/) })).min(1),
});

export const hasDocs = (results: Record<string, unknown>): boolean =>
  Object.values(results).some((result) => docsResult.safeParse(result).success);

/** Creates the directory that a deployment serves: in the output directory, or else in `home`. */
export async function newRelease(home: string, outputDirectory: string | undefined, commit: string): Promise<string> {
  const place = outputDirectory === undefined ? home : join(outputDirectory, 'deploy-site');
  await mkdir(place, { recursive: true });
  return mkdtemp(join(place, `${commit.slice(0, 12)}-`));
}

/** Fills the release. Throws `NOTHING_TO_DEPLOY`, `UNSAFE_PATH`, or `TOO_LARGE` above 5,000 files. */
export async function assembleSite(options: AssembleOptions): Promise<AssembledSite> {
  const { place } = options;
  const notes: string[] = [];
  if (place !== undefined) {
    const path = await inside(options.checkout, place);
    if (!(await isFile(join(path, 'index.html')))) throw nothingToDeploy(`There is no index.html in ${quoted(place)}.`);
    const { files, omitted } = await siteFiles(options.checkout, path, maxFiles);
    await copyFiles(path, files, options.release);
    const more = omitted.length > 10 ? `; and ${omitted.length - 10} more` : '';
    if (omitted.length > 0) notes.push(`Not served: ${omitted.slice(0, 10).join('; ')}${more}.`);
  }
  const docs = await addDocs(options, place !== undefined, notes);
  if (place === undefined && docs === null) throw nothingToDeploy(`The commit has no site. ${notes.join(' ')}`);
  return {
    served: place ?? 'generated documentation',
    files: await filesBelow(options.release, () => false, maxFiles * 2),
    docs,
    notes,
  };
}

/** Writes the pages of write-docs as HTML. Returns their directory, relative to the site. */
async function addDocs(options: AssembleOptions, haveSite: boolean, notes: string[]): Promise<string | null> {
  for (const [key, result] of Object.entries(options.results)) {
    const parsed = docsResult.safeParse(result);
    if (!parsed.success) continue;
    const { directory, files } = parsed.data;
    if (!(await exists(join(directory, 'README.md')))) {
      notes.push(`The documentation of ${key} is no longer in ${directory}; give it an outputDirectory.`);
      continue;
    }
    const taken = await exists(join(options.release, 'docs'));
    const folder = !haveSite ? '' : taken ? 'api-docs/' : 'docs/';
    const pages = files.map(({ name }) => name);
    for (const name of pages) {
      const page = docsHtml(name, await readFile(await inside(directory, name), 'utf8'), pages);
      const target = await inside(options.release, `${folder}${htmlName(name)}`);
      await mkdir(dirname(target), { recursive: true });
      await writeFile(target, page);
    }
    return folder === '' ? './' : folder;
  }
  return null;
}

async function isFile(path: string): Promise<boolean> {
  return lstat(path).then(
    (found) => found.isFile(),
    () => false,
  );
}
