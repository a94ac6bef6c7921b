// The official MCP client, in both revisions of the protocol.
import { type CallToolResult, Client, type Transport } from '@modelcontextprotocol/client';

/** 2025: uses the `initialize` handshake. 2026: each request carries its version. */
export const REVISIONS = { '2025': 'legacy', '2026': { pin: '2026-07-28' } } as const;
export type Revision = keyof typeof REVISIONS;

export interface ToolCaller {
  readonly client: Client;
  /** Calls a tool that succeeds. The response text must equal its structured content. */
  // biome-ignore lint/suspicious/noExplicitAny: what the tool answered, as the test expects it.
  call(name: string, given: object): Promise<any>;
  /** Calls a tool that fails, and resolves to its error message. */
  refused(name: string, given: object): Promise<string>;
}

export async function callerOver(transport: Transport, revision: Revision, name = 'test'): Promise<ToolCaller> {
  const client = new Client({ name, version: '1.0.0' }, { versionNegotiation: { mode: REVISIONS[revision] } });
  await client.connect(transport);
  const ask = async (tool: string, given: object): Promise<CallToolResult & { readonly said: string }> => {
    const answer = (await client.callTool({ name: tool, arguments: { ...given } })) as CallToolResult;
    const [content] = answer.content;
    if (content?.type !== 'text') throw new Error(`${tool} answered no text: ${JSON.stringify(answer)}`);
    return { ...answer, said: content.text };
  };
  return {
    client,
    async call(tool, given) {
      const { isError, structuredContent, said } = await ask(tool, given);
      if (isError === true) throw new Error(`${tool}: ${said}`);
      expect(JSON.parse(said)).toEqual(structuredContent);
      return structuredContent;
    },
    async refused(tool, given) {
      const { isError, structuredContent, said } = await ask(tool, given);
      expect([isError, structuredContent]).toEqual([true, undefined]);
      return said;
    },
  };
}
