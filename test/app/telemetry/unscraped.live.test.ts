// What the CLI and other clients without metrics do is counted exactly once, summed over all scraped processes.
import { Registry } from 'prom-client';
import { connect } from '../../../src/app/client/connect.js';
import { metricsOf, startMetrics } from '../../../src/app/telemetry/metrics-endpoint.js';
import { capability } from '../../../src/index.js';
import { environmentOf, muster } from '../../interfaces/cli/terminal.js';
import { eventually } from '../../support/eventually.js';
import { serving } from '../../support/http.js';
import { type World, world } from '../../support/world.js';

let w: World;
let managers: Awaited<ReturnType<typeof startMetrics>>[];
beforeAll(async () => {
  w = await world();
  managers = await Promise.all([1, 2].map(async () => startMetrics((await w.manager()).instance, 0)));
});
afterAll(async () => {
  await Promise.all(managers.map((one) => one.close()));
  await w.close();
});

const scrape = (): Promise<string[]> => Promise.all(managers.map(async ({ url }) => (await fetch(url)).text()));
const total = (texts: readonly string[], series: string): number =>
  texts
    .flatMap((text) => text.split('\n'))
    .filter((line) => line.startsWith(series))
    .reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);

it('counts the submissions, replays and discards of the CLI', async () => {
  let isBroken = true;
  const handle = (): void => {
    if (isBroken) throw Object.assign(new Error('broken'), { retryable: false });
  };
  await w.join('worker', capability('work').handle(handle));
  const cli = async (line: string) =>
    expect(await muster(line.split(' '), environmentOf(w))).toMatchObject({ code: 0 });
  for (let i = 0; i < 3; i++) await cli('submit work --max-attempts 1');
  const { letters } = w.client.instance.ports;
  await eventually(
    () => letters.count(),
    (dead) => dead === 3,
  );
  isBroken = false;
  await cli('dlq discard --capability work --limit 1 --because obsolete');
  await cli('dlq replay --capability work');

  const names = ['tasks_submitted', 'letters_discarded', 'letters_redriven', 'tasks_redriven'];
  for (const texts of [await scrape(), await scrape()])
    expect(names.map((name) => total(texts, `muster_${name}_total{capability="work"`))).toEqual([3, 1, 2, 2]);
}, 60_000);

it('leaves the events of a client with metrics to that client', async () => {
  const later = { notBefore: new Date(Date.now() + 3_600_000) };
  const registry = new Registry();
  const hooked = await connect({ settings: w.settings, hooks: { metrics: registry } });
  await hooked.submit('own', 1, later);
  const served = await connect({ settings: w.settings });
  await served.submit('own', 2, later);
  const exposed = await metricsOf(served.instance);
  await served.submit('own', 3, later);
  const own = [await registry.metrics(), await exposed.metrics()];
  await Promise.all([hooked.close(), served.close()]);

  const series = 'muster_tasks_submitted_total{capability="own"';
  expect([total(own, series), total(await scrape(), series)]).toEqual([2, 1]);
});

it('counts the join of an HTTP agent once', async () => {
  const series = 'muster_agents_joined_total';
  const before = total(await scrape(), series);
  const client = await w.connect();
  const exposed = await metricsOf(client.instance);
  const http = await serving(client);
  const body = { agent_id: 'visitor', agent_name: 'Visitor', capabilities: [{ name: 'visit' }] };
  expect((await http.ask('POST /register', { body })).status).toBeLessThan(300);
  await eventually(scrape, (texts) => texts.every((text) => text.includes('agent="visitor"')));
  const counted = total([...(await scrape()), await exposed.metrics()], series);
  await http.stop();
  expect(counted - before).toBe(1);
});
