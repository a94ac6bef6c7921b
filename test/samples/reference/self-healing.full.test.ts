// The workflow self-healing, on sites that are really broken.
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { z } from 'zod';
import { referenceAgents } from '../../../samples/src/agents.js';
import { deploySiteContract, repairSiteContract } from '../../../samples/src/capabilities.js';
import { stopDeployments } from '../../../samples/src/sites.js';
import { selfHealingContract, type selfHealingInput } from '../../../samples/src/workflows/self-healing.js';
import { type World, world } from '../../support/world.js';
import { aTarget, configured } from './projects.js';
import { aDirectory, aRepository } from './support.js';

jest.setTimeout(240_000);

let w: World;
let infrastructure: Awaited<ReturnType<World['join']>>;
const offersOf = (id: string) => referenceAgents.get(id)!.definition.offers;
beforeEach(async () => {
  w = await world({ settings: { WORKSPACE_DIR: await aDirectory() }, random: () => 0 });
  await w.manager();
  for (const id of ['orchestrator', 'feature-dev', 'cicd']) await w.join(id, offersOf(id));
  infrastructure = await w.join('infrastructure', offersOf('infrastructure'));
});
afterEach(async () => {
  await w.close();
  await stopDeployments();
});

const heal = async (input: z.input<typeof selfHealingInput>) =>
  w.client.result(await w.client.submit(selfHealingContract, input));

it.each([
  ['process', 'restart', /restarting its process/, /ended: SIGKILL/],
  ['file', 'restore_files', /restoring its files/, /changed or deleted after the deployment, such as index\.html/],
  ['release', 'roll_back', /the earlier release/, /removed 1 files from the site, such as style\.css/],
] as const)('heals the demo site after damage to its %s', async (damage, repair, helped, cause) => {
  const healed = await heal({ damage });
  expect(healed).toMatchObject({ status: 'healed', repairs: [{ repair, cause: expect.stringMatching(cause) }] });
  expect(healed.summary).toMatch(helped);
  expect((await fetch(`${healed.url}style.css`)).status).toBe(200);
  expect(await (await fetch(healed.url!)).text()).toContain('Apples');
  const { findings } = await w.client.sessions.at(healed.session!).findings();
  expect(findings.map(({ by }) => by).sort()).toEqual(['cicd', 'feature-dev', 'infrastructure']);
  expect(await w.client.sessions.get(healed.session!)).toMatchObject({ state: 'completed', outcome: healed.summary });
});

it('reports a healthy site, and escalates to a person when no repair helps', async () => {
  const repo = await aRepository({ 'site/index.html': 'home' });
  const site = await w.client.result(await w.client.submit(deploySiteContract, { repo, head: 'main', name: 'home' }));
  expect(await heal({ site: 'home' })).toMatchObject({ status: 'healthy', session: null });
  // A folder replaces the page, so its file cannot be written.
  await rm(join(site.directory, 'index.html'));
  await rm(site.directory, { recursive: true });
  await writeFile(site.directory, '');
  const left = await heal({ site: 'home' });
  expect(left).toMatchObject({ status: 'needs_person', repairs: [{ repair: 'restore_files' }] });
  expect(left.summary).toMatch(
    /A person is needed: http.* is not healthy\. \/: the status is 404\. Tried: restoring its files/,
  );
  expect(await heal({ site: 'nowhere' })).toMatchObject({
    status: 'needs_person',
    url: null,
    summary: expect.stringContaining('serves no site named "nowhere"'),
  });
});

it('completes its session, too, if the site is gone after a repair', async () => {
  await infrastructure.stop();
  const removing = repairSiteContract.handle(async () => {
    await rm(join(w.client.instance.config.WORKSPACE_DIR, 'muster-sites'), { recursive: true });
    throw new Error('no disk');
  });
  const others = offersOf('infrastructure').filter(({ name }) => name !== removing.name);
  await w.join('infrastructure', [...others, removing]);
  const left = await heal({ damage: 'file' });
  expect(left).toMatchObject({ status: 'needs_person', url: null, session: expect.any(String) });
  expect(await w.client.sessions.get(left.session!)).toMatchObject({ state: 'completed', outcome: left.summary });
});

it("heals a site that the project's command deploys by a rollback, and only if one is possible", async () => {
  const { commands, directory, page } = await aTarget();
  const repo = await aRepository({ ...configured(commands), 'page.txt': 'good 1' }, { 'page.txt': 'good 2' });
  for (const head of ['main~1', 'main'])
    await w.client.result(await w.client.submit(deploySiteContract, { repo, head, name: 'shop' }));
  await writeFile(join(directory, 'page'), 'damaged');
  expect(await heal({ site: 'shop' })).toMatchObject({
    status: 'healed',
    url: null,
    repairs: [{ repair: 'roll_back' }],
  });
  expect(await page()).toBe('good 1');
  await writeFile(join(directory, 'page'), 'damaged');
  expect(await heal({ site: 'shop' })).toMatchObject({
    status: 'needs_person',
    summary: expect.stringMatching(/shop is not healthy.*Nothing was rolled back/),
  });
});
