// The agent card of an exposed capability.
import { AgentCard } from '@a2a-js/sdk';
import { digestOf } from '../../base/json/digest.js';
import type { ExposedCapability } from '../../features/exposure/rules.js';
import { inputModes } from './parts.js';

/** A2A has no field for the schemas of a skill, so the card carries them in an extension. */
const SCHEMAS_EXTENSION = 'urn:muster:a2a:schemas:1';

/** `url`: the JSON-RPC endpoint. */
export function cardOf({ name, parameters, result, tags = [], ...rest }: ExposedCapability, url: string): AgentCard {
  const description = rest.description ?? name;
  const schemas = { input: parameters, output: result };
  const extension = { uri: SCHEMAS_EXTENSION, description: 'JSON Schemas of the input and result.', params: schemas };
  return AgentCard.fromJSON({
    name,
    description,
    version: digestOf(schemas).slice(0, 12),
    supportedInterfaces: [{ url, protocolBinding: 'JSONRPC', protocolVersion: '1.0' }],
    capabilities: { streaming: true, pushNotifications: false, extensions: [extension] },
    securitySchemes: { bearer: { httpAuthSecurityScheme: { scheme: 'Bearer' } } },
    securityRequirements: [{ schemes: { bearer: { list: [] } } }],
    defaultInputModes: inputModes(parameters),
    defaultOutputModes: ['application/json', 'text/plain'],
    skills: [{ id: name, name, description, tags: tags.length > 0 ? tags : [name] }],
  });
}
