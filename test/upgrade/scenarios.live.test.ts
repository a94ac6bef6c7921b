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
import { IS_FULL_RUN } from '../support/seeds.js';
import { type World, world } from '../support/world.js';
import { limitResidue } from './limit-residue.js';
import type { ScenarioRecording } from './recording.js';
import { BEFORE_0_7, LATEST, readFixture, releasesWith, SINCE_0_2 } from './releases.js';
import { restore } from './restore.js';
import { AfterUpgrade } from './scenarios/after-upgrade.js';
import { APPROVED_AT_02 } from './scenarios/defaults-0.2-workflows.js';
import { levelOf, type Suite, scenarioNamed, usesPostgres, usesPython } from './scenarios/index.js';
import { AGENT_OPTIONS, type Effect, offersOf } from './scenarios/offers.js';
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

/** Releases up to 0.6.0 store other data for these scenarios, which therefore end differently. */
const DIFFERENT_BEFORE_0_7 = [
  'a workflow with a Map, a Set, a BigInt and a decision in its history',
  'a reservation that a killed handler held',
];

/**
 * - reads: shows and exports the workflows of a recording.
 * - finishes: also finishes all its scenarios.
 * - finishes retired: finishes only the scenarios that later releases cannot record, or record differently.
 * - recovers: finishes the workflows that wait for approval, after the loss of Redis.
 */
type Depth = 'reads' | 'finishes' | 'finishes retired' | 'recovers';

/** What the default run tests: each stored format once. The full run finishes every recording. */
const SAMPLES: Readonly<Record<string, Partial<Record<Suite, Depth>>>> = {
  // Formats 1 and 2 of workflows.
  '1345a688': { redis: 'reads' },
  '566a41e1': { postgres: 'reads' },
  // The first format of the archive.
  '86961799': { archive: 'finishes' },
  // The last release that wrote packs, slots of queued tasks, and records at level 0.2.
  '66078be2': { redis: 'finishes retired', 'defaults-0.2': 'reads', 'python-defaults-0.2': 'reads' },
  // The suite `defaults-0.3` contains the scenarios of `postgres` and `python`.
  [LATEST]: {
    redis: 'finishes',
    'defaults-0.3': 'finishes',
    delivery: 'finishes',
    archive: 'finishes',
    postgres: 'recovers',
  },
};

const TITLES: Readonly<Record<Suite, string>> = {
  redis: 'in Redis',
  postgres: 'in PostgreSQL',
  python: 'in Python',
  archive: 'in the archive',
  'defaults-0.2': 'at defaults 0.2',
  'python-defaults-0.2': 'in Python at defaults 0.2',
  'defaults-0.3': 'at defaults 0.3',
  delivery: 'with work on its way to agents',
};

function depthsOf(release: string, suite: Suite): Depth[] {
  if (!IS_FULL_RUN) return [SAMPLES[release]?.[suite] ?? []].flat();
  const canRecover = suite.endsWith('defaults-0.2') || (suite === 'postgres' && SINCE_0_2.includes(release));
  return canRecover ? ['finishes', 'recovers'] : ['finishes'];
}

/** A wait that ends after the upgrade elapses while the other scenarios are checked. */
const withWaitsLast = (names: readonly string[]): string[] =>
  names.toSorted((a, b) => Number(scenarioNamed(a).isLast ?? false) - Number(scenarioNamed(b).isLast ?? false));

function scenariosOf({ scenarios }: ScenarioRecording, depth: Depth): string[] {
  if (depth === 'recovers') return [...RECOVERED, ...APPROVED_AT_02].filter((name) => name in scenarios);
  const names = withWaitsLast(Object.keys(scenarios));
  const isRetired = (name: string) => scenarioNamed(name).goneIn !== undefined || DIFFERENT_BEFORE_0_7.includes(name);
  return depth === 'finishes retired' ? names.filter(isRetired) : names;
}

function testRecording(release: string, suite: Suite, depth: Depth): void {
  const isRedisLost = depth === 'recovers';
  const whole = readFixture<ScenarioRecording>(release, `scenarios-${suite}`);
  // Declaring the queues is most of the cost of a restore, and reading uses none.
  const omitted = { ...(isRedisLost && { redis: {} }), ...(depth === 'reads' && { topology: [], messages: [] }) };
  const fixture = { ...whole, ...omitted };
  const names = scenariosOf(fixture, depth);
  const isWhole = depth === 'reads' || depth === 'finishes';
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

  if (isWhole) {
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
      expect(new Set(levels)).toEqual(new Set([BEFORE_0_7.includes(release) ? levelOf(suite) : '0.3']));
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

  if (depth === 'reads') return;

  describe('finishes', () => {
    const effects = new Map(Object.keys(fixture.scenarios).map((name) => [name, [] as string[]]));
    /** The effects of each scenario when its test passed. */
    const checked = new Map<string, readonly string[]>();
    let http: Caller;
    let killPython: (() => Promise<unknown>) | undefined;

    beforeAll(async () => {
      const onEffect = ({ scenario, name }: Effect): void => void effects.get(scenario)!.push(name);
      const offers = offersOf(
        'current',
        onEffect,
        directory,
        (isRedisLost ? names : Object.keys(fixture.scenarios)).map(scenarioNamed),
      );
      // An upgrade step. 'bits' submits nothing new, and its tasks finish without it. `create` refuses a second spelling.
      for (const name of ['Acme', 'acme', 'learner', 'rival', 'shop', 'wayne', 'wonka']) {
        const created = { created_at: new Date().toISOString(), created_by: 'test' };
        const record = { name, budget: {}, per: 'month', on_budget_spent: 'fail', ...created } as const;
        await client.instance.ports.tenants.swap(name, undefined, record);
      }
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

    // The remaining tests concern all scenarios of the recording.
    if (!isWhole) return;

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

for (const [suite, title] of Object.entries(TITLES) as [Suite, string][]) {
  const describeSuite = usesPostgres(suite) ? describeWithPostgres : describe;
  for (const release of releasesWith(`scenarios-${suite}`))
    for (const depth of depthsOf(release, suite))
      describeSuite(`release ${release}, ${title}${depth === 'recovers' ? ', after the loss of Redis' : ''}`, () =>
        testRecording(release, suite, depth),
      );
}
