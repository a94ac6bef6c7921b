// Describes exposed capabilities as MCP tools, and their tasks as tool results.
import type { CallToolResult, Tool } from '@modelcontextprotocol/server';
import { intendedSchema } from '../../../base/json/intended-schema.js';
import type { Schema } from '../../../base/json/schema-keywords.js';
import { isFinal, type Task } from '../../../core/tasks/contract.js';
import { type ExposedCapability, publicError } from '../../../modules/tenancy/exposure/rules.js';
import { ArgumentConverter } from './arguments.js';
import { structured, toolError } from './results.js';
import { inputSchemaOf, isWrapped, objectWith } from './schemas.js';

/** Capability names have no capital letters, so these cannot collide with one. */
export const GET_RESULT = 'getTaskResult';
export const CANCEL = 'cancelTask';
/** Keeps the tool that started a task, since a handoff changes its capability. */
export const TOOL_LABEL = 'mcp.tool';

export function toolOf({ name, description, parameters, result = {} }: ExposedCapability): Tool {
  return {
    name,
    // Some providers reject an empty description.
    description: description || `Runs ${name}.`,
    inputSchema: inputSchemaOf(parameters),
    outputSchema: outputSchemaOf(result),
  };
}

const OF_TASK: Tool['inputSchema'] = {
  type: 'object',
  properties: { task_id: { type: 'string' } },
  required: ['task_id'],
};

export const TASK_TOOLS: readonly Tool[] = [
  {
    name: GET_RESULT,
    description: "Waits for a task whose status was 'working'. Call it again while the status stays 'working'.",
    inputSchema: OF_TASK,
    outputSchema: outputSchemaOf({}),
    annotations: { readOnlyHint: true },
  },
  {
    name: CANCEL,
    description: 'Cancels a task that you started. A task that has already finished keeps its result.',
    inputSchema: OF_TASK,
    outputSchema: outputSchemaOf({}),
    annotations: { idempotentHint: true },
  },
];

/** The input of the capability for the arguments of a call. */
export function inputOf({ parameters }: ExposedCapability, sent: Readonly<Record<string, unknown>>): unknown {
  const given = new ArgumentConverter(intendedSchema(inputSchemaOf(parameters)), true).convert(sent);
  return isWrapped(parameters) ? given.input : given;
}

/** The result is one field, since a call that returns before its task has finished must match the schema too. */
function outputSchemaOf(result: Schema): NonNullable<Tool['outputSchema']> {
  const description = `working: the task continues. Do not repeat the call; pass task_id to ${GET_RESULT}.`;
  return {
    ...objectWith('result', result, {
      task_id: { type: 'string' },
      status: { type: 'string', enum: ['completed', 'working', 'cancelled'], description },
      next: { type: 'string' },
    }),
    required: ['task_id', 'status'],
  };
}

export const working = (id: string): CallToolResult =>
  structured({ task_id: id, status: 'working', next: `Call ${GET_RESULT} with this task_id to get the result.` });

export function resultOf(task: Task): CallToolResult {
  const { id, status, result } = task;
  if (!isFinal(status)) return working(id);
  if (status === 'completed') return structured({ task_id: id, status, result });
  const { code, message } = publicError(task, task.labels?.[TOOL_LABEL]);
  return toolError(`${code}: ${message} (task ${id})`);
}
