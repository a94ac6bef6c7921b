// The write-user-guide and write-deployment-guide capabilities. Each generates a Markdown page from a commit's files.

import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { checkout, keptDirectory } from 'muster/repositories';
import { z } from 'zod';
import {
  checkExecution,
  commitFields,
  headField,
  outputDirectoryField,
  type ReferenceContext,
  repoField,
  targetOf,
} from './context.js';
import { readManifest } from './dependencies.js';
import { deploymentSections } from './deployment-guide.js';
import { commitLinks, withOwnAnchors } from './docs-links.js';
import type { GuideSource, Section } from './guide-source.js';
import { headingsOf, rewriteLinks } from './markdown-links.js';
import { code } from './review-report.js';
import { readCheckout } from './shared-checkout.js';
import { userSections } from './user-guide.js';

export const writeGuideInput = z.object({ repo: repoField, head: headField, outputDirectory: outputDirectoryField });

export const writeGuideOutput = z.object({
  ...commitFields,
  path: z.string().describe('Absolute path of the page'),
  title: z.string(),
  sections: z.array(z.string()).describe('Its headings, in order'),
  bytes: z.int(),
});

export type WriteGuideInput = z.infer<typeof writeGuideInput>;
export type WriteGuideOutput = z.infer<typeof writeGuideOutput>;

/** Writes a user guide from the README, the examples and the --help output of the package's programs, which it runs. */
export async function writeUserGuide(input: WriteGuideInput, context: ReferenceContext): Promise<WriteGuideOutput> {
  checkExecution(context);
  return writeGuide(input, context, 'User guide', userSections);
}

/** Writes a guide for operators: scripts, images, Compose, Kubernetes and environment variables. */
export const writeDeploymentGuide = (input: WriteGuideInput, context: ReferenceContext): Promise<WriteGuideOutput> =>
  writeGuide(input, context, 'Deployment guide', deploymentSections);

async function writeGuide(
  input: WriteGuideInput,
  context: ReferenceContext,
  title: string,
  sectionsOf: (source: GuideSource) => Promise<readonly Section[]>,
): Promise<WriteGuideOutput> {
  const { signal } = context;
  const { source, commit } = await targetOf(input, context);
  const { intro, sections } = await readCheckout(source, commit, context, async ({ directory, files }) => {
    await context.progress(0.3, 'checked out');
    const manifest = (await readManifest(directory)) ?? {};
    const copy = async (): Promise<string> => {
      const own = join(context.workspace, 'copy');
      await checkout({ source, commits: [commit], directory: own, signal });
      return own;
    };
    const linksOf = await commitLinks(source, commit, files, signal);
    return {
      intro:
        typeof manifest.description === 'string' ? [rewriteLinks(manifest.description, linksOf('package.json'))] : [],
      sections: await sectionsOf({ repo: input.repo, checkout: directory, copy, files, manifest, linksOf, signal }),
    };
  });
  const head = [`# ${title}`, ...intro].join('\n\n');
  const page = [
    head,
    ...(sections.length === 0 ? [`The commit ${code(commit)} has no content for this guide.`] : []),
    ...sections.map((section) => `## ${section.title}\n\n${section.body}`),
  ].join('\n\n');
  const first = headingsOf(head).length;
  const moved = sections.flatMap(({ anchors = [] }) => anchors).map((anchor, i) => [anchor, first + i] as const);
  const body = withOwnAnchors(page, new Map(moved));
  const slug = title.toLowerCase().replace(' ', '-');
  const home = join(input.outputDirectory ?? (await keptDirectory(context)), `write-${slug}`);
  await mkdir(home, { recursive: true });
  const path = join(home, `${slug}.md`);
  await writeFile(path, `${body}\n`);
  context.log.info('wrote a guide', { commit, title, sections: sections.length });
  await context.progress(1, `${sections.length} sections`);
  return {
    repo: source.path,
    commit,
    path,
    title,
    sections: sections.map((section) => section.title),
    bytes: Buffer.byteLength(body) + 1,
  };
}
