// Files that steps have saved: those of a workflow, and the checkout of a coding agent.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Offer } from 'muster';
import { codingAgent } from 'muster/coding';
import type { Scenario } from './scenario.js';

/** It does not compress, so it is saved in the blob store. */
const LARGE = createHash('shake256', { outputLength: 12_000 }).digest();

const ACTIONS = [
  { append: ['notes.txt', 'first\n'] },
  { cost: 1 },
  { end: 'max_turn_requests' },
  { call: { command: 'make' } },
  { append: ['notes.txt', 'second\n'] },
  { cost: 2 },
];

export const codingOffer = (directory: string): Offer =>
  codingAgent('coder', {
    command: [process.execPath, join(__dirname, '../../integrations/coding/scripted-agent.cjs'), directory],
    holdMs: 0,
  });

export function git(repo: string, ...args: string[]): string {
  const date = '2001-02-03T04:05:06Z';
  const env = { PATH: process.env.PATH, GIT_CONFIG_NOSYSTEM: '1', GIT_AUTHOR_DATE: date, GIT_COMMITTER_DATE: date };
  const author = ['-c', 'user.name=Ann', '-c', 'user.email=ann@example.com'];
  return execFileSync('git', [...author, ...args], { cwd: repo, env, encoding: 'utf8' });
}

/** The script and the repository are not Muster's data, so each version creates them, with the same commit id. */
function createProject(directory: string): string {
  writeFileSync(join(directory, 'script.json'), JSON.stringify({ actions: ACTIONS }));
  const repo = join(directory, 'project');
  mkdirSync(repo);
  git(repo, 'init', '--quiet', '--initial-branch=main', '--object-format=sha1');
  git(repo, 'commit', '--quiet', '--allow-empty', '--message=Begin');
  return repo;
}

export const workspaces: Scenario[] = [
  {
    name: 'a workflow with a small and a large file in its workspace',
    async workflow(flow, { effect }) {
      const path = (name: string) => join(flow.context.workspace, name);
      await flow.step('small', () => writeFileSync(path('small'), effect('small')));
      await flow.step('large', () => writeFileSync(path('large'), LARGE));
      await flow.approval('continue');
      return flow.step('read', () => [readFileSync(path('small'), 'utf8'), readFileSync(path('large')).equals(LARGE)]);
    },
    arrange: (s) => s.startUntilSuspended('flow'),
    async check(s) {
      await s.client.approve(s.id);
      await s.completes(['small done', true], []);
    },
  },
  {
    name: 'a coding agent whose second turn waits for approval',
    async arrange(s) {
      s.notes.id = (await s.client.submit('coder', { repo: createProject(s.directory), request: 'Take notes' })).id;
      await s.untilStatus('suspended');
    },
    async check(s) {
      createProject(s.directory);
      await s.isAsking('make');
      await s.client.approve(s.id);
      const { repo, commit } = (await s.result()) as { repo: string; commit: string };
      expect(git(repo, 'show', `${commit}:notes.txt`)).toBe('first\nsecond\n');
      const events = readFileSync(join(s.directory, 'events.jsonl'), 'utf8');
      expect(events.match(/^\{"(prompt|ran)"/gm)).toEqual(['{"prompt"', '{"ran"']);
      expect(await s.client.task(s.id)).toMatchObject({ cost: { usd: 3 } });
    },
  },
];
