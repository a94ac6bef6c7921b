// The capability contracts of the reference agents, for callers. `agents.ts` assigns them to agents.

import { capability } from 'muster';
import { z } from 'zod';
import { runTestsInput, runTestsOutput } from './cicd.js';
import { codeReviewInput } from './code-review.js';
import { diagnoseInput, diagnoseOutput } from './diagnosis.js';
import { writeDocsInput, writeDocsOutput } from './documentation.js';
import { applyChangeInput, applyChangeOutput } from './feature-dev.js';
import { writeGuideInput, writeGuideOutput } from './guides.js';
import { deploySiteInput, deploySiteOutput } from './infrastructure.js';
import { codeReviewOutput } from './review-output.js';
import { breakDemoSiteInput, checkSiteInput, checkSiteOutput, repairSiteInput, repairSiteOutput } from './sites.js';

export const applyChangeContract = capability('apply-change', {
  input: applyChangeInput,
  output: applyChangeOutput,
  description: 'Makes a scripted change on a new branch of a local git repository',
  costEstimate: '~1s compute',
  tags: ['git', 'write'],
});
export const codeReviewContract = capability('code-review', {
  input: codeReviewInput,
  output: codeReviewOutput,
  description:
    'Reviews the changes between two commits: syntax, types, configured linters, whitespace and risky patterns',
  costEstimate: '~5s compute',
  tags: ['git', 'read'],
  untrusted: 'allow',
});
export const runTestsContract = capability('run-tests', {
  input: runTestsInput,
  output: runTestsOutput,
  description: 'Checks out one commit and runs its tests',
  costEstimate: '~60s compute',
  tags: ['git', 'execute'],
  untrusted: 'allow',
});
export const writeDocsContract = capability('write-docs', {
  input: writeDocsInput,
  output: writeDocsOutput,
  description: 'Writes API documentation from the source of one commit',
  costEstimate: '~2s compute',
  tags: ['git', 'read'],
  untrusted: 'allow',
});
export const deploySiteContract = capability('deploy-site', {
  input: deploySiteInput,
  output: deploySiteOutput,
  description: 'Builds the site of one commit, serves it on this machine and checks its health',
  costEstimate: '~5s compute',
  tags: ['git', 'execute', 'serve'],
  untrusted: 'ask',
});
export const checkSiteContract = capability('check-site', {
  input: checkSiteInput,
  output: checkSiteOutput,
  description: 'Requests the pages of a deployed site and reports any problems',
  costEstimate: '~1s compute',
  tags: ['read'],
  untrusted: 'allow',
});
export const repairSiteContract = capability('repair-site', {
  input: repairSiteInput,
  output: repairSiteOutput,
  description: 'Restarts a deployed site, restores its files, or rolls back to the previous release',
  costEstimate: '~1s compute',
  tags: ['serve'],
  untrusted: 'allow',
});
export const breakDemoSiteContract = capability('break-demo-site', {
  input: breakDemoSiteInput,
  output: z.string(),
  description: 'Breaks the demo site to demonstrate a repair',
  costEstimate: 'nothing',
  tags: ['demo'],
});
export const diagnoseHealthContract = capability('diagnose-health', {
  input: diagnoseInput,
  output: diagnoseOutput,
  description: 'Diagnoses a broken site from its HTTP responses',
  costEstimate: '~1s compute',
  tags: ['read'],
  untrusted: 'allow',
});
export const diagnoseLogContract = capability('diagnose-log', {
  input: diagnoseInput,
  output: diagnoseOutput,
  description: 'Diagnoses a broken site from its log',
  costEstimate: '~1s compute',
  tags: ['read'],
  untrusted: 'allow',
});
export const diagnoseChangesContract = capability('diagnose-changes', {
  input: diagnoseInput,
  output: diagnoseOutput,
  description: 'Diagnoses a broken site from its latest changes',
  costEstimate: '~1s compute',
  tags: ['read'],
  untrusted: 'allow',
});
export const writeUserGuideContract = capability('write-user-guide', {
  input: writeGuideInput,
  output: writeGuideOutput,
  description: 'Writes a user guide from the README, --help output and examples of one commit',
  costEstimate: '~2s compute',
  tags: ['git', 'execute'],
  untrusted: 'allow',
});
export const writeDeploymentGuideContract = capability('write-deployment-guide', {
  input: writeGuideInput,
  output: writeGuideOutput,
  description: 'Writes a deployment guide from the scripts, images, manifests and environment variables of one commit',
  costEstimate: '~2s compute',
  tags: ['git', 'read'],
  untrusted: 'allow',
});
