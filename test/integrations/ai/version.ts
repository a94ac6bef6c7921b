/** The major version of the AI SDK that `import 'ai'` loads in this Jest project (jest.config.cjs). */
export const AI_VERSION = (globalThis as { MUSTER_TEST_AI_VERSION?: 6 }).MUSTER_TEST_AI_VERSION ?? 7;

/** How the AI SDK describes a tool's error to the model. */
export const errorText = (error: Error): string => (AI_VERSION === 6 ? error.message : String(error));
