// The workflow parallel-documentation, with the agent that does its work.
import { readFile } from 'node:fs/promises';
import { referenceAgents } from '../../../samples/src/agents.js';
import { parallelDocumentationContract } from '../../../samples/src/workflows/parallel-documentation.js';
import type { RunningAgent } from '../../../src/app/agent/agent.js';
import { world } from '../../support/world.js';
import { aDirectory } from './support.js';

it('writes all parts concurrently, and a table of contents', async () => {
  const w = await world({ settings: { WORKSPACE_DIR: await aDirectory() } });
  let running: RunningAgent | undefined;
  try {
    await w.manager();
    await w.join('orchestrator', referenceAgents.get('orchestrator')!.definition.offers);
    const writer = referenceAgents.get('documentation')!.definition;
    let [begun, allBegun] = [0, (): void => undefined];
    const all = new Promise<void>((resolve) => {
      allBegun = resolve;
    });
    // Each of the three parts waits until the others have begun, too.
    for (const offer of writer.offers) {
      const { invoke } = offer;
      jest.spyOn(offer, 'invoke').mockImplementation(async (input, context) => {
        begun += 1;
        if (begun === 3) allBegun();
        await all;
        return invoke(input, context);
      });
    }
    running = await writer.start(await w.connect(writer.id));
    const { index, pages } = await w.client.result(await w.client.submit(parallelDocumentationContract, {}));
    expect(pages).toBe(5);
    const text = await readFile(index, 'utf8');
    for (const part of ['User guide', 'Deployment guide', 'API reference']) expect(text).toContain(`## [${part}](`);
    expect(begun).toBe(3);
  } finally {
    await running?.stop();
    await w.close();
  }
}, 120_000);
