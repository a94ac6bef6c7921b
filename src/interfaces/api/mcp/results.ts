// The results of MCP tools.
import type { CallToolResult } from '@modelcontextprotocol/server';

/** Structured content, and the same as JSON text for clients that read only text. */
export function structured(value: unknown): CallToolResult {
  const text = JSON.stringify(value);
  // Parsed again to drop undefined fields, which JSON cannot represent.
  return { content: [{ type: 'text', text }], structuredContent: JSON.parse(text) };
}

export const toolError = (text: string): CallToolResult => ({ content: [{ type: 'text', text }], isError: true });
