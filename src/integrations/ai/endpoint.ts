// Tells models apart by the server that answers them. The provider's name does not: it is 'openai' for every server
// that createOpenAI() addresses.
import { propertyOf } from '../../base/errors/record.js';
import { MAX_MODEL_NAME } from '../../core/policies/costs/contract.js';
import type { Model, NamedModel } from './protocol.js';

/**
 * The base URL, which the provider interface omits and provider packages keep in `config`. undefined for other models,
 * such as one that is wrapped in middleware.
 */
export function endpointOf(model: Pick<Model, 'modelId'>): string | undefined {
  const config = propertyOf(model, 'config');
  const [url, base] = [propertyOf(config, 'url'), propertyOf(config, 'baseURL') ?? propertyOf(config, 'baseUrl')];
  const given = url ?? base;
  try {
    const found = typeof given === 'function' ? given({ path: '', modelId: model.modelId }) : given;
    return typeof found === 'string' && URL.canParse(found) ? found : undefined;
  } catch {
    // A setting is missing, which the request itself reports.
    return undefined;
  }
}

/** Equal for models that give the same answers, as far as Muster can tell. */
export const identityOf = (model: NamedModel): unknown[] => [
  model.specificationVersion,
  model.provider,
  model.modelId,
  endpointOf(model) ?? null,
];

/** The name under which costs and events record the model. */
export const nameOf = ({ modelId }: NamedModel): string => modelId.slice(0, MAX_MODEL_NAME) || 'unnamed';
