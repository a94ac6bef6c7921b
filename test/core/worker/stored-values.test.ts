// A value either arrives with all its data, or is refused with its path, wherever Muster stores it.
import { capability, workflow } from 'muster';
import { offer, outcome, start, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

class Secret {
  readonly #cents = 5;
  cents() {
    return this.#cents;
  }
}
class Answer {
  parts = ['a', 'b'];
  get text() {
    return this.parts.join('');
  }
}
class Rows {
  rows = [{ id: 1 }];
  parsers = { text: String };
  first() {
    return this.rows[0];
  }
}

const LOST_EVERYWHERE: [string, () => unknown][] = [
  ['a promise is', async () => 1],
  ['a function is', () => () => 1],
  ['a symbol has', () => Symbol('a')],
  ['an invalid Date', () => new Date(Number.NaN)],
  ['a Response is', () => new Response('text')],
  ['an instance of Secret is {}', () => new Secret()],
  ["an instance of Answer has no 'text'", () => new Answer()],
  ['an instance of RegExp', () => /a/],
  ['an instance of ArrayBuffer', () => new ArrayBuffer(4)],
];
const LOST_IN_JSON: [string, () => unknown][] = [
  ['a Map is', () => new Map([['a', 1]])],
  ['a Set is', () => new Set([1])],
  ['NaN is', () => Number.NaN],
  ['a BigInt has', () => 1n],
  ['an Error has', () => Object.assign(new Error('down'), { code: 'DOWN' })],
  ['a Float32Array is', () => new Float32Array(2)],
];
const refusal = (code: string, why: string) => ({ code, message: expect.stringContaining(`found.0: ${why}`) });

it.each([...LOST_EVERYWHERE, ...LOST_IN_JSON])('refuses an input, event or result: %s', async (why, make) => {
  const value = { found: [make()] };
  await expect(world.client.submit('other', value as never)).rejects.toMatchObject(refusal('INVALID_INPUT', why));
  await expect(world.client.publish('scan.done', value)).rejects.toMatchObject(refusal('INVALID_INPUT', why));
  await offer(
    capability('plain').handle(() => value),
    workflow('flow', () => value),
  );
  for (const name of ['plain', 'flow']) {
    const id = await start(name);
    expect(await outcome(id)).toMatchObject({ status: 'dead', error: refusal('RESULT_NOT_JSON', why) });
    expect(await world.client.task(id)).toMatchObject({ attempt: 1 });
  }
  await expect(world.until(world.client.request('any', 'plain', {}))).rejects.toThrow(`found.0: ${why}`);
});

it.each(LOST_EVERYWHERE)('refuses the value of a step or effect only when it is read: %s', async (why, make) => {
  const undo = jest.fn();
  const scan = () => ({ id: 7, found: [make()] });
  const read = (isRead: unknown) => (result: { id: number; found: unknown[] }) =>
    isRead === true ? String(result.found[0]) : result.id;
  await offer(
    capability('plain').handle((isRead, context) => context.once('scan', scan).then(read(isRead))),
    workflow('flow', (isRead, flow) => flow.step('scan', scan, { undo }).then(read(isRead))),
  );
  for (const name of ['plain', 'flow']) {
    expect(await outcome(await start(name, false))).toMatchObject({ status: 'completed', output: 7 });
    const failed = await outcome(await start(name, true));
    expect(failed).toMatchObject({ status: 'dead', error: refusal('RESULT_NOT_JSON', why) });
  }
  await world.advance(10_000);
  expect(undo).toHaveBeenCalledTimes(1);
});

it('keeps the ordinary conversions, and the fields of an instance', async () => {
  const value = { at: new Date(0), none: undefined, url: new URL('https://shop.example/'), query: new Rows() };
  await offer(
    capability('plain').handle(() => value),
    workflow('flow', (_, flow) => flow.step('load', () => value)),
  );
  const stored = {
    at: '1970-01-01T00:00:00.000Z',
    url: 'https://shop.example/',
    query: { rows: [{ id: 1 }], parsers: {} },
  };
  for (const name of ['plain', 'flow'])
    expect(await world.until(world.client.result(await start(name)))).toEqual(stored);
});

it('refuses an unknown option of a step before the step runs', async () => {
  const charge = jest.fn();
  await offer(workflow('trip', (_, flow) => flow.step('charge', charge, { compensate: charge } as never)));
  const { error } = await outcome(await start('trip'));
  expect(error!.message).toContain("unknown 'compensate'; the known names are undo, retry");
  expect(charge).not.toHaveBeenCalled();
});

it('refuses options of once(), which has none, before the effect runs', async () => {
  const charge = jest.fn();
  const options = { retry: { max_attempts: 1 } };
  await offer(capability('pay').handle((_, { once }) => Reflect.apply(once, undefined, ['charge', charge, options])));
  expect((await outcome(await start('pay'))).error!.message).toContain('remove retry');
  expect(charge).not.toHaveBeenCalled();
});
