// The screenshots of the dashboard.
import { agent, capability, connect, workflow } from 'muster';
import { z } from 'zod';
import { openAccess } from '../../../dist/core/access/open.js';
import { startApi } from '../../../dist/interfaces/api/api.js';

const QUESTIONS = {
  retries: 'How do retries back off?',
  budgets: 'What happens when a budget is spent?',
  locks: 'How are deadlocks between locks resolved?',
};

/** The research example with its scripted model, while one of three reports awaits its review. */
export async function dashboard(page, path) {
  // With a key, the example would call a real model.
  delete process.env.ANTHROPIC_API_KEY;
  delete process.env.OPENAI_API_KEY;
  const { research } = await import('../../../examples/research/workflow.mjs');
  const briefing = workflow('briefing', (_, flow) =>
    Promise.all(Object.entries(QUESTIONS).map(([topic, question]) => flow.task(topic, research, { question }))),
  );
  await withDashboard(agent('researcher', [briefing, research], { concurrency: 3 }), async (client, url) => {
    const { id } = await client.submit(briefing, {}, { budget: { usd: 0.25 }, labels: { team: 'docs' } });
    await page.setViewportSize({ width: 1440, height: 860 });
    await page.goto(`${url}/runs/${id}`);
    const reviews = page.getByRole('treeitem', { name: /^review/ });
    await reviews.nth(2).waitFor();
    for (const task of (await client.tasks({ capability: 'research' })).slice(1))
      while (!(await client.approve(task.id))) await page.waitForTimeout(50);
    await page.getByText('2 completed').waitFor();
    await page.getByRole('definition').getByRole('link').first().click();
    await page.waitForTimeout(1000);
    await page.screenshot({ path });
  });
}

/** Dead letters of three kinds: exhausted attempts, an error that is not retryable, and invalid input. */
export async function failures(page, path) {
  const invoice = capability('send-invoice', { retry: { base_ms: 500 } }).handle(() => {
    throw Object.assign(new Error('The mail server responded with 503'), { code: 'MAIL_UNAVAILABLE' });
  });
  const charge = capability('charge-card').handle(() => {
    throw Object.assign(new Error('The bank declined the card'), { code: 'CARD_DECLINED', retryable: false });
  });
  const ship = capability('ship-order', { input: z.object({ order: z.int(), postcode: z.string() }) }).handle(() => {});
  await withDashboard(agent('orders', [invoice, charge, ship], { concurrency: 4 }), async (client, url) => {
    const tasks = await Promise.all([
      ...[1041, 1042, 1045, 1046].map((order) => client.submit('send-invoice', { order, currency: 'EUR' })),
      ...[1043, 1047].map((order) => client.submit('charge-card', { order, cents: 4900 })),
      client.submit('ship-order', { order: 1044, postcode: 10115 }),
    ]);
    await Promise.all(tasks.map((task) => client.outcome(task)));
    await page.setViewportSize({ width: 1280, height: 800 });
    await page.goto(`${url}/failures`);
    await page.getByRole('heading', { name: '7 tasks failed, from 3 causes.' }).waitFor();
    await page.getByRole('button', { name: 'Replay 4 tasks' }).waitFor();
    await page.waitForTimeout(1000);
    await page.screenshot({ path });
  });
}

async function withDashboard(definition, show) {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  const { config, ports } = client.instance;
  const noKeys = { find: async () => undefined, list: async () => [] };
  const authenticator = openAccess(config, noKeys, ports.clock, true);
  const api = await startApi(client, { host: '127.0.0.1', port: 0, authenticator });
  const running = await definition.start(client);
  try {
    await show(client, `${api.url}/ui`);
  } finally {
    await running.stop();
    await api.stop();
    await client.close();
  }
}
