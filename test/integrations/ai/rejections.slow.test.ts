// An answer that the OpenAI Agents SDK rejects is asked for again in the next attempt.
import { type Flow, workflow } from 'muster';
import { durable } from 'muster/ai';
import { scriptedModel } from 'muster/testing';
import { offer, result, start, useManualWorld } from '../../core/worker/manual-workflows.js';

useManualWorld();

class ModelBehaviorError extends Error {}

const schema = { type: 'object', properties: { stars: { type: 'number' } }, required: ['stars'] } as const;

/** Uses the model as that SDK does for an agent whose `outputType` allows at most five stars. */
async function rate(flow: Flow, model: ReturnType<typeof scriptedModel>, key: string): Promise<number> {
  const { content } = await durable(flow)
    .model(model, { key })
    .doGenerate({
      prompt: [{ role: 'user', content: [{ type: 'text', text: key }] }],
      responseFormat: { type: 'json', schema },
    } as never);
  const { stars } = JSON.parse((content[0] as { text: string }).text);
  if (typeof stars === 'number' && stars <= 5) return stars;
  throw new ModelBehaviorError('Invalid output type');
}

const rating = (...stars: unknown[]) => scriptedModel(stars.map((each) => JSON.stringify({ stars: each })));

it.each([
  ['its JSON Schema', 'many'],
  ['a refinement', 9],
])('asks again only for the answer that fails %s', async (_, wrong) => {
  const model = rating(2, wrong, 4);
  await offer(workflow('rate', async (_, flow) => [await rate(flow, model, 'food'), await rate(flow, model, 'room')]));
  expect(await result(await start('rate'))).toEqual([2, 4]);
  expect(model.requests).toHaveLength(3);
});

it('finds the rejected answer among concurrent ones', async () => {
  const [food, room] = [rating('many', 4), rating(2)];
  await offer(
    workflow('rate', async (_, flow) => {
      const ratings = [rate(flow, food, 'food'), rate(flow, room, 'room')];
      await Promise.allSettled(ratings);
      return Promise.all(ratings);
    }),
  );
  expect(await result(await start('rate'))).toEqual([4, 2]);
  expect(room.requests).toHaveLength(1);
});

it('keeps an answer whose rejection the code has handled', async () => {
  const model = rating('many', 4);
  await offer(
    workflow('rate', async (_, flow) => {
      const stars = await rate(flow, model, 'food').catch(() => 0);
      if (flow.context.attempt === 1) throw new Error('down');
      return stars;
    }),
  );
  expect(await result(await start('rate'))).toBe(0);
});
