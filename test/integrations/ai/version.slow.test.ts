// Each Jest project gives the tests of this folder the version of the AI SDK that it claims to test.
import { createAnthropic } from '@ai-sdk/anthropic';
import { createOpenAI } from '@ai-sdk/openai';
import { createOpenAICompatible } from '@ai-sdk/openai-compatible';
import { gateway } from 'ai';
import { AI_VERSION } from './version.js';

it('loads the AI SDK and the providers of one version', () => {
  const compatible = createOpenAICompatible({ name: 'local', baseURL: 'http://127.0.0.1' });
  for (const provider of [gateway, createAnthropic(), createOpenAI(), compatible])
    expect(provider.languageModel('a').specificationVersion).toBe({ 6: 'v3', 7: 'v4' }[AI_VERSION]);
});
