// A tool can key its steps by `toolCallId`, whatever ids the provider uses.
import { generateText, stepCountIs, tool } from 'ai';
import * as fc from 'fast-check';
import { workflow } from 'muster';
import { durable } from 'muster/ai';
import { scriptedModel } from 'muster/testing';
import { z } from 'zod';
import { offer, result, start, useManualWorld, world } from '../../core/worker/manual-workflows.js';

useManualWorld();

/** The ids of the calls in each response. */
const conversation = fc.array(fc.subarray(['call_0', 'call_1'], { minLength: 1 }), { minLength: 1, maxLength: 2 });

it('each call has its own id, which is the same in a replay, and that of the provider at its first use', async () => {
  let programs = 0;
  const property = fc.property(conversation, conversation, async (first, second) => {
    const conversations = [first, second];
    const paid: number[] = [];
    const ids = new Map<number, Set<string>>();
    let orders = 0;
    const models = conversations.map((responses) =>
      scriptedModel([
        ...responses.map((all) => ({
          toolCalls: all.map((id) => ({ name: 'refund', id, input: { order: orders++ } })),
        })),
        'Done.',
      ]),
    );
    const code = workflow(`support-${++programs}`, async (_, flow) => {
      const ai = durable(flow);
      const refund = tool({
        inputSchema: z.object({ order: z.number() }),
        async execute({ order }, { toolCallId }) {
          ids.set(order, (ids.get(order) ?? new Set<string>()).add(toolCallId));
          await flow.context.once(`pay ${toolCallId}`, () => paid.push(order));
          await flow.sleep(`settle ${toolCallId}`, 5000);
          return 'refunded';
        },
      });
      const settings = { tools: ai.tools({ refund }), prompt: 'Refund.', stopWhen: stepCountIs(5) };
      await Promise.all(
        models.map((model, i) => generateText({ ...settings, model: ai.model(model, { key: `${i}` }) })),
      );
    });
    await offer(code);
    await result(await start(code.name));
    expect(paid.sort()).toEqual(Array.from({ length: orders }, (_, order) => order));
    const seen = [...ids.values()].flatMap((each) => [...each]);
    expect(seen).toHaveLength(orders);
    expect(seen).toEqual(expect.arrayContaining(conversations.flat(2)));
  });
  await fc.assert(property, { numRuns: 6 });
});

it('with uniqueCallIds, the caller of the model sees the id that the tool receives', async () => {
  const ids: string[] = [];
  const call = { toolCalls: [{ name: 'refund', id: 'call_0', input: {} }] };
  const model = scriptedModel([call, call, call, 'Done.']);
  const code = workflow('support', async (_, flow) => {
    const ai = durable(flow);
    const refund = tool({ inputSchema: z.object({}), execute: (_, { toolCallId }) => ids.push(toolCallId) });
    const settings = { tools: ai.tools({ refund }), prompt: 'Refund.', stopWhen: stepCountIs(5) };
    const { steps } = await generateText({ ...settings, model: ai.model(model, { uniqueCallIds: true }) });
    await flow.sleep('settle', 86_400_000);
    return steps.flatMap(({ toolCalls }) => toolCalls.map(({ toolCallId }) => toolCallId));
  });
  await offer(code);
  const id = await start('support');
  await world.advance(86_400_000);
  expect(await result(id)).toEqual(ids);
  expect(new Set(ids).size).toBe(3);
});
