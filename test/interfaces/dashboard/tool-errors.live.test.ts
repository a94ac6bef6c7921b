// A tool that throws in a task that completes, and the list of executions on a phone, in a real browser.
import { generateText, stepCountIs } from 'ai';
import { agent, connect, workflow } from 'muster';
import { durable } from 'muster/ai';
import { scripted, toolOf } from '../../integrations/ai/scripted.js';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../../support/browser.js';
import { serving } from '../../support/http.js';

const ERROR = 'the bank <b>declined</b> the refund';

const support = workflow('support', async (input, flow) => {
  const ai = durable(flow);
  const model = scripted(({ question, results }) =>
    results.length === 0 && /refund/.test(question) ? [['refund', {}]] : 'Sorry.',
  );
  const refund = toolOf(async () => {
    // Its bar must be the longest of the timeline.
    await flow.sleep('bank', 400);
    throw new Error(ERROR);
  });
  const prompt = Object(input).question;
  await generateText({ model: ai.model(model), tools: ai.tools({ refund }), stopWhen: stepCountIs(3), prompt });
});

describeInBrowser('a tool error', () => {
  it('leads from Now through the list to the timeline and the log', async () => {
    const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    const [http, browser, ann] = await Promise.all([
      serving(client),
      openBrowser(),
      agent('ann', [support]).start(client),
    ]);
    try {
      const { page, faults } = await visit(browser, `${http.api.url}/ui`, { viewport: { width: 390, height: 844 } });
      const asked = await Promise.all(
        ['I want a refund', 'Where is my order?'].map((question, i) =>
          client.submit('support', { question }, { labels: { customer: `c${i}` } }),
        ),
      );
      await Promise.all(asked.map((task) => client.result(task)));
      const need = page.getByRole('listitem').filter({ hasText: '1 tool call of support failed' });
      await need.getByRole('link', { name: 'View' }).click();
      await page.getByText(`tool error in refund: ${ERROR}`).waitFor();
      expect(await page.locator('tbody tr').count()).toBe(1);

      await page.goto(`${http.api.url}/ui/work`);
      const row = page.getByRole('row').filter({ hasText: 'I want a refund' });
      await row.waitFor();
      expect((await row.innerText()).replace(/\s+/g, ' ')).toMatch(
        new RegExp(
          `^support ${asked[0]!.id} question: I want a refund tool error in refund: .* completed .*customer=c0`,
        ),
      );
      expect(await inaccessible(page)).toEqual([]);

      await page.setViewportSize({ width: 1280, height: 800 });
      await row.getByRole('link', { name: 'support' }).click();
      await page.getByRole('region', { name: 'Logs' }).getByText(`tool error in refund: ${ERROR}`).waitFor();
      const tool = page.getByRole('treeitem').filter({ hasText: 'tool: refund' });
      const [note, bar] = await Promise.all(
        [tool.getByText(ERROR), tool.locator('.span').first()].map((one) => one.boundingBox()),
      );
      expect(note!.x + note!.width <= bar!.x || note!.x >= bar!.x + bar!.width).toBe(true);
      expect([await inaccessible(page), faults]).toEqual([[], []]);
    } finally {
      await Promise.all([browser.close(), http.stop(), ann.stop()]);
      await client.close();
    }
  });
});
