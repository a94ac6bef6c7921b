// The output and the log of a task on the dashboard, in a real browser.
import { EventEmitter, once } from 'node:events';
import { agent, capability, connect } from 'muster';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../../support/browser.js';
import { serving } from '../../support/http.js';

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
      expect(await output!.locator('p, pre').allTextContents()).toEqual([
        `The answer is ${MARKUP}.`,
        '{"source":"wiki"}',
      ]);
      await page.getByRole('button', { name: 'History', exact: true }).click();
      const history = page.getByRole('region', { name: 'History' });
      await history.getByText('attempt 1 failed: overloaded').waitFor();
      await history.getByText('Nothing is open.').waitFor();
      expect([await inaccessible(page), faults]).toEqual([[], []]);
    } finally {
      gate.emit('fail');
      await Promise.all([browser.close(), http.stop(), ann.stop()]);
      await client.close();
    }
  });

  it('renders the chunks of a model as a message, with safe links, and shows them raw on request', async () => {
    const call = (toolCallId: string, toolName: string) => ({
      type: 'tool-input-available',
      toolCallId,
      toolName,
      input: { order: 17 },
    });
    const chunks = [
      { type: 'start-step' },
      { type: 'reasoning-delta', id: 'r', delta: 'Look it up.' },
      call('a', 'lookUp'),
      call('b', 'refund'),
      { type: 'text-delta', id: 't', delta: `**Sorry** ${MARKUP}` },
      { type: 'text-delta', id: 't', delta: 'Searching.', under: 'a' },
      { type: 'data-agent', id: 'odd', data: { parts: [null, { type: 'text', text: {} }] } },
      { type: 'data-approval', id: 'b', data: { toolCallId: 'b', state: 'approved' } },
      { type: 'tool-output-available', toolCallId: 'a', output: 'shipped' },
      { type: 'tool-output-error', toolCallId: 'b', errorText: 'declined' },
      { type: 'source-url', sourceId: '1', url: 'https://shop.example/terms', title: 'Terms' },
      { type: 'source-url', sourceId: '2', url: 'javascript:alert(1)', title: { not: 'a string' } },
      { type: 'file', mediaType: 'text/html', url: 'data:text/html;base64,PGI+' },
      { type: 'data-omitted', data: { reason: 'It was too large.' } },
    ];
    const answer = capability('answer').handle(async (_, { emit }) => {
      for (const chunk of chunks) await emit(chunk);
    });
    const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    const [http, browser, ann] = await Promise.all([
      serving(client),
      openBrowser(),
      agent('ann', [answer]).start(client),
    ]);
    try {
      const { id } = await client.submit('answer', {});
      const { page, faults } = await visit(browser, `${http.api.url}/ui/runs/${id}`);
      const output = page.getByRole('region', { name: 'Output' });
      await output.getByText('Omitted: It was too large.').waitFor();
      await output.getByText(`**Sorry** ${MARKUP}`).waitFor();
      expect(await output.locator('.tool').allTextContents()).toEqual([
        ' lookUp {"order":17}Sub-agentSearching.shipped',
        ' refund {"order":17}Approveddeclined',
      ]);
      const links = await output.getByRole('link').all();
      expect(await Promise.all(links.map((link) => link.getAttribute('href')))).toEqual([
        'https://shop.example/terms',
        'data:application/octet-stream;base64,PGI+',
      ]);
      expect(await output.textContent()).not.toContain('toolCallId');
      expect(await inaccessible(page)).toEqual([]);
      await page.getByRole('button', { name: 'Show raw chunks' }).click();
      await output.getByText('toolCallId').waitFor();
      expect((await output.textContent())!.split('\n').map((line) => JSON.parse(line))).toEqual(chunks);
      expect(faults).toEqual([]);
    } finally {
      await Promise.all([browser.close(), http.stop(), ann.stop()]);
      await client.close();
    }
  });
});
