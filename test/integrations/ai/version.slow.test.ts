// Each Jest project gives the tests of this folder the version of the AI SDK that it claims to test. Muster's own
// providers are those of version 7 in both.
import { createAnthropic } from '@ai-sdk/anthropic';
import { createOpenAI } from '@ai-sdk/openai';
import { createOpenAICompatible } from '@ai-sdk/openai-compatible';
import { gateway, generateText } from 'ai';
import { agent, capability, connect } from 'muster';
import { advisorOf } from 'muster/ai';
import { configuredModel } from '../../../src/integrations/ai/configured.js';
import { useFleet } from './fleet.js';
import { AI_VERSION } from './version.js';

it('loads the AI SDK and the providers of one version', () => {
  const compatible = createOpenAICompatible({ name: 'local', baseURL: 'http://127.0.0.1' });
  for (const model of [gateway('a'), createAnthropic()('a'), createOpenAI()('a'), compatible('a')])
    expect(model.specificationVersion).toBe({ 6: 'v3', 7: 'v4' }[AI_VERSION]);
});

describe('the model of MUSTER_LLM_URL', () => {
  const fleet = useFleet();
  const settingsOf = (path: string) => ({ MUSTER_LLM_URL: `${fleet.server.url}/${path}`, MUSTER_LLM_MODEL: 'small' });

  it.each(['chat/completions', 'messages'])('answers at %s', async (path) => {
    const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', ...settingsOf(path) } });
    const ask = capability('ask').handle((_, context) =>
      advisorOf(context)!.ask({ task: 'Be brief.', text: 'Hello', maxTokens: 10 }),
    );
    const running = await agent('advised', ask).start(client);
    fleet.server.next('Hi');
    const { output } = await client.outcome(await client.submit('ask'));
    await running.stop();
    await client.close();
    expect(output).toEqual({ text: 'Hi' });
  });

  if (AI_VERSION === 6)
    it("has a provider for version 7, so a project that imports Muster's copy learns what to install", async () => {
      const model = configuredModel({ ...fleet.client.instance.config, ...settingsOf('messages') }, 60_000)!;
      const { error } = await fleet.run((ai) => generateText({ model: ai.model(model) as never, prompt: 'Hello' }));
      expect(error!.message).toContain('npm install @ai-sdk/anthropic@3');
    });
});
