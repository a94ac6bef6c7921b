// Merges the API reference and the guides into one directory, with a table of contents.
import { copyFile, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { WriteDocsOutput } from './documentation.js';
import type { WriteGuideOutput } from './guides.js';
import { encodedPath, headingsOf } from './markdown-links.js';
import { copyFiles } from './paths.js';
import { cell, code } from './review-report.js';

/** Replaces the contents of `directory`. */
export async function mergeDocs(
  title: string,
  api: WriteDocsOutput,
  guides: readonly WriteGuideOutput[],
  directory: string,
): Promise<{ readonly index: string; readonly pages: number; readonly sections: string[] }> {
  await rm(directory, { recursive: true, force: true });
  await mkdir(directory, { recursive: true });
  const reference = join(directory, 'reference');
  await copyFiles(
    api.directory,
    api.files.map(({ name }) => name),
    reference,
  );
  const lines = [`# ${code(title)}`, '', `Documentation of commit ${code(api.commit)}.`];
  for (const guide of guides) {
    const name = basename(guide.path);
    await copyFile(guide.path, join(directory, name));
    const sections = headingsOf(await readFile(guide.path, 'utf8')).filter(({ level }) => level === 2);
    lines.push('', `## [${guide.title}](${name})`, '');
    lines.push(
      ...sections.flatMap(({ text, anchor }) => (anchor ? `- [${cell(text.trim())}](${name}#${anchor})` : [])),
    );
  }
  const modules = api.files.filter(({ exported }) => exported > 0);
  lines.push('', '## [API reference](reference/README.md)', '');
  lines.push(
    ...modules.map(({ name }) => `- [${code(name.replace(/^api\/|\.md$/g, ''))}](reference/${encodedPath(name)})`),
  );
  const index = join(directory, 'README.md');
  await writeFile(index, `${lines.join('\n')}\n`);
  return { index, pages: 1 + guides.length + api.files.length, sections: guides.flatMap(({ sections }) => sections) };
}
