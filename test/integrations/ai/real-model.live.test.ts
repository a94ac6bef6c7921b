// An agent is killed while a real model writes (`npm run test:model`).
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { world } from '../../support/world.js';
import { describeWithModel, LONG_ANSWER, REFUND, SERVER, streamedText, untilText } from './real-model.js';

describeWithModel('a real model', () => {
  it('is asked again only for the answer that a kill has interrupted', async () => {
    const w = await world();
    const effects: unknown[] = [];
    const given = JSON.stringify({ ...SERVER, settings: w.settings });
    const start = (): ChildProcess =>
      fork(join(__dirname, 'real-model-agent.mjs'), [given], { execArgv: [] }).on('message', (effect) =>
        effects.push(effect),
      );
    let child = start();
    const kill = async (): Promise<unknown> => child.kill('SIGKILL') && once(child, 'exit');
    try {
      await w.manager();
      const { id } = await w.client.submit('support', { messages: REFUND, prompt: LONG_ANSWER });
      await untilText(w.client, id);
      await kill();
      child = start();
      const story = await w.client.result(id);
      expect(effects).toEqual(['decision', 'refund', 'story', 'story']);
      expect((await streamedText(w.client, id)).join('')).toBe(story);
    } finally {
      await kill();
      await w.close();
    }
  });
});
