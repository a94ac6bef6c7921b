// The errors of tool calls that a task keeps. The model receives such an error, so the task itself may complete.
import { errorMessage } from '../../../../base/errors/record.js';
import { redactText } from '../../../../base/telemetry/redact.js';

/** Starts every line, so a search for it finds all tasks with such errors. */
export const TOOL_ERROR = 'tool error';
/** The latest distinct lines that a task keeps. add-tool-error.lua has the same limit. */
export const MAX_TOOL_ERRORS = 10;
const MAX_LINE = 300;

/** One redacted line of valid Unicode. */
export const toolErrorLine = (tool: string, error: unknown): string =>
  `${TOOL_ERROR} in ${tool}: ${redactText(errorMessage(error))}`
    .replace(/\s+/g, ' ')
    .slice(0, MAX_LINE)
    .replace(/\p{Surrogate}/gu, '\ufffd')
    .trim();
