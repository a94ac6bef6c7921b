// Wherever its turns end, a coding agent's commit is the one that git makes after the same commands in one checkout.
import { execSync } from 'node:child_process';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { codingAgent } from 'muster/coding';
import { agent, connect } from '../../../src/index.js';
import { git } from '../../../src/integrations/repositories/repository.js';
import { aCommit, aDirectory, aRepository, never } from '../../samples/reference/support.js';
import { caseCount } from '../../support/seeds.js';
import { type Action, aScript, filesOf } from './support.js';

jest.setTimeout(300_000);

/** The script keeps its position outside the checkout, where no command affects it. */
async function implement(repo: string, actions: Action[]) {
  const progress = join(await aDirectory(), 'progress');
  const settings = { MUSTER_ISOLATION: 'none', WORKSPACE_DIR: await aDirectory(), MUSTER_LOG_LEVEL: 'silent' };
  const client = await connect({ memory: true, settings });
  const offer = codingAgent('implement', {
    command: (await aScript([...actions, { write: ['done', ''] }], { progress })).command,
  });
  const coder = await agent('coder', offer).start(client);
  try {
    return await client.result(await client.submit(offer, { repo, request: 'Edit' }));
  } finally {
    await coder.stop();
    await client.close();
  }
}

const COMMANDS = [
  'echo x >> a.txt',
  'echo x >> tracked.log',
  'echo x > new.log',
  'echo x > .env',
  'echo .env >> .gitignore',
  'mkdir -p dist && echo x > dist/o.js',
  'echo dist/ >> .gitignore',
  'git mv tracked.log moved.log',
  'git rm -q --cached a.txt && echo a.txt >> .gitignore',
  'git add -f new.log',
  'git add -A',
  'rm a.txt',
  'git -c user.name=T -c user.email=t@x stash -q',
  'git stash pop -q',
  'mkdir -p .git/info && echo .env >> .git/info/exclude',
  'git update-index --split-index',
];
const END = { end: 'max_turn_requests' };

it('equals that of git, with ignored, staged and untracked files', async () => {
  const steps = fc.array(fc.oneof({ weight: 4, arbitrary: fc.constantFrom(...COMMANDS) }, fc.constant(END)), {
    minLength: 6,
    maxLength: 10,
  });
  const property = fc.property(steps, async (some) => {
    const repo = await aRepository({ 'a.txt': 'a\n', 'tracked.log': 'log\n' }, { '.gitignore': '*.log\n' });
    const change = await implement(
      repo,
      some.map((step) => (typeof step === 'string' ? { shell: `(${step}) 2>/dev/null || true` } : step)),
    );
    for (const step of some) if (typeof step === 'string') execSync(`(${step}) 2>/dev/null || true`, { cwd: repo });
    expect(await filesOf(change)).toEqual(await filesOf({ repo, commit: await aCommit(repo, { done: '' }) }));
    expect(await git(change.repo, ['rev-parse', `${change.commit}^`], never)).toBe(`${change.base}\n`);
  });
  const examples: [(string | typeof END)[]][] = [
    [[COMMANDS[3]!, COMMANDS[5]!, END, COMMANDS[4]!, COMMANDS[6]!]],
    [[COMMANDS[7]!, COMMANDS[8]!, END]],
    [[COMMANDS[0]!, COMMANDS[12]!, COMMANDS[14]!, COMMANDS[15]!, END, COMMANDS[13]!, COMMANDS[3]!]],
  ];
  await fc.assert(property, { numRuns: examples.length + caseCount(6), examples, endOnFailure: true });
});

it.each([
  ['without a commit', ''],
  ['with a commit', '&& git add . && git commit -qm x'],
  ['that the program has staged', '&& git add . && git commit -qm x && cd .. && git add app 2>/dev/null'],
])('has the files of a nested repository %s', async (_, more) => {
  const shell = `git init -q app && cd app && echo x > x.txt ${more}`;
  const change = await implement(await aRepository({ a: '' }), [{ shell }, END, { copy: ['app/x.txt', 'y.txt'] }]);
  expect(await filesOf(change)).toEqual({ a: '', done: '', 'app/x.txt': 'x\n', 'y.txt': 'x\n' });
});

it('leaves the line endings of other files alone, and says what a submodule has lost', async () => {
  const repo = await aRepository(
    { 'old.js': 'a\r\n' },
    { '.gitmodules': '[submodule "lib"]\npath = lib\nurl = ./x\n' },
  );
  const stage = `echo '*.js text' > .gitattributes && git add .gitattributes && git update-index --add --cacheinfo 160000,${'1'.repeat(40)},lib`;
  execSync(`${stage} && git -c user.name=T -c user.email=t@x commit -qm x`, { cwd: repo });
  const { diffstat, summary } = await implement(repo, [{ write: ['lib/x', ''] }]);
  expect(diffstat.files.map(({ file }) => file)).toEqual(['done']);
  expect(summary).toContain('nothing inside the submodule "lib"');
});
