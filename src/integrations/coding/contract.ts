// The input and the result of a coding agent's capability.

import { z } from 'zod';
import { amounts } from '../../core/policies/budgets/contract.js';
import { branchField, diffstatSchema } from '../repositories/branches.js';
import { hasOneRepository, repositoryFields } from '../repositories/contract.js';

export const MAX_REQUEST = 100_000;

export const codingInput = z
  .strictObject({
    request: z.string().trim().min(1).max(MAX_REQUEST).describe('What to do. Its first line names the commit'),
    ...repositoryFields,
    head: z.string().min(1).max(255).optional().describe('The branch, tag or commit to build on; default: HEAD'),
    branch: branchField.describe('Name of the branch, under muster/. Default: derived from the request'),
    push: z.boolean().default(false).describe('Whether to push the branch to `repo` or `repo_url`'),
  })
  .refine(hasOneRepository, 'set either `repo` or `repo_url`');

export const codingResult = z.object({
  repo: z.string().describe('Absolute path of a repository that contains the commit'),
  commit: z.string().describe('Full commit id'),
  base: z.string().describe('Full id of the commit on which the agent built'),
  /** The branch that has the commit. */
  branch: z.string(),
  /** Whether the branch was pushed. */
  pushed: z.boolean(),
  /** The added and deleted lines, by file and in total. */
  diffstat: diffstatSchema,
  summary: z.string().describe("The agent's last message"),
  /** The number of turns that the agent took. */
  turns: z.int(),
  usage: amounts.describe('What its recorded turns were charged, by unit'),
});

/** The options of capability() that declare a coding agent's contract, for its callers. */
export const codingCapability = {
  input: codingInput,
  output: codingResult,
  description: 'Implements a request in a git repository with a coding agent, and returns a commit',
  costEstimate: 'minutes, and the tokens of a language model',
  tags: ['git', 'write', 'execute'],
};

export type CodingInput = z.input<typeof codingInput>;
export type CodingRequest = z.output<typeof codingInput>;
export type CodingResult = z.infer<typeof codingResult>;
