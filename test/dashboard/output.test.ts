// The output and the log of a task on the dashboard, in a real browser.
import { EventEmitter, once } from 'node:events';
import { agent, capability, connect } from 'muster';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../support/browser.js';
import { serving } from '../support/http.js';

const MARKUP = '<img src=x onerror=alert(1)>';

describeInBrowser('the task panel', () => {
  it('shows output and log lines as they arrive, as text, without the output of a failed attempt', async () => {
    const gate = new EventEmitter();
    const write = capability('write').handle(async (_, { emit, log, attempt }) => {
      log.info(`asking ${MARKUP}`, { model: 'small', max_tokens: 500 });
      if (attempt === 1) {
        await emit('A wrong start');
        await once(gate, 'fail');
        log.error(new Error('the provider is overloaded'));
        throw new Error('overloaded');
      }
      for (const chunk of ['The answer ', `is ${MARKUP}.`, { source: 'wiki' }]) await emit(chunk);
    });
    const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    const [http, browser, ann] = await Promise.all([
      serving(client),
      openBrowser(),
      agent('ann', [write]).start(client),
    ]);
    try {
      const { id } = await client.submit('write', {}, { retry: { base_ms: 1, cap_ms: 1 } });
      const { page, faults } = await visit(browser, `${http.api.url}/ui/runs/${id}`);
      const [output, logs] = ['Output', 'Logs'].map((name) => page.getByRole('region', { name }));
      await output!.getByText('A wrong start').waitFor();
      await logs!.getByText(`asking ${MARKUP}`).waitFor();
      gate.emit('fail');
      await output!.getByText('wiki').waitFor();
      await logs!.getByText('Attempt 2 on ann').waitFor();
      expect(await output!.textContent()).toBe(`The answer is ${MARKUP}.\n{"source":"wiki"}\n`);
      expect([await inaccessible(page), faults]).toEqual([[], []]);
    } finally {
      gate.emit('fail');
      await Promise.all([browser.close(), http.stop(), ann.stop()]);
      await client.close();
    }
  });
});
