// The model of MUSTER_LLM_URL, MUSTER_LLM_KEY and MUSTER_LLM_MODEL, as a model of the AI SDK. Muster calls it directly,
// so it works with either version of the package `ai`, and without it.
import type { Config } from '../../base/process/config.js';
import { loadError } from '../../base/process/packages.js';
import { actualUrls } from './failure-text.js';
import type { Price } from './prices.js';
import type { Model } from './protocol.js';

type Anthropic = typeof import('@ai-sdk/anthropic');
type Compatible = typeof import('@ai-sdk/openai-compatible');

/** How long Node's fetch() waits for a silent server, whatever its signal says. */
const FETCH_TIMEOUT_MS = 300_000;
/** The process's own dispatcher, without that limit. */
const PATIENT = {
  dispatch: (options: object, handler: object): boolean =>
    Reflect.get(globalThis, Symbol.for('undici.globalDispatcher.1')).dispatch(
      { ...options, headersTimeout: 0, bodyTimeout: 0 },
      handler,
    ),
};

/** undefined if no model is configured. `timeoutMs` limits each request. Throws PACKAGE_MISSING. */
export function configuredModel(config: Config, timeoutMs: number): Model | undefined {
  const { MUSTER_LLM_URL: url, MUSTER_LLM_KEY: apiKey, MUSTER_LLM_MODEL: name } = config;
  if (url === undefined || name === undefined) return undefined;
  const model = modelAt(url, apiKey, name, timeoutMs);
  actualUrls.set(model, url);
  return model;
}

function modelAt(url: string, apiKey: string | undefined, name: string, timeoutMs: number): Model {
  const { pathname, hostname, origin: baseURL } = new URL(url);
  // The setting is the full URL, so the URL that the provider builds is ignored.
  const post = (init: RequestInit = {}): Promise<Response> =>
    fetch(url, {
      ...init,
      // Never send the API key to another address.
      redirect: 'error',
      ...(timeoutMs > FETCH_TIMEOUT_MS && { dispatcher: PATIENT as never }),
      signal: AbortSignal.any([AbortSignal.timeout(timeoutMs), ...(init.signal ? [init.signal] : [])]),
    });
  try {
    if (pathname.endsWith('/messages')) {
      const { createAnthropic } = require('@ai-sdk/anthropic') as Anthropic;
      // Without a key, the package would send that of ANTHROPIC_API_KEY to this server.
      const settings = { baseURL, apiKey: apiKey ?? 'none' };
      return createAnthropic({ ...settings, fetch: async (_, init) => asMessage(await post(init)) })(name);
    }
    const { createOpenAICompatible } = require('@ai-sdk/openai-compatible') as Compatible;
    const isOpenAi = hostname === 'api.openai.com';
    return createOpenAICompatible({
      name: isOpenAi ? 'openai' : 'openai-compatible',
      baseURL,
      apiKey,
      // Newer OpenAI models reject `max_tokens`, also at other hosts. Many servers support nothing else.
      async fetch(_, init = {}) {
        const first = isOpenAi ? undefined : await post(init);
        if (first !== undefined && !(await rejectsMaxTokens(first))) return first;
        const { max_tokens, ...body } = JSON.parse(init.body as string);
        return post({ ...init, body: JSON.stringify({ ...body, max_completion_tokens: max_tokens }) });
      },
    }).chatModel(name);
  } catch (error) {
    throw loadError(error);
  }
}

/** MUSTER_LLM_PRICE, as the option `prices` of a call. */
export function configuredPrices({ MUSTER_LLM_MODEL: name, MUSTER_LLM_PRICE: price }: Config): Record<string, Price> {
  if (name === undefined || price === undefined) return {};
  const [input, output] = price.split('/').map(Number) as [number, number];
  return { [name]: { input, output } };
}

const rejectsMaxTokens = async (response: Response): Promise<boolean> =>
  response.status === 400 && (await response.clone().text()).includes('max_completion_tokens');

/** Adds the fields that the provider package requires, and that some compatible servers omit. */
async function asMessage(response: Response): Promise<Response> {
  if (!response.ok) return response;
  const body = (await response.json()) as object;
  return Response.json({ type: 'message', usage: { input_tokens: 0, output_tokens: 0 }, ...body });
}
