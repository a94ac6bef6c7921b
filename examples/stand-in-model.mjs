// A scripted stand-in for a language model, so that the examples run without a key or a network. It calls the given
// tools, one per round, and then quotes the last result.
export function standInModel(...calls) {
  const model = {
    specificationVersion: 'v3',
    provider: 'stand-in',
    modelId: 'scripted',
    supportedUrls: {},
    calls: 0,
    async doGenerate({ prompt }) {
      model.calls += 1;
      const results = prompt.filter(({ role }) => role === 'tool');
      const [toolName, input] = calls[results.length] ?? [];
      const output = results.at(-1)?.content[0].output.value;
      const part = toolName
        ? { type: 'tool-call', toolCallId: `call_${results.length}`, toolName, input: JSON.stringify(input) }
        : { type: 'text', text: `Done: ${output}` };
      return {
        content: [part],
        finishReason: { unified: toolName ? 'tool-calls' : 'stop' },
        usage: { inputTokens: { total: 100 }, outputTokens: { total: 20 } },
        warnings: [],
      };
    },
  };
  return model;
}
