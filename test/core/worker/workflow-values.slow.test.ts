// What the code and the `undo` functions of a workflow get for results and errors, in the first run and in replays.
import { inspect } from 'node:util';
import { capability, type Offer, workflow } from 'muster';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { offer, outcome, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

/** Runs the workflow 'main' to its end. */
async function run(...offers: Offer[]) {
  await offer(...offers);
  return outcome((await world.client.submit('main', {})).id);
}
const undoResult = (id: string) => world.until(world.client.result(`${id}.undo-1`));

it('undoes the tasks of flow.all that follow a long series of failures', async () => {
  const undone: unknown[] = [];
  const undo = (result: unknown) => void undone.push(result);
  const job = capability('job').handle((input) => {
    const { n } = input as { n: number };
    if (n > 0 && n < 120) throw Object.assign(new Error('no'), { retryable: false });
    return n;
  });
  const tasks = Array.from({ length: 122 }, (_, n) => ['job', { n }, { undo }] as const);
  const { id } = await run(
    job,
    workflow('main', (_, flow) => flow.all('job', tasks, { concurrency: 1 })),
  );
  await undoResult(id);
  expect(undone).toEqual([121, 120, 0]);
}, 60_000);

it('takes the same branch in every run for an error whose class does not extend Error', async () => {
  class Refusal {
    readonly #reason = 'limit';
    get reason(): string {
      return this.#reason;
    }
  }
  const seen: unknown[] = [];
  const main = workflow(
    'main',
    async (_, flow) => {
      const thrown = await flow.step('thrown', () => Promise.reject(new Refusal())).catch((error) => error);
      const { cause } = await flow
        .step('cause', () => Promise.reject(new Error('no', { cause: new Refusal() })))
        .catch((error) => error);
      seen.push([thrown, cause].map((each) => each instanceof Refusal && !(each instanceof Error) && each.reason));
      await flow.sleep('wait', 10_000);
    },
    { errors: [Refusal] },
  );
  await run(main);
  expect(seen).toEqual([
    ['limit', 'limit'],
    ['limit', 'limit'],
  ]);
});

it('gives the code the values that the type of a result promises', async () => {
  const main = workflow('main', async (_, flow) => {
    const { list, map, error, bytes } = await flow.step('make', () => ({
      list: [undefined],
      map: new Map([['key', undefined]]),
      error: new Error('no'),
      bytes: new Uint8Array([1, 2]),
    }));
    return [typeof list[0], typeof map.get('key'), error.message, bytes.join()];
  });
  expect((await run(main)).output).toEqual(['undefined', 'undefined', 'no', '1,2']);
});

it('records an effect whose result fits the size limit only as plain JSON', async () => {
  const main = capability('main').handle(
    async (_, { once }) => (await once('many', () => Array.from({ length: 10_000 }))).length,
  );
  expect((await run(main)).output).toBe(10_000);
});

describe('a step whose result contains itself', () => {
  const booking = () => {
    const result: Record<string, unknown> = {};
    return Object.assign(result, { self: result, seat: 7 });
  };

  it('is undone with the rest of its result', async () => {
    const undone: unknown[] = [];
    const main = workflow('main', async (_, flow) => {
      await flow.step('book', booking, { undo: ({ seat }) => void undone.push(seat) });
      throw Object.assign(new Error('no'), { retryable: false, code: 'LATER' });
    });
    const { id, error } = await run(main);
    expect(error?.code).toBe('LATER');
    expect(await undoResult(id)).toEqual({ undone: ['book'] });
    expect(undone).toEqual([7]);
  });

  it('runs again if the workflow is replayed after it was undone', async () => {
    const results = [booking(), { seat: 8 }];
    const { id } = await run(
      workflow('main', (_, flow) => flow.step('book', () => results.shift(), { undo: () => undefined })),
    );
    await undoResult(id);
    const deadLetters = await world.until(DeadLetters.of(world.client.instance));
    await world.until(deadLetters.replay({ filter: { task: id } }));
    expect(await world.until(world.client.result(id))).toEqual({ seat: 8 });
  });
});

it('keeps undefined fields in their places', async () => {
  const value = { a: undefined, b: { c: 1n, d: undefined }, e: [{ f: undefined, g: 1 }] };
  const main = workflow('main', async (_, flow) => {
    const stored = await flow.step('value', () => value);
    await flow.sleep('replay', 60_000);
    return inspect(stored, { depth: null });
  });
  const { id, output } = await run(main);
  expect(output).toBe(inspect(value, { depth: null }));
  expect((await world.client.workflows.steps(id))[0]!.output).toStrictEqual({ b: { c: '1' }, e: [{ g: 1 }] });
});

it('refuses an async change of the state', async () => {
  const main = workflow('main', (_, flow) => flow.update('count', (async () => ({ n: 1 })) as never));
  expect((await run(main)).error).toMatchObject({ code: 'INVALID_INPUT', message: expect.stringContaining('promise') });
});
