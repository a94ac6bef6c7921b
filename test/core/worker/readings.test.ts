// A schema reads a stored value once per task.
import * as fc from 'fast-check';
import { capability, type Offer, workflow } from 'muster';
import { z } from 'zod';
import { readStored } from '../../../src/core/worker/readings/read.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { final, offer, outcome, replay, result, start, stopAgents, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

let count = 0;
let isLate = false;
beforeEach(() => {
  count = 0;
  isLate = false;
});

const id = () => z.string().default(() => `id ${++count}`);
const inTime = () => z.string().refine(() => !isLate, 'is too late');

/** Publishing a schema has called its defaults too. */
function submit(input = {}): Promise<string> {
  count = 0;
  return start('order', input);
}

class Money {
  readonly #cents: number;
  constructor(cents: number) {
    this.#cents = cents;
  }
  get usd(): number {
    return this.#cents / 100;
  }
}

describe('a generated schema', () => {
  type Case = readonly [schema: z.ZodType, stored: unknown];
  const made = (make: () => unknown): Case => [z.string().transform(make), 'text'];
  const leaves: Case[] = [
    [z.string(), 'text'],
    [z.number().nullable(), null],
    [id(), undefined],
    [id(), 'given'],
    [z.date().default(() => new Date(++count)), undefined],
    [z.number().catch(() => ++count), 'text'],
    [inTime(), 'text'],
    [inTime().transform((text) => text.length + ++count), 'text'],
    [z.string().transform((text) => (isLate ? 'expired' : text)), 'text'],
    [z.union([z.number(), z.object({ on: inTime() }), z.object({ until: z.number() })]), { on: 'text' }],
    [z.array(z.number()).transform((list) => (isLate ? [] : list)), [1, 2]],
    [z.preprocess((value) => Object.assign(value as object, { n: ++count }), z.object({ n: z.number() })), {}],
    made(() => (isLate ? null : 5)),
    made(() => (isLate ? 5 : null)),
    made(() => BigInt(++count)),
    made(() => new URL(`https://example.org/${++count}`)),
    made(() => Buffer.from([++count])),
    made(() => new Map([['at', new Date(++count)]])),
    made(() => new Set([++count])),
    made(() => {
      if (isLate) throw new Error('is too late');
      return ++count;
    }),
  ];
  const object = (parts: Case[], extra = {}): Case => [
    z.object({ ...Object.fromEntries(parts.map(([schema], i) => [`f${i}`, schema])), ...extra }),
    Object.fromEntries(parts.flatMap(([, stored], i) => (stored === undefined ? [] : [[`f${i}`, stored]]))),
  ];
  const { part } = fc.letrec<{ part: Case }>((tie) => ({
    part: fc.oneof(
      { maxDepth: 3 },
      fc.constantFrom(...leaves),
      fc.array(tie('part'), { maxLength: 3 }).map((parts) => object(parts)),
      tie('part').map((each): Case => [z.array(object([each])[0]), [object([each])[1], object([each])[1]]]),
      tie('part').map(([schema, stored]): Case => [z.lazy(() => schema), stored]),
    ),
  }));
  const read = ([schema, stored]: Case, json?: string) => {
    const { value, reading } = readStored(schema, structuredClone(stored), 'It', json && JSON.parse(json));
    return { value, json: reading && JSON.stringify(reading) };
  };

  it('gives its first result again, and needs no further record', async () => {
    await fc.assert(
      fc.property(part, fc.boolean(), (each, passesTime) => {
        isLate = false;
        const first = read(each);
        isLate = passesTime;
        expect(read(each, first.json)).toStrictEqual({ value: first.value, json: undefined });
      }),
      { numRuns: 300 },
    );
  });

  it('needs no further record if a transform now throws behind a default', () => {
    const each = object([[id(), undefined], leaves.at(-1)!]);
    const first = read(each);
    isLate = true;
    expect(read(each, first.json)).toStrictEqual({ value: first.value, json: undefined });
  });

  it('keeps the default of a field that it has gained', async () => {
    await fc.assert(
      fc.property(fc.array(part, { maxLength: 3 }), (parts) => {
        isLate = false;
        const first = read(object(parts));
        const second = read(object(parts, { added: id() }), first.json);
        expect(second.value).toStrictEqual({ ...(first.value as object), added: `id ${count}` });
        isLate = true;
        expect(read(object(parts, { added: id() }), second.json).value).toStrictEqual(second.value);
      }),
    );
  });
});

describe.each(['workflow', 'handler'])('the input of a %s', (kind) => {
  const seen: Record<string, unknown>[] = [];
  let isBroken = false;
  beforeEach(() => {
    seen.length = 0;
    isBroken = false;
  });
  const ordering = (shape: z.ZodRawShape): Offer => {
    const order = capability('order', { input: z.object(shape) });
    const run = async (input: Record<string, unknown>, sleep: () => Promise<void>) => {
      seen.push(input);
      await sleep();
      if (isBroken) throw final('declined');
    };
    return kind === 'workflow'
      ? workflow(order, (input, flow) => run(input, () => flow.sleep('wait', 60_000)))
      : order.handle((input, context) => run(input, () => context.sleep('wait', 60_000)));
  };
  const deploy = async (shape: z.ZodRawShape) => {
    await stopAgents();
    await offer(ordering(shape));
  };

  it('is the same after a restart', async () => {
    const shape = { id: id(), at: z.date().default(() => new Date(++count)), due: z.date(), on: inTime() };
    await deploy(shape);
    const task = await submit({ due: new Date(7), on: 'Monday' });
    isLate = true;
    await deploy(shape);
    await result(task);
    expect(seen).toEqual(Array(2).fill({ id: 'id 1', at: new Date(2), due: new Date(7), on: 'Monday' }));
  });

  it('gets the default of a new field, although a refinement now fails', async () => {
    await deploy({ id: id(), on: inTime() });
    const task = await submit({ on: 'Monday' });
    isLate = true;
    await deploy({ id: id(), on: inTime(), gift: z.boolean().default(false) });
    await result(task);
    expect(seen.at(-1)).toEqual({ id: 'id 1', on: 'Monday', gift: false });
  });

  it('has the type that a deployment gives to a field', async () => {
    await deploy({ id: id(), size: z.string() });
    const task = await submit({ size: '4' });
    await deploy({ id: id(), size: z.coerce.number() });
    await result(task);
    expect(seen.at(-1)).toEqual({ id: 'id 1', size: 4 });
  });

  it('is still rejected if it lacks a new required field', async () => {
    await deploy({ id: id() });
    const task = await submit();
    await deploy({ id: id(), size: z.number() });
    expect((await outcome(task)).error?.code).toBe('INVALID_INPUT');
  });

  it('keeps the instances that a transform makes', async () => {
    const shape = { id: id(), price: z.number().transform((cents) => new Money(cents)) };
    await deploy(shape);
    const task = await submit({ price: 250 });
    await deploy(shape);
    await result(task);
    expect(seen.map(({ id, price }) => [id, (price as Money).usd])).toEqual(Array(2).fill(['id 1', 2.5]));
  });

  it('is read again only if its dead letter was edited', async () => {
    isBroken = true;
    await deploy({ id: id(), item: z.string().transform((item) => item.toUpperCase()) });
    const task = await submit({ item: 'lamp' });
    await outcome(task);
    await world.advance(5000);
    await replay(task);
    await world.advance(5000);
    expect(seen).toEqual(Array(kind === 'workflow' ? 3 : 2).fill({ id: 'id 1', item: 'LAMP' }));
    const letters = await world.until(DeadLetters.of(world.client.instance));
    await world.until(letters.edit(await world.until(letters.show(task)), { item: 'desk' }));
    await replay(task);
    await world.advance(5000);
    expect(seen.at(-1)).toEqual({ id: kind === 'workflow' ? 'id 1' : `id ${count}`, item: 'DESK' });
  });
});

it('an edit keeps the generated defaults of a workflow, and recomputes what depends on the edited fields', async () => {
  const input = z
    .object({ id: id(), count: z.number(), total: z.number().default(0), box: z.object({ id: id(), to: z.string() }) })
    .transform((order) => ({ ...order, total: 5 * order.count, url: `/${order.id}` }));
  const order = workflow(capability('order', { input }), async (read, flow) => {
    await flow.step('charge', () => read.id);
    if (read.count < 3) throw final('too few');
    return read;
  });
  await offer(order);
  const task = await submit({ count: 1, box: { to: 'Ann' } });
  for (const edited of [2, 3]) {
    await outcome(task);
    await world.advance(5000);
    const letters = await world.until(DeadLetters.of(world.client.instance));
    await world.until(letters.edit(await world.until(letters.show(task)), { count: edited, box: { to: 'Bob' } }));
    await replay(task);
    await world.advance(5000);
  }
  expect(await result(task)).toEqual({ id: 'id 1', count: 3, total: 15, url: '/id 1', box: { id: 'id 2', to: 'Bob' } });
});

it('a retry of a handler without steps has the same input', async () => {
  const seen: string[] = [];
  const order = capability('order', { input: z.object({ id: id() }) });
  await offer(order.handle(({ id }) => (seen.push(id) < 3 ? Promise.reject(new Error('down')) : id)));
  await result(await submit());
  expect(seen).toEqual(['id 1', 'id 1', 'id 1']);
});

it.each([
  [{}, 1],
  [{ id: 'given' }, 0],
])('before a handler starts with %j, %d readings are stored, so that they outlast a crash', async (input, stored) => {
  const { tasks } = world.client.instance.ports;
  const order = capability('order', { input: z.object({ id: id() }) });
  await offer(order.handle(async (_, context) => [...(await tasks.effects(context.id)).keys()]));
  const keys = (await result(await submit(input))) as string[];
  expect(keys.filter((key) => key.includes('reading'))).toHaveLength(stored);
});

it('compensation and a fork have the input of the workflow', async () => {
  const seen: string[] = [];
  const order = workflow(capability('order', { input: z.object({ id: id() }) }), async ({ id }, flow) => {
    await flow.step('check', () => undefined);
    await flow.step('reserve', () => void seen.push(`reserve ${id}`), { undo: () => seen.push(`release ${id}`) });
    throw final('declined');
  });
  await offer(order);
  const task = await submit();
  await result(`${task}.undo-1`);
  await world.until(world.client.workflows.fork(task, 'check'));
  await world.advance(5000);
  expect(seen).toEqual(['reserve id 1', 'release id 1', 'reserve id 1', 'release id 1']);
});

it('the data of a decision is the same after a wait', async () => {
  const seen: unknown[] = [];
  await offer(
    workflow('order', async (_, flow) => {
      seen.push((await flow.decision('ship', { schema: z.object({ id: id(), on: inTime() }) })).data);
      await flow.sleep('wait', 60_000);
    }),
  );
  const task = await submit();
  await world.until(world.client.approve(task, { key: 'ship', data: { on: 'Monday' } }));
  await world.advance(5000);
  isLate = true;
  await result(task);
  expect(seen).toEqual([{ id: expect.any(String), on: 'Monday' }, seen[0]]);
});

it('a deployment does not change a value that a transform had left as it was', async () => {
  const seen: string[] = [];
  const deploy = (who: z.ZodType<string>) =>
    offer(
      workflow(capability('order', { input: z.object({ who }) }), async (input, flow) => {
        seen.push(input.who);
        await flow.sleep('wait', 60_000);
      }),
    );
  await deploy(z.string().trim());
  const task = await submit({ who: 'ANN' });
  await stopAgents();
  await deploy(z.string().trim().toLowerCase());
  await result(task);
  expect(seen).toEqual(['ANN', 'ANN']);
});
