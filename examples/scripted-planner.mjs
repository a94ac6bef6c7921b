// Stands in for a language model in planner.mjs. It is not a model: it returns a fixed plan and a fixed summary.
const plan = {
  explanation: 'Test PR 42, and deploy it if the tests pass.',
  steps: {
    tests: { task: 'check-pr', input: { pr: 42 } },
    deploy: { task: 'release-pr', input: { pr: 42 }, when: '${steps.tests.passed}' },
  },
};

export const scriptedPlanner = {
  specificationVersion: 'v3',
  provider: 'example',
  modelId: 'scripted',
  supportedUrls: {},
  async doGenerate({ prompt }) {
    const isPlanning = prompt[0].content.includes('Capabilities');
    return {
      content: [{ type: 'text', text: isPlanning ? JSON.stringify(plan) : 'The tests passed, and PR 42 is deployed.' }],
      finishReason: { unified: 'stop', raw: 'stop' },
      usage: { inputTokens: { total: 0 }, outputTokens: { total: 0 } },
      warnings: [],
    };
  },
};
