// The checkpointer conformance tests of LangGraph.js.
import { deltaChannelHistoryTests, validate } from '@langchain/langgraph-checkpoint-validation';
import type { Client } from '../../../src/app/client/client.js';
import { MusterSaver } from '../../../src/integrations/langgraph/index.js';

export function testSaver(open: () => Promise<{ readonly client: Client; close(): Promise<unknown> }>): void {
  // Only vitest has this function. Here its message ends the test.
  (expect as { soft?: unknown }).soft ??= expect;
  let opened: Awaited<ReturnType<typeof open>> | undefined;
  const initializer = {
    checkpointerName: 'muster',
    async createCheckpointer() {
      opened ??= await open();
      return new MusterSaver(opened.client);
    },
    async destroyCheckpointer(saver: MusterSaver) {
      const { graphs } = opened!.client.instance.ports;
      for (const thread of await graphs.threads(0, 1000)) await saver.deleteThread(thread);
    },
  };
  afterAll(() => opened?.close());
  validate(initializer);
  deltaChannelHistoryTests(initializer);
}
