// `muster lock`: holders, waiters and forced release.
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';
import { environmentOf, json, muster } from './terminal.js';

jest.setTimeout(90_000);

let w: World;
beforeAll(async () => {
  w = await world();
});
afterAll(() => w.close());

it('lists, shows and frees locks', async () => {
  const env = environmentOf(w);
  expect((await muster(['lock', 'list'], env)).out).toBe('No locks are held.\n');
  const held = await w.client.locks.acquire("file:it's a 'test'.md");
  const other = await w.connect('other');
  const next = other.locks.acquire("file:it's a 'test'.md", { mode: 'shared' });
  await other.locks.acquire('env:production');
  const list = await muster(['lock', 'list', '--type', 'file'], env);
  expect(list.out).toMatch(
    /^lock +mode +held by +since +waiting\nfile:it's a 'test'\.md +exclusive +client +\S+ +1\n$/,
  );
  const { document } = await json(['lock', 'show', "file:it's a 'test'.md"], env);
  expect(document).toMatchObject({ holders: [{ token: held.token }], line: [{ agent: 'other', lock_mode: 'shared' }] });
  expect((await muster(['lock', 'show', "file:it's a 'test'.md"], env)).out).toMatch(/holder[\s\S]*waiter/);
  const freed = await muster(['lock', 'free', "file:it's a 'test'.md", '--reason', 'it hangs'], env);
  expect(freed).toMatchObject({ code: 0, out: "freed file:it's a 'test'.md\n" });
  await eventually(
    () => held.signal.aborted,
    (isAborted) => isAborted,
  );
  expect(held.signal.reason.message).toContain('it hangs');
  await next;
  const all = await json(['lock', 'free', '--agent', 'other', '--reason', 'it hangs too'], env);
  expect(all.document).toEqual({ locks: ['env:production', "file:it's a 'test'.md"] });
});

it.each([
  [['lock', 'free', 'env:production', '--agent', 'ann', '--reason', 'x'], 2, 'name a lock, or give --agent or --task'],
  [['lock', 'free', '--reason', 'x'], 2, 'name a lock, or give --agent or --task'],
  [['lock', 'free', 'env:production'], 2, '--reason'],
  [['lock', 'show', 'production'], 2, "use '<type>:<id>'"],
  [['lock', 'show', 'env:never'], 3, "Lock 'env:never' is not held"],
])('rejects %j', async (words, code, says) => {
  expect(await muster(words, environmentOf(w))).toMatchObject({ code, err: expect.stringContaining(says) });
});
