// The parallel-documentation workflow: writes three parts of the documentation in parallel, then merges them.
import { createHash } from 'node:crypto';
import { basename, dirname, join } from 'node:path';
import { capability, workflow } from 'muster';
import { z } from 'zod';
import { writeDeploymentGuideContract, writeDocsContract, writeUserGuideContract } from '../capabilities.js';
import { outputDirectoryField, refField, repoField } from '../context.js';
import { mergeDocs } from '../merge-docs.js';
import { changeOf, remoteFields } from './change.js';

export const parallelDocumentationInput = z.strictObject({
  repo: repoField.optional().describe('Absolute path of a local git repository; default: the demo repository'),
  ...remoteFields,
  head: refField.optional().describe('The commit to document; default: HEAD'),
  outputDirectory: outputDirectoryField.describe(
    'Absolute path; the documentation is written to a subdirectory. Default: a directory per repository, next to the agent workspaces',
  ),
  inSequence: z.boolean().default(false).describe('Whether to write the parts sequentially, to compare durations'),
});

export const parallelDocumentationOutput = z.object({
  repo: z.string(),
  commit: z.string(),
  index: z.string().describe('Absolute path of the table of contents'),
  pages: z.int(),
  sections: z.array(z.string()).describe('The headings of the guides'),
});

export const parallelDocumentationContract = capability('parallel-documentation', {
  input: parallelDocumentationInput,
  output: parallelDocumentationOutput,
  description: 'Writes API documentation, a user guide and a deployment guide in parallel, and merges them',
  costEstimate: '~10s compute',
  tags: ['git', 'read'],
  untrusted: 'allow',
});

export const parallelDocumentation = workflow(parallelDocumentationContract, async (input, flow) => {
  const { repo, head } = await changeOf({ ...input, base: null }, 'main', flow);
  const own = createHash('sha256').update(repo).digest('hex').slice(0, 12);
  const outputDirectory =
    input.outputDirectory ?? join(dirname(flow.context.workspace), 'muster-documentation', `${basename(repo)}-${own}`);
  const about = { repo, head, outputDirectory };
  const parts = input.inSequence
    ? {
        api: await flow.task('api', writeDocsContract, about),
        user: await flow.task('user', writeUserGuideContract, about),
        deployment: await flow.task('deployment', writeDeploymentGuideContract, about),
      }
    : await flow.all({
        api: [writeDocsContract, about],
        user: [writeUserGuideContract, about],
        deployment: [writeDeploymentGuideContract, about],
      });
  const merged = await flow.step('merge', () =>
    mergeDocs(
      basename(repo),
      parts.api,
      [parts.user, parts.deployment],
      join(outputDirectory, 'parallel-documentation'),
    ),
  );
  return { repo, commit: head, ...merged };
});
