// Brings each scenario into its state, kills the fleet, and prints a ScenarioRecording. record.cjs runs this file in a
// checkout of the release, with the name of a suite as its argument.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync } from 'node:fs';
import { resolve as absolute, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { eventually } from '../support/eventually.js';
import { serving } from '../support/http.js';
import { inTurns } from '../support/in-turns.js';
import { postgresUrl } from '../support/postgres.js';
import type { World } from '../support/world.js';
import type { RecordedScenario, ScenarioRecording } from './recording.js';
import { BeforeUpgrade } from './scenarios/before-upgrade.js';
import { levelOf, SCENARIOS, type Suite, usesPostgres, usesPython } from './scenarios/index.js';
import { type Effect, offersOf } from './scenarios/offers.js';
import { spawnPythonAgent } from './scenarios/python.js';
import { BLOB_THRESHOLD, LAST_PHASE_MS, type Scenario, UNOFFERED } from './scenarios/scenario.js';
import { startService } from './scenarios/service.js';
import { HEALTHY_BEFORE_UPGRADE } from './scenarios/triggers.js';
import { deliveryTopologyOf, emptyWorld, takeSnapshot, topologyOf } from './snapshot.js';

/** The slower a workflow replays, the longer it waits in memory before it is suspended. */
const CONCURRENCY = 8;

/** The release's own version. A commit that became 0.3.0 reports 0.3.0-dev. */
const VERSION: string = JSON.parse(readFileSync('package.json', 'utf8')).version;
const isAtLeast = (version: string): boolean => version.localeCompare(VERSION, 'en', { numeric: true }) <= 0;
const canRecord = ({ since, goneIn }: Scenario): boolean =>
  (since === undefined || isAtLeast(since)) && (goneIn === undefined || !isAtLeast(goneIn));
const recordedLevelOf = (suite: Suite) => (isAtLeast('0.7.0') ? '0.3' : levelOf(suite));

/** Resolves to a function that kills the agent. */
async function spawnAgent(
  w: World,
  scenarios: readonly Scenario[],
  onEffect: (effect: Effect) => void,
): Promise<() => Promise<unknown>> {
  const child = fork(join(__dirname, 'scenario-agent.ts'), [
    JSON.stringify(w.settings),
    ...scenarios.map(({ name }) => name),
  ]);
  const exited = once(child, 'exit');
  await new Promise<void>((resolve, reject) => {
    child.on('message', (message) => (message === 'ready' ? resolve() : onEffect(message as Effect)));
    child.on('exit', (code) => reject(new Error(`The agent exited with code ${code}.`)));
  });
  return () => {
    child.kill('SIGKILL');
    return exited;
  };
}

/** Up to release 0.6.0, a task takes its slots while it is queued if its agent is bus-only. */
async function registerUnoffered(w: World): Promise<void> {
  const type = 'agent.register';
  const agent = { agent_id: 'idle', agent_name: 'Idle', capabilities: [{ name: UNOFFERED }] };
  const channel = await (await w.amqp()).createConfirmChannel();
  channel.publish(`${w.prefix}.result`, type, Buffer.from(JSON.stringify({ type, agent })), { type });
  await w.until('agent.joined', { agent: 'idle' });
  await channel.close();
}

const untilAllArchived = (w: World): Promise<unknown> =>
  eventually(
    () => w.redis.keys(`${w.prefix}:task:*`),
    (keys) => keys.length === 0,
    { withinMs: 90_000 },
  );

async function observe({ client, notes, effects }: BeforeUpgrade): Promise<RecordedScenario> {
  const state = notes.id === undefined ? undefined : await client.workflows.getState(notes.id);
  if (state === undefined) return { notes, effects };
  return { notes, effects, workflow: { state, timeline: await client.workflows.steps(notes.id!) } };
}

async function record(w: World, suite: Suite, service: string): Promise<Omit<ScenarioRecording, 'commit'>> {
  const all = SCENARIOS[suite].filter(canRecord);
  const directory = String(w.settings.WORKSPACE_DIR);
  const http = await serving(w.client);
  const effects = new Map(all.map(({ name }) => [name, [] as string[]]));
  const onEffect = ({ scenario, name }: Effect): void => void effects.get(scenario)!.push(name);
  const connectAs = (actor: string) => w.connect(actor, { MUSTER_ACTOR: actor });
  const stages = all.map(
    ({ name }) =>
      new BeforeUpgrade({
        world: w,
        scenario: name,
        client: w.client,
        http,
        connectAs,
        service,
        directory,
        effects: effects.get(name)!,
      }),
  );
  const runPhase = (phase: 'arrange' | 'whileDown', some: readonly Scenario[]) =>
    inTurns(
      some,
      async (scenario) =>
        scenario[phase]?.(stages[all.indexOf(scenario)]!).catch((cause) => {
          throw new Error(`Scenario '${scenario.name}' failed in ${phase}().`, { cause });
        }),
      CONCURRENCY,
    );

  // Concurrent first calls would each open a connection, which would keep this process alive.
  await w.amqp();
  const offers = offersOf('release', onEffect, directory);
  const manager = await w.spawnManager();
  // These agents only declare their queues.
  for (const id of ['meanwhile', 'queued'] as const) await (await w.join(id, offers[id])).stop();
  const killAgent = await spawnAgent(w, all, onEffect);
  const killPython = usesPython(suite)
    ? await spawnPythonAgent('release', http.api.url, recordedLevelOf(suite), onEffect)
    : undefined;
  if (suite === 'redis' && !isAtLeast('0.7.0')) await registerUnoffered(w);
  await runPhase(
    'arrange',
    all.filter(({ isFirst }) => isFirst),
  );
  await runPhase(
    'arrange',
    all.filter(({ isFirst, isLast }) => !isFirst && !isLast),
  );
  if (suite === 'archive') await untilAllArchived(w);
  const lastPhaseAt = Date.now();
  await runPhase(
    'arrange',
    all.filter(({ isLast }) => isLast),
  );
  await manager.kill();
  await killAgent();
  await killPython?.();
  await http.stop();
  const meanwhile = await w.join('meanwhile', offers.meanwhile);
  await runPhase('whileDown', all);
  await meanwhile.stop();

  const scenarios = await Promise.all(stages.map(async (stage) => [stage.scenario, await observe(stage)]));
  const topology = [...(await topologyOf(w)), ...(suite === 'delivery' ? await deliveryTopologyOf(w) : [])];
  const snapshot = await takeSnapshot(w, topology);
  if (snapshot.at - lastPhaseAt > LAST_PHASE_MS)
    throw new Error('The machine is too busy: waits that must end after the upgrade would end before it.');
  return { service, directory, scenarios: Object.fromEntries(scenarios), ...snapshot };
}

async function main(suite: Suite): Promise<void> {
  // Inside the checkout, which record.cjs deletes and whose path it removes from the recording.
  mkdirSync('blobs', { recursive: true });
  const settings = {
    MUSTER_BLOBS: pathToFileURL('blobs').href,
    MUSTER_BLOB_THRESHOLD: BLOB_THRESHOLD,
    MUSTER_ISOLATION: 'none',
    WORKSPACE_DIR: absolute(mkdtempSync('workspaces-')),
    // Release 0.2.0 lacks this setting.
    ...(levelOf(suite) !== '0.2' && { MUSTER_DEFAULTS: levelOf(suite) }),
    ...(suite === 'archive' && { MUSTER_ARCHIVE_AFTER_MS: 1000 }),
    ...(usesPostgres(suite) && { MUSTER_POSTGRES_URL: await postgresUrl() }),
    ...(suite === 'delivery' && { MUSTER_OUTBOX_URL: await postgresUrl() }),
  };
  const w = await emptyWorld(settings);
  const service = await startService(HEALTHY_BEFORE_UPGRADE);
  process.stdout.write(JSON.stringify(await record(w, suite, service.url)));
  service.stop();
  await w.close();
}

// After a failure the rejection ends this process, and its children exit with it.
void main(process.argv[2] as Suite);
