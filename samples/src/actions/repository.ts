// The actions that read a repository by its URL: review_pr, run_tests and the three that generate documentation.

import { readFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { type Context, capability, type Offer } from 'muster';
import { defaultBase, keptDirectory, settingsOf } from 'muster/repositories';
import { z } from 'zod';
import { isUntested, runTests, runTestsInput, runTestsOutput } from '../cicd.js';
import { codeReview, codeReviewInput } from '../code-review.js';
import { commitFields, refField } from '../context.js';
import { writeDocs, writeDocsInput } from '../documentation.js';
import { type WriteGuideInput, writeDeploymentGuide, writeUserGuide } from '../guides.js';
import { languageModel } from '../language-model.js';
import { fetchWanted, prNumberField, repoUrlField } from '../remote-commit.js';
import { codeReviewOutput } from '../review-output.js';

/** Paths on the agent's machine, which a remote caller cannot read. */
const paths = { repo: true, files: true } as const;

export const reviewPr = capability('review_pr', {
  input: z.object({ repo_url: repoUrlField, pr_number: prNumberField }),
  output: codeReviewOutput.omit(paths).extend({
    repo_url: z.string(),
    pr_number: z.int(),
    approved: z.boolean().describe('Whether the verdict is approve'),
    comments: z.array(z.string()).describe('One for each finding, and for each check that was skipped'),
  }),
  description: 'Reviews a pull request of a remote repository against the default branch',
  costEstimate: '~10s compute',
  tags: ['git', 'read'],
  untrusted: 'allow',
}).handle(async (input, context) => {
  const { source, commit } = await fetchWanted(input, context);
  const base = await defaultBase(source, commit, context.signal);
  const wanted = codeReviewInput.parse({ repo: source.path, base, head: commit });
  const review = await codeReview(wanted, context, languageModel(context));
  const comments = [
    ...review.findings.map(({ file, line, message }) => `${file}:${line}: ${message}`),
    ...review.unchecked,
  ];
  return { ...input, ...review, approved: review.verdict === 'approve', comments };
});

export const runRemoteTests = capability('run_tests', {
  input: z.object({
    repo_url: repoUrlField,
    pr_number: prNumberField.nullish(),
    commit_sha: refField.nullish().describe('Takes precedence over `pr_number`; default: the default branch'),
  }),
  output: runTestsOutput
    .omit(paths)
    .extend({ repo_url: z.string(), all_passed: z.boolean().describe('False also if no test ran') }),
  description: 'Installs the packages of a pull request or commit of a remote repository, and runs its tests',
  costEstimate: '~60s compute',
  tags: ['git', 'execute'],
  untrusted: 'allow',
}).handle(async (input, context) => {
  const { source, commit } = await fetchWanted({ ...input, ref: input.commit_sha }, context);
  const base = await defaultBase(source, commit, context.signal);
  const wanted = runTestsInput.parse({ repo: source.path, base, head: commit, install: true });
  const tests = await runTests(wanted, context);
  return { repo_url: input.repo_url, ...tests, all_passed: tests.status === 'passed' && !isUntested(tests) };
});

export const versionField = refField.describe('`pr-123` for a pull request, or a tag, branch or commit');

/** The fields of fetchWanted() for a `version`. */
export function versionOf(version: string | null | undefined) {
  const number = /^pr-([1-9]\d{0,14})$/.exec(version ?? '')?.[1];
  return number === undefined ? { ref: version } : { pr_number: Number(number) };
}

const documentation = z.object({
  repo_url: z.string(),
  commit: commitFields.commit,
  pages: z.array(z.object({ name: z.string(), markdown: z.string() })).describe('The first is the main page'),
  omitted: z.int().describe('Number of pages that do not fit into a message, and are only in `directory`'),
  directory: z.string().describe("Absolute path of all pages on the agent's machine, kept for a week"),
  unread: z.array(z.string()).describe('Which source files were not read, and why'),
});

interface Written {
  readonly directory: string;
  /** Relative to `directory`. */
  readonly names: readonly string[];
  readonly unread: string[];
}

function generator(
  name: string,
  what: string,
  access: 'read' | 'execute',
  write: (input: WriteGuideInput, context: Context) => Promise<Written>,
): Offer {
  return capability(name, {
    input: z.object({ repo_url: repoUrlField, version: versionField.nullish() }),
    output: documentation,
    description: `Returns ${what} of a remote repository as Markdown`,
    costEstimate: '~5s compute',
    tags: ['git', access],
    untrusted: 'allow',
  }).handle(async ({ repo_url, version }, context) => {
    const { source, commit } = await fetchWanted({ repo_url, ...versionOf(version) }, context);
    const wanted = { repo: source.path, head: commit, outputDirectory: await keptDirectory(context) };
    const { directory, names, unread } = await write(wanted, context);
    const pages: z.infer<typeof documentation>['pages'] = [];
    // The other half is left for the remaining fields and the envelope.
    let room = settingsOf(context.client).MUSTER_MAX_PAYLOAD / 2;
    for (const name of names) {
      const page = { name, markdown: await readFile(join(directory, name), 'utf8') };
      room -= Buffer.byteLength(JSON.stringify(page));
      if (room < 0) break;
      pages.push(page);
    }
    return { repo_url, commit, pages, omitted: names.length - pages.length, directory, unread };
  });
}

const guide = ({ path }: { readonly path: string }): Written => ({
  directory: dirname(path),
  names: [basename(path)],
  unread: [],
});

export const documentationActions: readonly Offer[] = [
  generator('generate_api_docs', 'the API documentation', 'read', async (input, context) => {
    const { directory, files, unread } = await writeDocs(writeDocsInput.parse(input), context);
    return { directory, names: files.map(({ name }) => name), unread };
  }),
  generator('generate_user_guide', 'the user guide', 'execute', (input, context) =>
    writeUserGuide(input, context).then(guide),
  ),
  generator('generate_deployment_guide', 'the deployment guide', 'read', (input, context) =>
    writeDeploymentGuide(input, context).then(guide),
  ),
];
