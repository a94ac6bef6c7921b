// A task that keeps failing on a recorded answer says how to ask the model again.
import { generateText } from 'ai';
import type { Flow } from 'muster';
import type { Durable } from 'muster/ai';
import { useFleet } from './fleet.js';

const fleet = useFleet();
const ask = async (ai: Durable) =>
  (await generateText({ model: ai.model(fleet.openai().chat('gpt-4o'), { key: 'classify' }), prompt: 'Hi' })).text;

it.each<[string, (ai: Durable, flow: Flow) => Promise<unknown>]>([
  ['the workflow', async (ai) => JSON.parse(await ask(ai))],
  ['the step that calls the model', (ai, flow) => flow.step('parse', async () => JSON.parse(await ask(ai)))],
])('the named restore helps if %s throws, and keeps the earlier steps', async (_, parse) => {
  let charges = 0;
  fleet.server.next('Sure!', '7');
  const { id, error } = await fleet.run(async (ai, flow) => {
    await flow.step('charge', () => ++charges);
    return parse(ai, flow);
  });
  const [, step] = /recorded answer of 'classify'.*'muster workflow restore \S+ (\d+)'/.exec(error!.message)!;
  await fleet.client.workflows.restoreCheckpoint(id, Number(step));
  expect([await fleet.client.result(id), charges]).toEqual([7, 1]);
});

it('an error after a later step has no such advice', async () => {
  fleet.server.next('Sure!');
  const { error } = await fleet.run(async (ai, flow) => {
    await ask(ai);
    await flow.step('save', () => null);
    throw new Error('no mailbox');
  });
  expect(error!.message).toBe('no mailbox');
});
