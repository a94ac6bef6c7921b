// This version finishes the scenarios that each release left in Redis, RabbitMQ and PostgreSQL (record-scenarios.ts),
// on real servers. Each test passes on its own: npx jest test/upgrade/scenarios -t 'in Redis.*flow.all'

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { pathToFileURL } from 'node:url';
import type { Client, Task, WorkflowState, WorkflowStep } from 'muster';
import { rootOfTask } from '../../src/core/queue/task/lineage.js';
import { exportedRecords } from '../../src/core/workflows/histories/file-records.js';
import { storedRecords } from '../../src/core/workflows/histories/stored-records.js';
import { recordsOf } from '../core/workflows/histories/recorded.js';
import { answers, archiveAll } from '../modules/storage/archive/work.js';
import { eventually } from '../support/eventually.js';
import { type Caller, serving } from '../support/http.js';
import { describeWithPostgres, postgresUrl } from '../support/postgres.js';
import { type World, world } from '../support/world.js';
import { limitResidue } from './limit-residue.js';
import type { ScenarioRecording } from './recording.js';
import { isTested, LATEST, readFixture, releasesWith } from './releases.js';
import { restore } from './restore.js';
import { AfterUpgrade } from './scenarios/after-upgrade.js';
import { APPROVED_AT_02 } from './scenarios/defaults-0.2-workflows.js';
import { levelOf, type Suite, scenarioNamed, usesPostgres, usesPython } from './scenarios/index.js';
import { AGENT_OPTIONS, type Effect, offersOf, SETTINGS } from './scenarios/offers.js';
import { spawnPythonAgent } from './scenarios/python.js';
import { ROUTED } from './scenarios/routes.js';
import { DOWNTIME_MS, type Job, UNOFFERED } from './scenarios/scenario.js';
import { type Service, startService } from './scenarios/service.js';

jest.setTimeout(180_000);

/** The fields that describe what a workflow did. The numbering of entries and the wording of errors may change. */
const summaryOf = ({ workflow_id, type, status, paused, state, version, started_at }: WorkflowState) => ({
  workflow_id,
  type,
  status,
  paused,
  state,
  version,
  started_at,
});
const entryOf = ({ kind, name, names, at, task, output, error, state }: WorkflowStep) => ({
  kind,
  name,
  names,
  at,
  task,
  output,
  error: error?.code,
  state,
});

/** These workflows wait for approval, and must finish from what PostgreSQL alone has stored. */
const RECOVERED = [
  'a workflow that waits for an approval, which is given',
  'an AI loop in a workflow that waits for approval',
  'a chat whose second turn waits for approval',
  'a chat whose user writes instead of approving',
  'a workflow that has taken a patch',
  'a fork that waits for approval',
  'a workflow with a small and a large file in its workspace',
  'a coding agent whose second turn waits for approval',
  'two equal Pydantic AI runs with tools in python_earlier_flow',
  'a Pydantic AI run with durable operations in python_earlier_flow',
  'a Pydantic AI tool whose changes to deps were not stored',
  'a Python workflow that has continued past a Pydantic AI run that it does not reach',
];

/** One recording of each stored format, which every run reads. Every run also finishes the archive, which is small. */
const SAMPLES: Readonly<Record<string, Suite>> = { '1345a688': 'redis', '566a41e1': 'postgres', '86961799': 'archive' };

/** A wait that ends after the upgrade elapses while the other scenarios are checked. */
const withWaitsLast = (names: readonly string[]): string[] =>
  names.toSorted((a, b) => Number(scenarioNamed(a).isLast ?? false) - Number(scenarioNamed(b).isLast ?? false));

const releasesFor = (suite: Suite): string[] =>
  releasesWith(`scenarios-${suite}`).filter((release) => isTested(release) || SAMPLES[release] === suite);

function testRecording(release: string, suite: Suite, { isRedisLost = false } = {}): void {
  const whole = readFixture<ScenarioRecording>(release, `scenarios-${suite}`);
  const fixture = isRedisLost ? { ...whole, redis: {} } : whole;
  const names = isRedisLost
    ? [...RECOVERED, ...APPROVED_AT_02].filter((name) => name in fixture.scenarios)
    : withWaitsLast(Object.keys(fixture.scenarios));
  let blobs: string;
  let directory: string;
  let w: World;
  let service: Service;
  let recording: ScenarioRecording;
  let client: Client;

  beforeAll(async () => {
    blobs = mkdtempSync(join(tmpdir(), 'muster-blobs-'));
    directory = mkdtempSync(join(tmpdir(), 'muster-workspaces-'));
    const settings = {
      ...SETTINGS,
      MUSTER_ISOLATION: 'none',
      WORKSPACE_DIR: directory,
      ...(fixture.blobs && { MUSTER_BLOBS: pathToFileURL(blobs).href }),
      ...(usesPostgres(suite) && { MUSTER_POSTGRES_URL: await postgresUrl() }),
      ...(suite === 'delivery' && { MUSTER_OUTBOX_URL: await postgresUrl() }),
    };
    w = await world({ settings });
    service = await startService([]);
    const replace = { [fixture.service]: service.url, ...(fixture.directory && { [fixture.directory]: directory }) };
    recording = await restore(w, fixture, { downtimeMs: DOWNTIME_MS, replace });
    // Connects after the data is there, as a process of an upgraded installation does.
    client = await w.connect();
  });
  afterAll(async () => {
    await w?.close();
    service?.stop();
    for (const folder of [blobs, directory]) rmSync(folder, { recursive: true, force: true });
  });

  if (!isRedisLost) {
    describe('before an agent or a manager runs, shows the recorded state and timeline of', () => {
      it.each(names.filter((name) => fixture.scenarios[name]!.workflow !== undefined))('%s', async (name) => {
        const { state, timeline } = recording.scenarios[name]!.workflow!;
        expect(summaryOf((await client.workflows.getState(state.workflow_id))!)).toEqual(summaryOf(state));
        // Later entries may follow: completions that the release had not added to the timeline yet.
        const shown = await client.workflows.steps(state.workflow_id);
        expect(shown.slice(0, timeline.length).map(entryOf)).toEqual(timeline.map(entryOf));
      });
    });

    it('shows the level at which the recorded workflows began', async () => {
      const ids = Object.values(recording.scenarios).flatMap(({ workflow }) => workflow?.state.workflow_id ?? []);
      const tasks = await Promise.all(ids.map((id) => client.task(id)));
      const levels = tasks.flatMap((task) => (task?.started_at === undefined ? [] : [task.defaults ?? '0.2']));
      expect(new Set(levels)).toEqual(new Set([levelOf(suite)]));
    });

    it('exports the recorded workflows whole, in a form that it reads again', async () => {
      const { ports, config } = client.instance;
      const records = await recordsOf(storedRecords(ports, { config }));
      const chunks = Readable.from(records.map((record) => Buffer.from(`${JSON.stringify(record)}\n`)));
      const recorded = Object.values(recording.scenarios).flatMap(({ workflow }) => workflow?.state.workflow_id ?? []);
      const withTask = (await ports.workflows.findMany(recorded)).filter(({ hasTask }) => hasTask).map(({ id }) => id);
      expect(records.map(({ id }) => id)).toEqual(expect.arrayContaining(withTask));
      expect(records.filter((record) => 'unreadable' in record)).toEqual([]);
      expect(await recordsOf(exportedRecords(() => [{ name: release, chunks }]))).toEqual(records);
    });
  }

  if (!isTested(release) && suite !== 'archive') return;

  describe('finishes', () => {
    const effects = new Map(Object.keys(fixture.scenarios).map((name) => [name, [] as string[]]));
    /** The effects of each scenario when its test passed. */
    const checked = new Map<string, readonly string[]>();
    let http: Caller;
    let killPython: (() => Promise<unknown>) | undefined;

    beforeAll(async () => {
      const onEffect = ({ scenario, name }: Effect): void => void effects.get(scenario)!.push(name);
      const offers = offersOf('current', onEffect, directory, names.map(scenarioNamed));
      await w.manager();
      for (const [id, some] of Object.entries(offers)) await w.join(id, some, AGENT_OPTIONS);
      http = await serving(client);
      if (usesPython(suite)) killPython = await spawnPythonAgent('current', http.api.url, levelOf(suite), onEffect);
    });
    afterAll(async () => {
      await killPython?.();
      await http?.stop();
    });

    it.each(names)('%s', async (name) => {
      expect.hasAssertions();
      const connectAs = (actor: string) => w.connect(actor, { MUSTER_ACTOR: actor });
      const deps = {
        world: w,
        scenario: name,
        client,
        http,
        connectAs,
        service: service.url,
        directory,
        effects: effects.get(name)!,
      };
      const stage = new AfterUpgrade(deps, recording.scenarios[name]!, release);
      if (isRedisLost && !APPROVED_AT_02.includes(name)) await stage.untilStatus('suspended');
      await scenarioNamed(name).check(stage);
      checked.set(name, [...deps.effects]);
    });

    // The remaining tests concern all scenarios, including those that only Redis stores.
    if (isRedisLost) return;

    it('with no late effect, no unreadable message and no finding of the audit', async () => {
      // These wait for the check of their scenario, which may have failed or been skipped.
      const isHeld = ({ capability, parameters }: Task): boolean =>
        [UNOFFERED, 'guarded', 'paused', ...ROUTED].includes(capability) &&
        !checked.has((parameters as unknown as Job).scenario);
      const unfinished = async () =>
        (await client.tasks({ states: ['ready', 'dispatched', 'running', 'retrying'] }))
          .filter((task) => !isHeld(task))
          .map(({ id }) => id);
      await eventually(unfinished, (ids) => ids.length === 0);
      expect(new Map([...effects].filter(([name]) => checked.has(name)))).toEqual(checked);
      expect(w.seen('message.malformed')).toEqual([]);
      await eventually(
        async () => (await http.ask('GET /api/v1/audit')).body,
        ({ findings }) => findings?.length === 0,
        { everyMs: 500 },
      );
      if (checked.size === names.length) expect(await limitResidue(w)).toEqual([]);
    });

    if (suite === 'postgres')
      it('and shows the same of them after they are archived', async () => {
        const all = await client.tasks({ limit: 10_000 });
        const unfinished = new Set(all.filter((task) => task.finished_at === undefined).map(rootOfTask));
        const roots = [...new Set(all.map(rootOfTask))].filter((root) => !unfinished.has(root));
        const expected = await answers(client, roots);
        // The manager has already archived the trees that ended before the downtime.
        await archiveAll(w);
        const inRedis = await w.redis.keys(`${w.keyPrefix}:task:*`);
        expect(roots.filter((root) => inRedis.some((key) => key.includes(`{${root}}`)))).toEqual([]);
        expect(await answers(client, roots)).toEqual(expected);
        expect((await http.ask('GET /api/v1/audit')).body.findings).toEqual([]);
      });
  });
}

for (const release of releasesFor('redis'))
  describe(`release ${release}, in Redis`, () => {
    testRecording(release, 'redis');

    it('was recorded with a pack in RabbitMQ', () => {
      const { messages } = readFixture<ScenarioRecording>(release, 'scenarios-redis');
      expect(messages.map(({ properties }) => properties.type)).toContain('task_pack');
    });
  });

for (const release of releasesFor('postgres'))
  describeWithPostgres(`release ${release}, in PostgreSQL`, () => testRecording(release, 'postgres'));

for (const release of ['86961799', '879b3ad5', '2c92d97c', '792d4279', LATEST].filter(isTested))
  describeWithPostgres(`release ${release}, after the loss of Redis`, () =>
    testRecording(release, 'postgres', { isRedisLost: true }),
  );

for (const release of releasesFor('defaults-0.2'))
  describeWithPostgres(`release ${release}, at defaults 0.2`, () => testRecording(release, 'defaults-0.2'));

for (const release of releasesFor('defaults-0.2'))
  describeWithPostgres(`release ${release}, at defaults 0.2 after the loss of Redis`, () =>
    testRecording(release, 'defaults-0.2', { isRedisLost: true }),
  );

for (const release of releasesFor('python-defaults-0.2'))
  describeWithPostgres(`release ${release}, in Python at defaults 0.2`, () =>
    testRecording(release, 'python-defaults-0.2'),
  );

for (const release of releasesFor('python-defaults-0.2'))
  describeWithPostgres(`release ${release}, in Python at defaults 0.2, after the loss of Redis`, () =>
    testRecording(release, 'python-defaults-0.2', { isRedisLost: true }),
  );

for (const release of releasesFor('defaults-0.3'))
  describeWithPostgres(`release ${release}, at defaults 0.3`, () => testRecording(release, 'defaults-0.3'));

for (const release of releasesFor('delivery'))
  describeWithPostgres(`release ${release}, with work on its way to agents`, () => testRecording(release, 'delivery'));

for (const release of releasesFor('archive'))
  describeWithPostgres(`release ${release}, in the archive`, () => testRecording(release, 'archive'));

for (const release of releasesFor('python'))
  describe(`release ${release}, in Python`, () => testRecording(release, 'python'));
