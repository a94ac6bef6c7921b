// A coding agent (docs/guides/coding-agents.md). Its turns are its steps, so each round of the loop is one turn.
import { execFileSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { type CodingResult, codingAgent } from 'muster/coding';
import { MAX_TOKENS, RETRY } from './desk.js';
import { offering, type Way } from './way.js';

const PROGRAM = [
  process.execPath,
  '-r',
  join(__dirname, '../../support/register.cjs'),
  join(__dirname, 'coding-program.ts'),
];

export const coder: Way = {
  agent: offering((setup) => [
    codingAgent('desk', {
      command: [...PROGRAM, JSON.stringify(setup)],
      approve: ['execute'],
      holdMs: 100,
      reserve: { tokens: MAX_TOKENS },
      next: ({ summary }) => (summary.startsWith('Dear') ? undefined : 'Continue.'),
      maxTurns: 30,
      retry: RETRY,
    }),
  ]),
  input({ text }, folder) {
    const repo = mkdtempSync(join(folder, 'repo-'));
    const identity = ['-c', 'user.name=Desk', '-c', 'user.email=desk@example.com', '-c', 'commit.gpgsign=false'];
    execFileSync('git', ['init', '--quiet', '--initial-branch=main', repo]);
    execFileSync('git', ['-C', repo, ...identity, 'commit', '--quiet', '--allow-empty', '--message=Begin']);
    return { repo, request: text };
  },
  answer: ({ summary }: CodingResult) => summary,
};
