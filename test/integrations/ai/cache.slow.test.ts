// The cache of models that do not reveal their endpoint. On virtual time.
import { generateText } from 'ai';
import { capability } from 'muster';
import { durable, type ModelOptions } from 'muster/ai';
import { scriptedModel } from 'muster/testing';
import { offer, result, start, useManualWorld } from '../../core/worker/manual-workflows.js';

useManualWorld();

/** Asks two models with the same names in turn, and then the first again. */
async function askBoth(cache: ModelOptions['cache']) {
  const models = ['Paris', 'Ohio'].map((text) => scriptedModel(() => text));
  await offer(
    capability('ask').handle(async (index, context) => {
      const model = durable(context).model(models[index as number]!, { cache });
      return (await generateText({ model, prompt: 'Where are you?' })).text;
    }),
  );
  const answers = [];
  for (const index of [0, 1, 0]) answers.push(await result(await start('ask', index)));
  return { answers, calls: models.map(({ requests }) => requests.length) };
}

it('keeps the answers of two models with the same names apart', async () => {
  expect(await askBoth(true)).toEqual({ answers: ['Paris', 'Ohio', 'Paris'], calls: [1, 1] });
});

it('shares the answers of models that have the same key', async () => {
  expect(await askBoth({ key: 'eu' })).toEqual({ answers: ['Paris', 'Paris', 'Paris'], calls: [1, 0] });
});
