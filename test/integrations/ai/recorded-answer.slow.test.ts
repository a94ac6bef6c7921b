// A task that keeps failing on a recorded answer asks the model again, or says how to.
import { generateText } from 'ai';
import type { Flow } from 'muster';
import type { Durable } from 'muster/ai';
import { useFleet } from './fleet.js';

const fleet = useFleet();
const ask = async (ai: Durable) =>
  (await generateText({ model: ai.model(fleet.openai().chat('gpt-4o'), { key: 'classify' }), prompt: 'Hi' })).text;

it('an answer on which the code has failed twice is asked for again', async () => {
  fleet.server.next('Sure!', '7');
  const seen: string[] = [];
  const { output } = await fleet.run(async (ai) => {
    seen.push(await ask(ai));
    return JSON.parse(seen.at(-1)!);
  });
  expect([output, seen]).toEqual([7, ['Sure!', 'Sure!', '7']]);
});

it('an answer on which a step has acted is kept', async () => {
  fleet.server.next('Sure!', '7');
  const { error } = await fleet.run(async (ai, flow) => {
    const answer = await ask(ai);
    await flow.step('send', () => answer);
    return JSON.parse(answer);
  });
  expect([error!.message, fleet.server.calls.length]).toEqual([expect.stringContaining('Sure!'), 1]);
});

it('a replay asks again if the workflow has thrown twice, and keeps the earlier steps', async () => {
  let charges = 0;
  fleet.server.next('Sure!', '7');
  const code = async (ai: Durable, flow: Flow) => {
    await flow.step('charge', () => ++charges);
    return JSON.parse(await ask(ai));
  };
  const { id } = await fleet.run(code, { retry: { max_attempts: 2 } });
  await fleet.client.deadLetters.replay({ ids: [id] });
  expect([await fleet.client.result(id), charges]).toEqual([7, 1]);
});

it('the named restore helps if the step that calls the model throws, and keeps the earlier steps', async () => {
  let charges = 0;
  fleet.server.next('Sure!', '7');
  const { id, error } = await fleet.run(async (ai, flow) => {
    await flow.step('charge', () => ++charges);
    return flow.step('parse', async () => JSON.parse(await ask(ai)));
  });
  const [, step] = /recorded answer of 'classify'.*'muster workflow restore \S+ (\d+)'/.exec(error!.message)!;
  await fleet.client.workflows.restoreCheckpoint(id, Number(step));
  expect([await fleet.client.result(id), charges]).toEqual([7, 1]);
});

it('an error after a later step has no advice about the answer', async () => {
  fleet.server.next('Sure!');
  const { error } = await fleet.run(async (ai, flow) => {
    await ask(ai);
    await flow.step('save', () => null);
    throw new Error('no mailbox');
  });
  expect(error!.message).toBe('no mailbox');
});
