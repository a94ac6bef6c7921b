// Reads the usage, the model and the service tier from a provider's own response. Provider packages drop some of it,
// such as OpenAI's audio tokens, and all of it if a stream breaks off.
import { propertyOf } from '../../base/errors/record.js';
import type { Model, ModelRequest, Part } from './protocol.js';

export interface Report {
  /** In the provider's format. */
  usage?: object;
  modelId?: string;
  tier?: string;
}

/** The Gemini API has `serviceTier`, and Vertex AI has a `trafficType` such as 'ON_DEMAND_PRIORITY'. */
function googleTierIn(usage: unknown): string | undefined {
  const named = propertyOf(usage, 'serviceTier') ?? propertyOf(usage, 'trafficType');
  if (typeof named !== 'string') return undefined;
  return /(flex|priority)$/i.exec(named)?.[0].toLowerCase() ?? 'standard';
}

/**
 * Returns a model that behaves like `model`, and a report that fills as its response arrives. Its stream is only async
 * iterable, for withTimeout().
 */
export function reporting(model: Model): { readonly model: Model; readonly report: Report } {
  const report: Report = {};
  const read = (event: unknown): void => {
    const body = propertyOf(event, 'message') ?? propertyOf(event, 'response') ?? event;
    const usage = propertyOf(body, 'usage') ?? propertyOf(body, 'usageMetadata');
    const modelId = propertyOf(body, 'model') ?? propertyOf(body, 'modelVersion');
    const given = Object.entries(Object(usage)).filter(([, value]) => value !== null);
    if (given.length > 0) report.usage = { ...report.usage, ...Object.fromEntries(given) };
    if (typeof modelId === 'string' && modelId !== '') report.modelId = modelId;
    const tier = propertyOf(body, 'service_tier') ?? googleTierIn(usage);
    if (typeof tier === 'string') report.tier = tier;
  };
  const reader: Model = {
    specificationVersion: model.specificationVersion,
    provider: model.provider,
    modelId: model.modelId,
    get supportedUrls() {
      return model.supportedUrls;
    },
    async doGenerate(request) {
      const result = await model.doGenerate(request);
      read(propertyOf(propertyOf(result, 'response'), 'body'));
      return result;
    },
    async doStream(request: ModelRequest) {
      const result = (await model.doStream({ ...request, includeRawChunks: true } as never)) as {
        stream: ReadableStream<Part>;
      };
      const source = result.stream.getReader();
      const next = async () => {
        for (;;) {
          const found = await source.read();
          if (found.value?.type !== 'raw') return found;
          read(found.value.rawValue);
          if (request.includeRawChunks) return found;
        }
      };
      const stream = { [Symbol.asyncIterator]: () => ({ next, return: () => source.cancel() }) };
      return { ...result, stream };
    },
  };
  return { model: reader, report };
}
