// `muster breaker` against real servers: which breakers are open and why, and operator overrides.
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';
import { type Environment, environmentOf, json, muster } from './terminal.js';

jest.setTimeout(90_000);

let w: World;
let env: Environment;
beforeAll(async () => {
  w = await world();
  env = { ...environmentOf(w), MUSTER_ACTOR: 'ann' };
});
afterAll(() => w.close());

it('opens, lists, shows and closes a breaker, and gives rejected callers the reason', async () => {
  expect(await muster(['breaker', 'list'], env)).toMatchObject({ code: 0, out: 'All breakers are closed.\n' });
  const opened = await json(['breaker', 'open', 'bank', '--reason', 'they migrate', '--for', '10m'], env);
  expect(opened).toMatchObject({
    code: 0,
    document: { breaker: 'bank', of: 'outside', state: 'open', reason: 'they migrate', trips: 1, by: 'ann' },
  });
  expect(opened.document.tried_in_ms).toBeGreaterThan(590_000);

  const call = () => w.client.breaker('bank', () => 'called');
  const refusal = await eventually(
    () => call().catch((error: Error) => error),
    (answer) => answer !== 'called',
  );
  expect(refusal).toMatchObject({
    code: 'CIRCUIT_OPEN',
    message: expect.stringMatching(/opened it \(they migrate\).*next probe is allowed in \d{5,} ms/),
  });
  const list = await json(['breaker', 'list'], env);
  expect(list.document).toMatchObject([{ breaker: 'bank', state: 'open' }]);
  const shown = await muster(['breaker', 'show', 'bank'], env);
  expect(shown.out).toMatch(/reason +they migrate/);
  expect(shown.out).toMatch(/next probe +in (10 min|9 min)/);
  const doctor = await json(['doctor'], env);
  expect(doctor.document.findings).toContainEqual(
    expect.objectContaining({ check: 'breaker', level: 'warning', next: 'muster breaker show bank' }),
  );

  const closed = await json(['breaker', 'close', 'bank', '--reason', 'they are back'], env);
  expect(closed).toMatchObject({ code: 0, document: { state: 'closed', reason: 'they are back', by: 'ann' } });
  expect(
    await eventually(
      () => call().catch(() => ''),
      (answer) => answer === 'called',
    ),
  ).toBe('called');
  expect((await json(['breaker', 'list'], env)).document).toEqual([]);
  expect((await json(['breaker', 'list', '--all'], env)).document).toMatchObject([
    { breaker: 'bank', state: 'closed' },
  ]);
  const again = await muster(['breaker', 'close', 'bank', '--reason', 'to be sure'], env);
  expect(again).toMatchObject({ code: 0, err: "'bank' was already closed.\n" });
});

it.each([
  [2, ['breaker', 'open', 'bank']],
  [2, ['breaker', 'open', 'bank', '--reason', '  ']],
  [2, ['breaker', 'open', 'bank', '--reason', 'x', '--for', '10']],
  [2, ['breaker', 'open', '#', '--reason', 'x']],
  [2, ['breaker', 'close', 'a@b@c', '--reason', 'x']],
  [2, ['breaker', 'show', '__proto__']],
  [3, ['breaker', 'show', 'nobody']],
])('exits %d for %j', async (code, words) => {
  expect((await json([...words], env)).code).toBe(code);
});
