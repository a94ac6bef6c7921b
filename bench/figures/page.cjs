// The dashboard in Debian's Chromium: the time to first content, and the API's load from open tabs.
const { existsSync } = require('node:fs');
const { delimiter, join } = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');
const { chromium } = require('playwright-core');
const { absolute } = require('../rounds.cjs');

const WAITING = 100_000;
const TABS = 20;
const IDLE_MS = 15_000;
const ARGUMENTS = ['--no-sandbox', '--disable-gpu', '--disable-background-networking', '--disable-component-update'];

function openBrowser() {
  const folders = process.env.PATH.split(delimiter);
  // `npm run test:integration` installs the second.
  const found = ['chromium', 'chromium-headless-shell'].flatMap((name) => folders.map((folder) => join(folder, name)));
  const executablePath = found.find((file) => existsSync(file));
  if (executablePath === undefined) throw new Error('No Chromium is installed: apt-get install chromium');
  return chromium.launch({ executablePath, args: ARGUMENTS });
}

/** The time from navigation to the headline, with 100,000 waiting tasks; then the API's CPU time with 20 idle tabs. */
async function page(world) {
  const stage = world.stage();
  const settings = world.settings('bench-page');
  await stage.start('manager', 'muster/manager.cjs', settings);
  const agent = await stage.start('agent', 'muster/agent.cjs', settings);
  await agent.ask('join', 'counter', ['bench-count'], {});
  await agent.ask('leave');
  const client = await stage.start('client', 'muster/client.cjs', settings);
  await client.ask('fill', world.quick ? WAITING / 10 : WAITING, 500);
  const api = await stage.start('api', 'muster/api.cjs', settings);
  const url = `${await api.ask('url')}/ui`;
  const browser = await openBrowser();
  try {
    const shown = [];
    for (let i = 0; i <= world.rounds; i++) {
      const tab = await browser.newPage();
      const began = performance.now();
      await tab.goto(url);
      await tab.getByRole('heading', { level: 1 }).waitFor();
      // The first one starts the browser's own processes.
      if (i > 0) shown.push(performance.now() - began);
      await tab.close();
    }
    const tabs = [];
    for (let i = 0; i < TABS; i++) {
      const tab = await browser.newPage();
      await tab.goto(url);
      await tab.getByRole('heading', { level: 1 }).waitFor();
      tabs.push(tab);
    }
    const share = async () => {
      const before = await api.ask('cpu');
      await sleep(IDLE_MS);
      return ((await api.ask('cpu')) - before) / (IDLE_MS * 10);
    };
    const withTabs = await share();
    for (const tab of tabs) await tab.close();
    const extra = { without_tabs: await share() };
    return [
      absolute({ figure: 'page-open', unit: 'ms', muster: shown, target: 1000 }),
      absolute({ figure: 'page-tabs-20', unit: '% of a core', muster: [withTabs], target: 5, extra }),
    ];
  } finally {
    await browser.close();
  }
}

module.exports = { page };
