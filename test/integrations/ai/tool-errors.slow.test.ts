// A tool that throws is visible to operators, although its task completes.
import { generateText, stepCountIs } from 'ai';
import { capability, workflow } from 'muster';
import { durable } from 'muster/ai';
import { z } from 'zod';
import { final, offer, result, start, useManualWorld, world } from '../../core/worker/manual-workflows.js';
import { scripted, toolOf } from './scripted.js';

useManualWorld();

const fail = (message: string): never => {
  throw final(message);
};

it('reports each failed call once, whatever is replayed, and no refusal', async () => {
  const ship = capability('ship', { input: z.object({}) }).handle(() => fail('no truck'));
  const model = scripted(({ results }) => {
    const next = ['pay', 'ship', 'wipe'][results.length];
    return next === undefined ? 'Sorry.' : [[next, {}]];
  });
  const order = workflow('order', async (_, flow) => {
    const ai = durable(flow);
    const pay = toolOf(() => fail('declined by\nhttps://ann:hunter2@bank.example'));
    const all = { pay, wipe: toolOf(() => 'gone') };
    const tools = ai.tools(all, { capabilities: [ship], approve: { wipe: { expiresMs: 60_000 } } });
    await generateText({ model: ai.model(model), tools, prompt: 'Buy.', stopWhen: stepCountIs(5) });
    await flow.sleep('replay', 60_000);
  });
  await offer(order, ship);
  const id = await start('order');
  await result(id);
  const errors = [
    expect.stringMatching(/^tool error in pay: declined by https:..\[redacted\]@bank/),
    expect.stringMatching(/^tool error in ship: .*no truck/),
  ];
  expect(await world.client.task(id)).toMatchObject({ status: 'completed', tool_errors: errors });
  const lines = [];
  for await (const { level, message } of world.client.logs(id)) lines.push([level, message]);
  expect(lines).toEqual(errors.map((message) => ['warn', message]));
});
