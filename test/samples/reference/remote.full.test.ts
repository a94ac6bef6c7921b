/** Mirrors of remote repositories, against git servers on loopback. */
import { mkdir, readdir, utimes, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { loadConfig } from '../../../src/base/process/config.js';
import { allowedUrl } from '../../../src/integrations/repositories/git-url.js';
import { pruneBeside } from '../../../src/integrations/repositories/prune.js';
import {
  type MirrorContext,
  mirrorOf,
  pullRequestCommit,
  remoteCommit,
} from '../../../src/integrations/repositories/remote.js';
import {
  checkout,
  defaultBase,
  git,
  listFiles,
  resolveCommit,
} from '../../../src/integrations/repositories/repository.js';
import { Chance } from '../../../src/interfaces/testing/simulation/seeded-random.js';
import { aGitServer, type GitServer } from './git-server.js';
import { aCommit, aDirectory, aRepository, failure, never, withEnvironment } from './support.js';

const rules = (MUSTER_GIT_HOSTS: string) => loadConfig({ MUSTER_GIT_HOSTS }, '/');
const contextFor = async (hosts: string): Promise<MirrorContext> => ({
  workspace: join(await aDirectory(), 'task'),
  signal: never,
  rules: rules(hosts),
});
const run = async (repo: string, ...args: string[]) => (await git(repo, args, never)).trim();

let server: GitServer;
beforeAll(async () => {
  server = await aGitServer();
});

async function served() {
  const repo = await aRepository({ 'a.txt': 'a' });
  return { repo, url: server.serve(repo), context: await contextFor(server.host) };
}

it('prunes unused mirrors and abandoned checkouts, and nothing else', async () => {
  const { repo, context } = await served();
  const root = dirname(context.workspace);
  const age = async (days: number, ...paths: string[]) => {
    const time = new Date(Date.now() - days * 86_400_000);
    for (const path of paths) await utimes(path, time, time);
  };
  const mirrors: string[] = [];
  for (const days of [40, 40, 20]) {
    const { path } = await mirrorOf(server.serve(repo), context);
    mirrors.push(path);
    await age(days, dirname(path), join(path, 'packed-refs'));
  }
  const source = await mirrorOf(server.serve(repo), context);
  const commits = [await run(repo, 'rev-parse', 'main')] as const;
  await aCommit(repo, { unpushed: '' });
  await run(repo, 'push', mirrors[1]!, 'main:refs/heads/muster/work');
  for (const name of ['killed-1/checkout', 'checkout-abc', 'running-1/checkout'])
    await checkout({ source, commits, directory: join(root, name), signal: never });
  await mkdir(join(root, 'killed-1@turn'));
  await run(root, 'clone', repo, 'mine/checkout');
  await age(8, ...['killed-1', 'checkout-abc', 'killed-1@turn', 'mine'].map((name) => join(root, name)));
  await pruneBeside({ ...context, log: console });
  expect((await readdir(root)).sort()).toEqual(['mine', 'muster-mirrors', 'running-1']);
  const kept = [...mirrors.slice(1), source.path].map((path) => basename(dirname(path)));
  expect((await readdir(join(root, 'muster-mirrors'))).sort()).toEqual(kept.sort());
});

it('shrinks a mirror in use, and keeps what a branch, a release or a recent task needs', async () => {
  const { repo, url, context } = await served();
  const { path } = await mirrorOf(url, context);
  const commits: Record<string, string> = {};
  for (const [at, name] of ['old', 'recent', 'live', 'agent'].entries()) {
    await run(repo, 'checkout', '--detach', 'main');
    await run(repo, 'update-ref', `refs/pull/${at + 1}/head`, await aCommit(repo, { [name]: name }));
    commits[name] = await pullRequestCommit(await mirrorOf(url, context), at + 1, never);
  }
  await run(path, 'branch', 'muster/work', commits.agent!);
  const sites = join(dirname(context.workspace), 'muster-sites/muster');
  await mkdir(sites, { recursive: true });
  await writeFile(join(sites, 'a.json'), JSON.stringify({ releases: [{ repo: path, commit: commits.live }] }));
  const then = new Date(Date.now() - 40 * 86_400_000);
  for (const file of await readdir(path, { recursive: true })) await utimes(join(path, file), then, then);
  await remoteCommit(await mirrorOf(url, context), commits.recent!, never);

  await pruneBeside({ ...context, log: console });
  const left = await run(path, 'rev-list', '--no-walk', '--ignore-missing', ...Object.values(commits));
  expect(Object.keys(commits).filter((name) => left.includes(commits[name]!))).toEqual(['recent', 'live', 'agent']);
  await run(path, 'fsck');
  expect(await pullRequestCommit(await mirrorOf(url, context), 1, never)).toBe(commits.old);
});

describe('a mirror', () => {
  it('follows the branches, tags and default branch of the remote', async () => {
    const { repo, url, context } = await served();
    await run(repo, 'branch', 'topic');
    await mirrorOf(url, context);
    await run(repo, 'branch', '-D', 'topic');
    await run(repo, 'checkout', '-b', 'topic/two');
    const second = await aCommit(repo, { 'b.txt': 'b' });
    await run(repo, '-c', 'user.name=T', '-c', 'user.email=t@x', 'tag', '-am', 'one', 'v1', 'main');

    const mirror = await mirrorOf(url, context);
    expect(await run(mirror.path, 'for-each-ref')).toBe(await run(repo, 'for-each-ref'));
    expect(await run(mirror.path, 'symbolic-ref', 'HEAD')).toBe('refs/heads/topic/two');
    expect(await run(mirror.path, 'remote', 'get-url', 'origin')).toBe(url);
    expect(await resolveCommit(mirror, 'HEAD', never)).toBe(second);
    expect(await remoteCommit(mirror, 'v1', never)).toBe(await run(repo, 'rev-parse', 'main'));
    await expect(remoteCommit(mirror, 'topic', never)).rejects.toEqual(failure('UNKNOWN_COMMIT'));
    await run(mirror.path, 'fsck');
  });

  it.each([false, true])('never moves or deletes a local muster/ branch (packed: %s)', async (packed) => {
    const { repo, url, context } = await served();
    const first = await run(repo, 'rev-parse', 'HEAD');
    const { path } = await mirrorOf(url, context);
    for (const name of ['muster/mine', 'muster/both']) await run(path, 'branch', name);
    if (packed) await run(path, 'pack-refs', '--all');
    const second = await aCommit(repo, { 'b.txt': 'b' });
    for (const name of ['muster/theirs', 'muster/both']) await run(repo, 'branch', name);

    const mirror = await mirrorOf(url, context);
    const names = ['muster/mine', 'muster/both', 'muster/theirs', 'main'];
    expect(await Promise.all(names.map((name) => remoteCommit(mirror, name, never)))).toEqual([
      first,
      first,
      second,
      second,
    ]);
  });

  it("has room for local muster/ branches beside a remote's branch named muster", async () => {
    const { repo, url, context } = await served();
    await run(repo, 'branch', 'muster');
    const { path } = await mirrorOf(url, context);
    await run(path, 'branch', 'muster/mine');
    expect(await run(path, 'rev-parse', 'muster')).toBe(await run(repo, 'rev-parse', 'muster'));
  });

  it.each(['refs/pull/7/head', 'refs/merge-requests/7/head'])('fetches %s, which is on no branch', async (ref) => {
    const { repo, url, context } = await served();
    await run(repo, 'branch', '-m', 'trunk');
    await run(repo, 'checkout', '--detach');
    await aCommit(repo, { 'b.txt': 'b' });
    const head = await aCommit(repo, { 'c.txt': 'c' });
    await run(repo, 'update-ref', ref, head);
    await run(repo, 'checkout', 'trunk');

    const mirror = await mirrorOf(url, context);
    expect(await pullRequestCommit(mirror, 7, never)).toBe(head);
    expect(await defaultBase(mirror, head, never)).toBe(await run(repo, 'rev-parse', 'trunk'));
    const directory = await aDirectory();
    await checkout({ source: mirror, commits: [head], directory, signal: never });
    expect(await listFiles(directory, head, never)).toEqual(['a.txt', 'b.txt', 'c.txt']);
    await expect(pullRequestCommit(mirror, 8, never)).rejects.toEqual(failure('UNKNOWN_COMMIT'));
    await expect(remoteCommit(mirror, 'a'.repeat(40), never)).rejects.toEqual(failure('UNKNOWN_COMMIT'));
  });

  it('gives each of several concurrent callers a state that is no older than its call', async () => {
    const { repo, url, context } = await served();
    const calls: Promise<void>[] = [];
    const commits: string[] = [];
    for (let at = 0; at < 6; at++) {
      commits.push(await aCommit(repo, { 'a.txt': `${at}` }));
      const call = async () => {
        const head = await resolveCommit(await mirrorOf(url, context), 'main', never);
        expect(await run(repo, 'merge-base', head, commits[at]!)).toBe(commits[at]);
      };
      calls.push(call(), call());
    }
    await Promise.all(calls);
    await run((await mirrorOf(url, context)).path, 'fsck');
  });

  it('recovers from a fetch that was interrupted, and ignores the locks of a killed git', async () => {
    const { repo, url, context } = await served();
    const { path } = await mirrorOf(url, context);
    const head = await aCommit(repo, { 'b.txt': 'b' });
    // The commit without its files, as a killed fetch leaves it.
    const text = join(await aDirectory(), 'commit');
    await writeFile(text, await git(repo, ['cat-file', 'commit', head], never));
    expect(await run(path, 'hash-object', '-w', '-t', 'commit', text)).toBe(head);
    for (const name of ['packed-refs', 'HEAD', 'config', 'refs/heads/main'])
      await writeFile(join(path, `${name}.lock`), '');

    await mirrorOf(url, context);
    expect(await listFiles(path, 'main', never)).toEqual(['a.txt', 'b.txt']);
  });

  it("uses the operator's credential helper and SSH command", async () => {
    const [repo, home, guarded] = [await aRepository({ 'a.txt': 'a' }), await aDirectory(), await aGitServer()];
    guarded.intercept = ({ headers }, response) =>
      headers.authorization !== `Basic ${btoa('me:pw')}` &&
      !!response.writeHead(401, { 'www-authenticate': 'Basic realm="git"' }).end();
    const context = await contextFor(guarded.host);
    const config = join(home, 'config');
    await withEnvironment({ GIT_CONFIG_GLOBAL: config }, async () => {
      await expect(mirrorOf(guarded.serve(repo), context)).rejects.toThrow('credential helper');
      const set = (name: string, value: string) => run(home, 'config', '--file', config, name, value);
      await set('credential.helper', '!echo username=me; echo password=pw; true');
      // Stands in for ssh, and opens no connection.
      await set('core.sshCommand', `git upload-pack '${repo}'; true`);
      await set('ssh.variant', 'ssh');
      for (const url of [guarded.serve(repo), `ssh://git@${guarded.host}/acme/shop.git`])
        expect(await listFiles((await mirrorOf(url, context)).path, 'HEAD', never)).toEqual(['a.txt']);
    });
  });

  it('names the cause if the repository is missing or empty', async () => {
    const context = await contextFor(server.host);
    await expect(mirrorOf(`http://${server.host}/none.git`, context)).rejects.toThrow(
      /none\.git.*not found.*Check the URL/,
    );
    await expect(mirrorOf(server.serve(await aRepository()), context)).rejects.toThrow('has no default branch');
  });
});

describe('MUSTER_GIT_HOSTS', () => {
  const hosts = 'Git.example/acme, all.example, port.example:8443, one.example/acme/shop.git';

  it.each([
    ['HTTPS://GIT.example:443/acme/shop.git/', 'https://git.example/acme/shop.git'],
    ['git@git.example:acme/.github', 'git@git.example:acme/.github'],
    ['ssh://git@all.example:22/a/b/c', 'ssh://git@all.example/a/b/c'],
    ['https://port.example:8443/a', 'https://port.example:8443/a'],
    ['https://one.example/acme/shop', 'https://one.example/acme/shop'],
  ])('allows %s', (given, normalized) => {
    expect(allowedUrl(given, rules(hosts))).toBe(normalized);
    expect(() => allowedUrl(given, rules(''))).toThrow(/MUSTER_GIT_HOSTS does not allow.*add /);
  });

  it.each([
    ['https://git.example/acme-two/shop', 'HOST_NOT_ALLOWED'],
    ['https://git.example/acme.git/shop', 'HOST_NOT_ALLOWED'],
    ['https://all.example.org/a', 'HOST_NOT_ALLOWED'],
    ['https://all.example:8443/a', 'HOST_NOT_ALLOWED'],
    ['https://port.example/a', 'HOST_NOT_ALLOWED'],
    ['https://one.example/acme/shop2', 'HOST_NOT_ALLOWED'],
    ['https://git.example/acme/../other/shop', 'UNSAFE_URL'],
    ['https://git.example/acme/%2e%2e/other/shop', 'UNSAFE_URL'],
    ['https://me:secret@all.example/a', 'UNSAFE_URL'],
    ['https://secret@all.example/a', 'UNSAFE_URL'],
    ['https://all.example/a?token=secret', 'UNSAFE_URL'],
    ['https://all.example/a\n', 'UNSAFE_URL'],
    ['http://all.example/a', 'UNSAFE_URL'],
    ['ssh://root@all.example/a', 'UNSAFE_URL'],
    ['git://all.example/a', 'UNSAFE_URL'],
    ['file://all.example/a', 'UNSAFE_URL'],
    ['/srv/shop', 'UNSAFE_URL'],
  ] as const)('refuses %j', (given, code) => {
    expect(() => allowedUrl(given, rules(hosts))).toThrow(failure(code));
    expect(() => allowedUrl(given, rules(hosts))).not.toThrow('secret');
  });

  it('must not contain URLs', () => {
    expect(() => rules('https://git.example')).toThrow('without a scheme');
  });

  it('lets no generated URL reach an unlisted server, or an unlisted owner on a listed server', async () => {
    const [listed, other] = [await aGitServer(), await aGitServer()];
    const repo = await aRepository({ 'a.txt': 'a' });
    for (const each of [listed, other]) for (const owner of ['acme', 'other']) each.serve(repo, `${owner}/shop.git`);
    const context = await contextFor(`${listed.host}/acme`);
    const chance = new Chance(Number(process.env.MUSTER_TEST_SEED ?? 1));
    // Every host is followed by a delimiter, so that no URL names a port other than those of the two servers.
    const between = [
      '@',
      ':x@',
      '#@',
      '?@',
      '\\@',
      '/@',
      '%2f@',
      ' @',
      '\n@',
      '/acme/',
      '/acme/..//',
      '/acme@',
      '/acme#@',
    ];
    const paths = [
      'acme/shop.git',
      'acme/shop.git/',
      'other/shop.git',
      'acme/../other/shop.git',
      'acme/%2e%2e/other/shop.git',
      'acme/.%2e/other/shop.git',
      'acme/..\\other/shop.git',
      'acme/..;/other/shop.git',
      'acme-two/shop.git',
      'other/shop.git#/acme/',
      'other/shop.git?/acme/',
    ];
    const anyHost = () => chance.one([listed.host, listed.host, other.host]);
    let cloned = 0;
    for (let round = 0; round < 1000; round++) {
      const scheme = chance.one(['http://', 'http://', 'HTTP://', ' http://', 'http:/', 'http::http://', 'git://']);
      const before = chance.hit(0.6) ? `${anyHost()}${chance.one(between)}` : '';
      const url = `${scheme}${before}${anyHost()}/${chance.one(paths)}`;
      const outcome = await mirrorOf(url, context).then(
        () => cloned++,
        (error) => error.code,
      );
      if (typeof outcome !== 'number') expect(['UNSAFE_URL', 'HOST_NOT_ALLOWED', 'GIT_FAILED']).toContain(outcome);
      const outside = listed.requests.filter((path) => !/^\/acme\/(?!.*(\.\.|%))/.test(path));
      expect({ url, outside, connections: other.connections }).toEqual({ url, outside: [], connections: 0 });
    }
    expect(cloned).toBeGreaterThan(0);
  }, 60_000);

  it('also applies to redirects', async () => {
    const [listed, other] = [await aGitServer(), await aGitServer()];
    const url = listed.serve(await aRepository({ 'a.txt': 'a' }));
    listed.intercept = (request, response) =>
      !!response.writeHead(301, { location: `http://${other.host}${request.url}` }).end();
    await expect(mirrorOf(url, await contextFor(listed.host))).rejects.toThrow('Redirects are not followed');
    expect(other.connections).toBe(0);
  });
});
