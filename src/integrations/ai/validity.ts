// Checks an answer against the JSON Schemas of its request.
import { compileSchema } from '../../base/json/schema.js';
import { type Answer, type ModelRequest, textOf, toolCallsIn } from './protocol.js';

/** Whether the tool calls match their tools, and a final answer matches the response format. A refusal is valid. */
export function isValid({ responseFormat, tools = [] }: ModelRequest, { content, finishReason }: Answer): boolean {
  if (finishReason.unified === 'content-filter') return true;
  const calls = toolCallsIn(content).filter(({ providerExecuted }) => providerExecuted !== true);
  if (calls.length > 0)
    return calls.every(({ toolName, input }) => {
      const tool = tools.find(({ name }) => name === toolName);
      if (tool?.type !== 'function') return tool !== undefined;
      return matches(String(input).trim() || '{}', tool.inputSchema as object);
    });
  if (responseFormat?.type !== 'json') return true;
  return matches(textOf(content), responseFormat.schema);
}

function matches(json: string, schema: object = {}): boolean {
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch {
    return false;
  }
  return compileSchema(JSON.stringify(schema))(value).length === 0;
}
