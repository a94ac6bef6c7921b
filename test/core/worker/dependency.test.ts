// context.dependency(): the typed result of one dependency, and why there is none.
import { z } from 'zod';
import { agent, type Context, capability, workflow } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';

let world: ManualWorld;
beforeAll(async () => {
  world = await ManualWorld.open();
});
afterAll(() => world.close());

const read = (use: (context: Context) => Promise<unknown>, scan: unknown) =>
  world.try(
    capability('reader', { output: z.any() }).handle((_, context) => use(context)),
    {},
    { dependencies: { scan, lint: 1 } },
  );
const producing = <Out extends z.ZodType>(output: Out) => capability('scan', { output });

it('has the type of the output of a capability', async () => {
  const scan = producing(z.object({ at: z.date(), found: z.array(z.string()).default([]) }));
  const use = async ({ dependency }: Context) => {
    const { at, found } = await dependency('scan', scan);
    return [at.getUTCFullYear(), found.length, await dependency('lint')];
  };
  expect(await read(use, { at: new Date(0), later: true })).toEqual([1970, 0, 1]);
});

it('does not convert a result that its producer has converted', async () => {
  const scan = producing(z.object({ cents: z.number().transform((usd) => usd * 100), at: z.date() }));
  const use = async ({ dependency }: Context) => {
    const { cents, at } = await dependency('scan', scan);
    return [cents, at.getTime()];
  };
  expect(await read(use, { cents: 250, at: new Date(7), later: true })).toEqual([250, 7]);
});

it('parses the result with a schema', async () => {
  const lengthOf = z.string().transform((text) => text.length);
  expect(await read((context) => context.dependency('scan', lengthOf), 'four')).toBe(4);
  expect(await read(async (context) => typeof (await context.dependency('scan', z.void())), null)).toBe('undefined');
});

it.each([
  ['a capability', z.object({ found: z.number() })],
  ['a refinement', z.object({ found: z.string().refine((text) => text !== 'many') })],
  ['a conversion', z.object({ found: z.string().transform(Number).pipe(z.number()) })],
])('fails without a retry if the result does not match %s', async (_, output) => {
  let attempts = 0;
  const use = (context: Context) => {
    attempts += 1;
    return context.dependency('scan', producing(output));
  };
  await expect(read(use, { found: 'many' })).rejects.toThrow(/The result of the dependency 'scan' is not valid: found/);
  expect(attempts).toBe(1);
});

it('lists the keys if one is unknown', async () => {
  await expect(read((context) => context.dependency('constructor'), 1)).rejects.toMatchObject({
    cause: { code: 'NO_DEPENDENCY_RESULT', message: expect.stringContaining("it depends on 'scan' and 'lint'") },
  });
});

it('is available to a workflow', async () => {
  const report = workflow('report', (_, flow) => flow.context.dependency('scan', z.number()));
  expect(await world.try(report, {}, { dependencies: { scan: 3 } })).toBe(3);
});

it('says why a dependency has no result', async () => {
  const failing = capability('failing').handle(() => {
    throw Object.assign(new Error('No lock file.'), { retryable: false });
  });
  const reader = capability('why').handle(async (_, context) => {
    const problem = (key: string) => context.dependency(key).then(String, (error: Error) => error.message);
    return [await problem('scan'), await problem('upgrade')];
  });
  const running = await agent('ann', [failing, reader]).start(world.client);
  const { id } = await world.client.run({
    tasks: [
      { key: 'scan', capability: 'failing' },
      { key: 'upgrade', capability: 'failing', after: ['scan'], on_failure: 'skip' },
      { key: 'report', capability: 'why', after: ['scan', 'upgrade'], on_failure: 'continue' },
    ],
  });
  expect(await world.until(world.client.result(`${id}.report`))).toEqual([
    expect.stringContaining("There is no result of 'scan': it is dead (not_retryable: No lock file)"),
    expect.stringContaining("There is no result of 'upgrade': it was skipped"),
  ]);
  await world.until(running.stop());
});
