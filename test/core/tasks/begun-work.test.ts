// Only a refused call may say that nothing was done.
import { capability, workflow } from 'muster';
import { z } from 'zod';
import { InvalidInput } from '../../../src/base/errors/errors.js';
import { forBegunWork } from '../../../src/core/queue/attempt/begun-work.js';
import { normalizeMessage } from '../../../src/core/queue/dead-letters/rules/fingerprint.js';
import { BacklogFull } from '../../../src/core/queue/task/errors.js';
import {
  final,
  offer,
  outcome,
  replay,
  result,
  start,
  stopAgents,
  useManualWorld,
  why,
  world,
} from '../worker/manual-workflows.js';

useManualWorld();
const REASSURANCE = /nothing was|send it again/i;

it('a changed schema names the replay that continues a workflow without repeating its steps', async () => {
  let charges = 0;
  const order = (fields: object) =>
    workflow(capability('order', { input: z.object({ usd: z.number(), ...fields }) }), async (_, flow) => {
      await flow.step('charge', () => ++charges);
      return flow.approval('ship');
    });
  await offer(order({}));
  const id = await start('order', { usd: 25 });
  await stopAgents();
  await offer(order({ currency: z.string() }));
  await world.client.approve(id);
  for (let death = 1; death <= 2; death++) {
    const { error } = await outcome(id);
    expect(JSON.stringify(error)).not.toMatch(REASSURANCE);
    expect(error!.message).toMatch(new RegExp(`finished steps stand.*'muster dlq replay ${id}'`));
    if (death === 2) await stopAgents().then(() => offer(order({})));
    await replay(id);
  }
  expect([await result(id), charges]).toEqual([true, 1]);
});

it('a task that never began still says that nothing was done', async () => {
  await offer(capability('order', { input: z.object({ usd: z.number() }) }).handle(() => null));
  const id = await start('order');
  expect((await outcome(id)).error!.message).toContain('Nothing was done');
  expect((await why(id)).hint).toBe(`muster dlq edit ${id} --replay`);
});

it('a fault of the code is not blamed on the input', async () => {
  await offer(workflow('remind', (_, flow) => flow.sleep('wait', '2s' as never)));
  const id = await start('remind');
  const { sentence, hint } = await why(id);
  expect(sentence).toMatch(/its code has used an invalid value.*finished steps stand/);
  expect(hint).toBe(`muster dlq replay ${id}`);
});

it.each([
  ['an invalid input for the same capability', () => InvalidInput("The input of 'order'", 'usd is missing')],
  ['a refused submission', () => BacklogFull('mail', 1)],
  ['a wrapped refusal', () => new Error('No mail', { cause: BacklogFull('mail', 1) })],
])('%s gives no reassurance in the task or its step', async (_, refusal) => {
  await offer(workflow('order', (_, flow) => flow.step('mail', () => Promise.reject(refusal()))));
  const id = await start('order');
  const { error } = await outcome(id);
  expect(JSON.stringify([error, await world.client.workflows.steps(id)])).not.toMatch(REASSURANCE);
  expect(error!.message).toContain('finished steps stand');
});

it('a handler whose subtask has rejected its input names both replays', async () => {
  const order = capability('order').handle((_, context) => context.subtask('mail', 'mail', {}));
  const mail = (fields: object) => capability('mail', { input: z.object({ ...fields }) }).handle(() => 'sent');
  await offer(order, mail({ to: z.string() }));
  const id = await start('order');
  const { error } = await outcome(id);
  expect(error!.message).toContain(`replay the task that it waits for, and run 'muster dlq replay ${id}'`);
  await stopAgents();
  await offer(order, mail({}));
  const [subtask] = await world.client.tasks({ parent: id });
  await replay(subtask!.id);
  await replay(id);
  expect(await result(id)).toBe('sent');
});

it.each(['Nothing was sent', 'No stock. Nothing was done.'])(
  "the application's message %j is unchanged",
  async (message) => {
    await offer(capability('mail').handle(() => Promise.reject(final(message))));
    expect((await outcome(await start('mail'))).error!.message).toBe(message);
  },
);

it('a request does not claim that its handler has done nothing', async () => {
  await offer(capability('order', { output: z.string() }).handle(() => 7 as never));
  const error = await world.until(world.client.request('any', 'order')).catch(String);
  expect(error).toContain('returned is not valid');
  expect(error).not.toMatch(REASSURANCE);
});

it('an invalid input keeps the fingerprint that version 0.7 gave it', () => {
  const earlier = 'The input is not valid: usd is missing. Nothing was done with it; correct it and send it again.';
  expect(normalizeMessage(InvalidInput('The input', 'usd is missing').message)).toBe(normalizeMessage(earlier));
});

it.each([
  ['the SDK', InvalidInput("The input of 'order'", 'usd is missing').message],
  ['Python', "The input of 'order' is invalid: usd is missing."],
])('an input that %s rejects in a later attempt gets advice, and keeps its fingerprint', (_, message) => {
  const error = { code: 'INVALID_INPUT', message };
  const stored = forBegunWork(
    { do: 'die', reason: 'invalid_input', error },
    { id: 't', capability: 'order', attempt: 2 },
  );
  const advised = (stored as { error: typeof error }).error.message;
  expect(advised).toContain("'muster dlq edit t --replay'");
  expect(normalizeMessage(advised)).toBe(normalizeMessage(message));
});
