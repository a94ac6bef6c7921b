/** The small repository that demos work on. */
import { join } from 'node:path';
import { makeDemoRepository } from '../../../samples/src/demo-repository.js';
import { git } from '../../../src/integrations/repositories/repository.js';
import { aDirectory, failure, never, withEnvironment } from './support.js';

it("is reproducible, regardless of the user's git settings", async () => {
  const make = async () => makeDemoRepository(join(await aDirectory(), 'demo'));
  const first = await make();
  const none = { HOME: await aDirectory(), GIT_CONFIG_GLOBAL: '/dev/null', GIT_CONFIG_SYSTEM: '/dev/null' };
  await withEnvironment(none, async () => {
    expect((await make()).commits).toEqual(first.commits);
  });
  const strange = join(await aDirectory(), 'gitconfig');
  const settings = { gpgSign: 'commit', autocrlf: 'core', defaultBranch: 'init', useConfigOnly: 'user' };
  for (const [name, section] of Object.entries(settings)) {
    await git(first.repo, ['config', '--file', strange, `${section}.${name}`, 'true'], never);
  }
  await withEnvironment({ GIT_CONFIG_GLOBAL: strange }, async () => {
    expect((await make()).commits).toEqual(first.commits);
  });
  await expect(makeDemoRepository(first.repo)).rejects.toEqual(failure('DIRECTORY_NOT_EMPTY'));
});
