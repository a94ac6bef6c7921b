// An answer of a LangChain model that was cut off fails its call, unless it has reached the caller's limit.
import { BaseChatModel } from '@langchain/core/language_models/chat_models';
import { AIMessage } from '@langchain/core/messages';
import { graphCapability } from '../../../src/integrations/langgraph/index.js';
import { parallel, Stage } from './stage.js';

const HALF = 'You may take this medicine';

class CuttingModel extends BaseChatModel {
  readonly #output: number;
  readonly #limit: number | undefined;

  constructor(output: number, limit: number | undefined) {
    super({});
    this.#output = output;
    this.#limit = limit;
  }

  _llmType(): string {
    return 'cutting';
  }

  override invocationParams(): object {
    return { max_tokens: this.#limit };
  }

  async _generate() {
    const usage_metadata = { input_tokens: 200, output_tokens: this.#output, total_tokens: 200 + this.#output };
    const message = new AIMessage({ content: HALF, usage_metadata, response_metadata: { finish_reason: 'length' } });
    return { generations: [{ text: HALF, message }] };
  }
}

it.each([
  [6, undefined, 'its context was full after 200 input and 6 output tokens'],
  [6, 500, 'its context was full'],
  [16_000, undefined, 'a limit that the call did not set'],
  [500, 500, HALF],
])('%d tokens under the limit %s are charged, and yield "%s"', async (output, limit, text) => {
  const stage = await Stage.open();
  const advise = async () => ({ log: [(await new CuttingModel(output, limit).invoke('May I?')).text] });
  await stage.start(graphCapability('advise', parallel({ advise })));
  const { id } = await stage.client.submit('advise', {});
  const outcome = await stage.client.outcome(id);
  const task = await stage.client.task(id);
  await stage.close();
  expect(outcome.error?.message ?? JSON.stringify(outcome.output)).toContain(text);
  expect([outcome.status, task?.cost?.tokens]).toEqual([text === HALF ? 'completed' : 'dead', 200 + output]);
});
