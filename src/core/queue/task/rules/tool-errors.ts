// The errors of tool calls that a task keeps. The model receives such an error, so the task itself may complete.
// Warnings about its code share that list, and differ by their prefix.
import { errorMessage } from '../../../../base/errors/record.js';
import { redactText } from '../../../../base/telemetry/redact.js';

/** Starts every line, so a search for it finds all tasks with such errors. */
export const TOOL_ERROR = 'tool error';
/** The latest distinct lines that a task keeps. add-tool-error.lua has the same limit. */
export const MAX_TOOL_ERRORS = 10;
const MAX_LINE = 300;

const WARNING = 'warning: ';

/** One redacted line of valid Unicode. */
const lineOf = (text: string): string =>
  text
    .replace(/\s+/g, ' ')
    .slice(0, MAX_LINE)
    .replace(/\p{Surrogate}/gu, '\ufffd')
    .trim();

export const toolErrorLine = (tool: string, error: unknown): string =>
  lineOf(`${TOOL_ERROR} in ${tool}: ${redactText(errorMessage(error))}`);

export const warningLine = (warning: string): string => lineOf(WARNING + redactText(warning));

/** The fields of a task for its stored lines. */
export function splitLines(stored: string | undefined): { tool_errors?: string[]; warnings?: string[] } | undefined {
  if (stored === undefined) return undefined;
  const lines = stored.split('\n');
  const errors = lines.filter((line) => !line.startsWith(WARNING));
  const warnings = lines.filter((line) => line.startsWith(WARNING)).map((line) => line.slice(WARNING.length));
  return { ...(errors.length > 0 && { tool_errors: errors }), ...(warnings.length > 0 && { warnings }) };
}
