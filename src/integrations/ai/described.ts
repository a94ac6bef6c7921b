// Meters a call that other code makes, from a description of its model, prompt and usage.

import type { Services } from '../../core/adapter/index.js';
import { calibrationOf } from './account.js';
import { configuredPrices } from './configured.js';
import { estimateInput, SAMPLE } from './estimate.js';
import { type Price, rounded } from './prices.js';
import type { Answer, ModelRequest, NamedModel, Part } from './protocol.js';
import { type Interruption, type Measured, Meter } from './quote.js';
import type { Described, ReportedUsage } from './remote-contract.js';

export type Description = Omit<Described, 'key' | 'prices'> & {
  readonly prices?: Readonly<Record<string, object>> | undefined;
};

export function meterOf(services: Services, root: string, call: Description, defaultOutput?: number): Meter {
  const [model, request] = [modelOf(call), requestOf(call)];
  const stated = Object.entries(call.prices ?? {}).map(([id, price]) => [id, camelCased(price) as Price]);
  return new Meter(model, request, {
    prices: { ...configuredPrices(services.config), ...Object.fromEntries(stated) },
    clock: services.clock,
    calibration: calibrationOf(services, root, model),
    estimate: estimateInput(request, model.modelId),
    defaultOutput,
  });
}

export function measureUsage(meter: Meter, usage: ReportedUsage, cut?: Interruption): Measured {
  const report = { ...(usage.model && { modelId: usage.model }), ...(usage.tier && { tier: usage.tier }) };
  const measured = meter.measure(answerOf(usage), report, cut);
  return usage.usd === undefined ? measured : { ...measured, cost: { ...measured.cost, usd: rounded(usage.usd) } };
}

const camelCased = (fields: object): object =>
  Object.fromEntries(
    Object.entries(fields).map(([name, value]) => [name.replace(/_(.)/g, (_, first) => first.toUpperCase()), value]),
  );

/** endpointOf() reads `config`. */
export const modelOf = ({ model: { provider, name, url } }: Description): NamedModel & { config: object } => ({
  specificationVersion: 'v3',
  provider,
  modelId: name,
  config: { baseURL: url },
});

/** A request of the same size and price. */
function requestOf({ prompt }: Description): ModelRequest {
  const files = prompt.files.map((mediaType): Part => ({ type: 'file', mediaType }));
  const content = [{ type: SAMPLE, text: prompt.sample, bytes: prompt.bytes }, ...files];
  const others = Array.from({ length: prompt.messages - 1 }, () => ({ role: 'user' as const, content: [] }));
  const hosted = prompt.provider_tools.map((id): Part => ({ type: 'provider', id }));
  return {
    prompt: [{ role: 'user', content }, ...others],
    tools: [...(prompt.has_tools ? [{ type: 'function' }] : []), ...hosted],
    maxOutputTokens: prompt.max_output_tokens,
    providerOptions: {
      openai: { serviceTier: prompt.tier, conversation: prompt.has_stored_context },
      anthropic: {
        speed: prompt.speed,
        inferenceGeo: prompt.region,
        ...(prompt.writes_cache && { cacheControl: true }),
      },
    },
  };
}

/** An answer with this usage. tokensOf() reads the details in the formats of the providers. */
function answerOf(usage: ReportedUsage): Partial<Answer> {
  return {
    content: usage.output ? [] : [{ type: 'text', text: ' '.repeat(usage.received_bytes) }],
    usage: {
      inputTokens: {
        total: usage.input,
        noCache: undefined,
        cacheRead: usage.cache_read,
        cacheWrite: usage.cache_write,
      },
      outputTokens: { total: usage.output, text: undefined, reasoning: usage.reasoning },
      raw: {
        prompt_tokens_details: { audio_tokens: usage.input_audio },
        cacheTokensDetails: { audio_tokens: usage.cache_read_audio },
        completion_tokens_details: { audio_tokens: usage.output_audio },
        cache_creation: { ephemeral_1h_input_tokens: usage.cache_write_hour },
        server_tool_use: { web_search_requests: usage.web_searches },
        speed: usage.speed,
        inference_geo: usage.region,
      },
    },
  };
}
